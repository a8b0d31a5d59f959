import java.security.*;
import java.util.*;
import org.junit.jupiter.api.Assertions;

/** A test with TLS generates up to eight RSA keys, which takes longer than the test. Later tests get the same keys again. */
public final class Keys extends KeyPairGeneratorSpi {
    private static final List<KeyPair> PAIRS = new ArrayList<>();
    private static int used;

    static void beginTest() {
        Provider provider = new Provider("Keys", "1", "") { };
        provider.put("KeyPairGenerator.RSA", "Keys");
        Security.insertProviderAt(provider, 1);
        used = 0;
    }

    @Override
    public void initialize(int bits, SecureRandom random) {
        Assertions.assertEquals(2048, bits);
    }

    @Override
    public KeyPair generateKeyPair() {
        if (used == PAIRS.size()) {
            PAIRS.add(Assertions.assertDoesNotThrow(() -> KeyPairGenerator.getInstance("RSA", "SunRsaSign")).generateKeyPair());
        }
        return PAIRS.get(used++);
    }
}
