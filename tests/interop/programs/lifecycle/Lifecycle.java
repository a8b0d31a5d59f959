import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The same program as client.py, with Kafka's Java client. */
public class Lifecycle {
    private static final Duration POLL = Duration.ofMillis(500);

    public static void main(String[] args) throws Exception {
        var config = new Properties();
        var topic = args[1];
        config.put("bootstrap.servers", args[0]);
        for (int i = 3; i < args.length; i++) {
            var pair = args[i].split("=", 2);
            config.put(pair[0], pair[1]);
        }
        if (args[2].equals("producer")) {
            var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
            var input = new BufferedReader(new InputStreamReader(System.in));
            for (var line = input.readLine(); line != null; line = input.readLine()) {
                producer.send(new ProducerRecord<>(topic, line)).get();
                System.out.println(line);
            }
        } else if (args[2].equals("share")) {
            var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(topic));
            while (true) {
                consumer.poll(POLL).forEach(record -> System.out.println(record.value()));
            }
        } else {
            var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(topic));
            while (true) {
                consumer.poll(POLL).forEach(record -> System.out.println(record.value()));
            }
        }
    }
}
