// The Java clients of move.py. Reads one command a line, and answers each with one line:
//   consume BOOTSTRAP GROUP PROTOCOL COUNT   reads COUNT records of "events", commits, leaves, and prints the values
//   start BOOTSTRAP APPLICATION STATE_DIR    counts the words of "words" exactly once, into APPLICATION-counts
//   stop                                     closes all applications
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

public class Move {
    static String consume(String bootstrap, String group, String protocol, int count) {
        Properties config = new Properties();
        config.put("bootstrap.servers", bootstrap);
        config.put("group.id", group);
        config.put("group.protocol", protocol);
        config.put("auto.offset.reset", "earliest");
        config.put("enable.auto.commit", "false");
        config.put("isolation.level", "read_committed");
        config.put("max.poll.records", "1");
        List<String> values = new ArrayList<>();
        long deadline = System.nanoTime() + Duration.ofMinutes(5).toNanos();
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("events"));
            while (values.size() < count && System.nanoTime() < deadline) {
                consumer.poll(Duration.ofMillis(200)).forEach(record -> values.add(record.value()));
            }
            consumer.commitSync();
        }
        return String.join(" ", values);
    }

    static KafkaStreams start(String bootstrap, String application, String stateDir) {
        Properties config = new Properties();
        config.put("bootstrap.servers", bootstrap);
        config.put("application.id", application);
        config.put("state.dir", stateDir);
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("session.timeout.ms", "10000");
        config.put("repartition.purge.interval.ms", "1000");
        config.put("statestore.cache.max.bytes", "0");
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("words").groupBy((key, word) -> word).count().toStream()
            .mapValues((word, count) -> word + "=" + count).to(application + "-counts");
        KafkaStreams streams = new KafkaStreams(builder.build(), config);
        streams.start();
        return streams;
    }

    public static void main(String[] args) throws Exception {
        List<KafkaStreams> running = new ArrayList<>();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] words = line.split(" ");
            String answer = "";
            if (words[0].equals("consume")) {
                answer = consume(words[1], words[2], words[3], Integer.parseInt(words[4]));
            } else if (words[0].equals("start")) {
                running.add(start(words[1], words[2], words[3]));
            } else {
                running.forEach(KafkaStreams::close);
                running.clear();
            }
            System.out.println("ok " + answer);
        }
        System.exit(0);
    }
}
