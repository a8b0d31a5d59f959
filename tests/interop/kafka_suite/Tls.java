import java.io.*;
import java.net.Socket;
import java.nio.file.*;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.KeyStore;
import java.security.cert.X509Certificate;
import java.util.*;
import javax.net.ssl.*;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;

/**
 * The key stores of a broker. The relay has to read the requests, so a connection has two TLS sessions. The relay and the
 * node both present the broker's certificate, and the relay presents the client's own certificate to the node.
 */
final class Tls {
    private static final Password CLIENT_PASSWORD = new Password("ClientPassword"); // of all stores that the tests generate

    final List<X509Certificate> clients = new ArrayList<>(); // none, unless the broker requires a certificate
    private final Map<String, ?> settings;
    private final DefaultSslEngineFactory broker;
    private final Map<Object, SSLContext> contexts = new HashMap<>();

    /** Writes the stores as the PEM files of a tls.dir. */
    Tls(KafkaConfig config, Path directory) throws Exception {
        settings = config.values();
        broker = load(Map.of());
        String alias = broker.keystore().aliases().nextElement();
        char[] password = config.getPassword("ssl.key.password").value().toCharArray();
        Files.createDirectories(directory);
        Files.writeString(directory.resolve("server.crt"), pem("CERTIFICATE", broker.keystore().getCertificate(alias).getEncoded()));
        Files.writeString(directory.resolve("server.key"), pem("PRIVATE KEY", broker.keystore().getKey(alias, password).getEncoded()));
        Files.setPosixFilePermissions(directory.resolve("server.key"), PosixFilePermissions.fromString("rw-------"));
        if (config.getString("ssl.client.auth").equals("required")) {
            StringBuilder trusted = new StringBuilder();
            for (String name : Collections.list(broker.truststore().aliases())) {
                clients.add((X509Certificate) broker.truststore().getCertificate(name));
                trusted.append(pem("CERTIFICATE", broker.truststore().getCertificate(name).getEncoded()));
            }
            Files.writeString(directory.resolve("clients-ca.crt"), trusted);
        }
    }

    private static String pem(String kind, byte[] der) {
        return "-----BEGIN " + kind + "-----\n" + Base64.getMimeEncoder().encodeToString(der) + "\n-----END " + kind + "-----\n";
    }

    private DefaultSslEngineFactory load(Map<String, Object> changes) {
        Map<String, Object> values = new HashMap<>(settings);
        values.putAll(changes);
        DefaultSslEngineFactory stores = new DefaultSslEngineFactory();
        stores.configure(values);
        return stores;
    }

    SSLSocket accept(Socket client) throws IOException {
        SSLSocket secure = (SSLSocket) broker.sslContext().getSocketFactory().createSocket(client, null, true);
        secure.setNeedClientAuth(!clients.isEmpty());
        secure.startHandshake();
        return secure;
    }

    /** Connects with the TLS version and the certificate of the client's session. */
    Socket connect(SSLSession client, int nodePort) throws Exception {
        SSLContext context = clients.isEmpty() ? broker.sslContext() : contextOf((X509Certificate) client.getPeerCertificates()[0]);
        SSLSocket node = (SSLSocket) context.getSocketFactory().createSocket("127.0.0.1", nodePort);
        node.setEnabledProtocols(new String[] {client.getProtocol()});
        return node;
    }

    /** The test has left the key of its client in this JVM's temporary directory. */
    private synchronized SSLContext contextOf(X509Certificate certificate) throws Exception {
        File[] stores = new File(System.getProperty("java.io.tmpdir")).listFiles(file -> file.getName().startsWith("clientKS"));
        Arrays.sort(stores, Comparator.comparing(File::lastModified).reversed());
        for (int i = 0; !contexts.containsKey(certificate); i++) {
            if (KeyStore.getInstance(stores[i], CLIENT_PASSWORD.value().toCharArray()).getCertificateAlias(certificate) != null) {
                contexts.put(certificate, load(Map.of("ssl.keystore.location", stores[i].getPath(),
                    "ssl.keystore.password", CLIENT_PASSWORD, "ssl.key.password", CLIENT_PASSWORD)).sslContext());
            }
        }
        return contexts.get(certificate);
    }
}
