import java.security.*;
import java.util.*;
import org.junit.jupiter.api.Assertions;

/** Tests generate an RSA key for each broker and client, which takes longer than they do. They get a few keys in turn. */
public final class Keys extends KeyPairGeneratorSpi {
    private static final int MAX = 8; // three brokers and five clients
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
        used %= MAX;
        if (used == PAIRS.size()) {
            PAIRS.add(Assertions.assertDoesNotThrow(() -> KeyPairGenerator.getInstance("RSA", "SunRsaSign")).generateKeyPair());
        }
        return PAIRS.get(used++);
    }
}
