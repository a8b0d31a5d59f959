import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Reads the topic of tiering.py from offset 0, and compares every record. Arguments: the bootstrap address, the topic,
 * the file from which the values were cut, the number of partitions, the records of each, and their size.
 */
public final class ReadHistory {
    private static final long PATIENCE_MS = 600_000;

    private ReadHistory() {
    }

    private static void check(boolean condition, String problem) {
        if (!condition) {
            throw new IllegalStateException(problem);
        }
    }

    public static void main(String[] args) throws IOException {
        byte[] pool = Files.readAllBytes(Path.of(args[2]));
        long[] next = new long[Integer.parseInt(args[3])];
        long records = Long.parseLong(args[4]);
        int size = Integer.parseInt(args[5]);
        List<TopicPartition> partitions =
                IntStream.range(0, next.length).mapToObj(i -> new TopicPartition(args[1], i)).toList();
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "auto.offset.reset", "none",
                "isolation.level", "read_committed");
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(partitions);
            partitions.forEach(partition -> consumer.seek(partition, 0));
            long progressMs = System.currentTimeMillis();
            while (Arrays.stream(next).anyMatch(offset -> offset < records)) {
                for (ConsumerRecord<byte[], byte[]> r : consumer.poll(Duration.ofSeconds(1))) {
                    int from = (int) ((r.offset() * next.length + r.partition()) % (pool.length - size));
                    if (r.offset() != next[r.partition()]++
                            || !Arrays.equals(r.value(), 0, r.value().length, pool, from, from + size)) {
                        throw new IllegalStateException("wrong record " + r.partition() + ":" + r.offset());
                    }
                    progressMs = System.currentTimeMillis();
                }
                check(System.currentTimeMillis() - progressMs < PATIENCE_MS, "stuck at " + Arrays.toString(next));
            }
            check(consumer.endOffsets(partitions).values().stream().allMatch(end -> end == records), "extra records");
        }
    }
}
