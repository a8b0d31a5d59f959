import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The Java client for zones.py: prints the committed records of a topic, as a consumer in a rack. */
public final class RackConsumer {
    private RackConsumer() {
    }

    public static void main(String[] args) {
        List<String> values = Arrays.stream(args).skip(1).map(argument -> argument.split("=", 2)[1]).toList();
        String topic = values.get(1);
        Properties config = new Properties();
        config.put("bootstrap.servers", values.get(0));
        config.put("client.rack", values.get(2));
        config.put("request.timeout.ms", values.get(3));
        config.put("isolation.level", "read_committed");
        config.put("auto.offset.reset", "none");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            List<TopicPartition> partitions =
                consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList();
            consumer.assign(partitions);
            partitions.forEach(partition -> consumer.seek(partition, 0));
            while (true) {
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.printf("{\"p\":%d,\"o\":%d,\"v\":\"%s\"}%n", r.partition(), r.offset(), r.value());
                }
            }
        }
    }
}
