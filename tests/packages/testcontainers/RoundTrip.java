import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes and reads a record, and calls the schema registry, with the manual's CairnContainer. */
public final class RoundTrip {
    public static void main(String[] args) throws Exception {
        try (var cairn = new CairnContainer()) {
            cairn.start();
            Map<String, Object> config = Map.of(
                "bootstrap.servers", cairn.getBootstrapServers(), "group.id", "billing", "auto.offset.reset", "earliest");
            try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                 var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                producer.send(new ProducerRecord<>("orders", "first")).get();
                consumer.subscribe(List.of("orders"));
                expect("first", consumer.poll(Duration.ofMinutes(2)).iterator().next().value());
            }
            try (var subjects = URI.create(cairn.getRegistryUrl() + "/subjects").toURL().openStream()) {
                expect("[]", new String(subjects.readAllBytes()).strip());
            }
        }
    }

    private static void expect(String wanted, String found) {
        if (!wanted.equals(found)) {
            throw new AssertionError("expected " + wanted + ", but found " + found);
        }
    }
}
