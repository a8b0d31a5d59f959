// Kafka's Java client for security.py: Login BOOTSTRAP PASSWORD PAUSE_MS MECHANISM...
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Login {
    static final String SECURITY = "org.apache.kafka.common.security.";

    static Properties options(String bootstrap, String password, String mechanism) throws Exception {
        Properties p = new Properties();
        p.put("bootstrap.servers", bootstrap);
        p.put("group.id", "billing" + UUID.randomUUID());
        p.put("auto.offset.reset", "earliest");
        p.put("ssl.truststore.type", "PEM");
        p.put("ssl.truststore.location", "tls/nodes-ca.crt");
        p.put("security.protocol", mechanism.equals("certificate") ? "SSL" : "SASL_SSL");
        p.put("sasl.mechanism", mechanism);
        if (mechanism.equals("certificate")) {
            p.put("ssl.keystore.type", "PEM");
            p.put("ssl.keystore.certificate.chain", Files.readString(Path.of("tls/client-billing/client.crt")));
            p.put("ssl.keystore.key", Files.readString(Path.of("tls/client-billing/client.key")));
        } else if (mechanism.equals("OAUTHBEARER")) {
            String url = Path.of("token").toUri().toString();
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
            p.put("sasl.oauthbearer.token.endpoint.url", url);
            p.put("sasl.login.callback.handler.class", SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler");
            p.put("sasl.jaas.config", SECURITY + "oauthbearer.OAuthBearerLoginModule required;");
        } else {
            p.put("sasl.jaas.config", SECURITY + (mechanism.equals("PLAIN") ? "plain.Plain" : "scram.Scram")
                    + "LoginModule required username=\"billing\" password=\"" + password + "\";");
        }
        return p;
    }

    static void expectRefusal(Properties p, String topic, Class<?> error) throws Exception {
        try (var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(topic, "x")).get();
            throw new AssertionError("not refused");
        } catch (ExecutionException e) {
            error.cast(e.getCause());
        }
    }

    static void work(Properties p, long pauseMs) throws Exception {
        String value = p.getProperty("group.id");
        try (var producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("payments", "first")).get();
            Thread.sleep(pauseMs);
            producer.send(new ProducerRecord<>("payments", value)).get();
        }
        try (var consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("payments"));
            for (boolean found = false; !found;) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    found |= record.value().equals(value);
                }
            }
            consumer.commitSync();
        }
        expectRefusal(p, "cards", TopicAuthorizationException.class);
    }

    public static void main(String[] args) throws Exception {
        for (int i = 3; i < args.length; i++) {
            work(options(args[0], args[1], args[i]), Long.parseLong(args[2]));
            System.out.println("ok " + args[i]);
        }
        expectRefusal(options(args[0], "wrong", args[3]), "payments", SaslAuthenticationException.class);
        System.out.println("ok wrong password");
    }
}
