import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes to a mirror's source, and compares the source with the copy. Arguments: the two bootstrap addresses. It reads
 * one command a line, and answers each with a line that begins with "ok" or "not".
 */
public final class Records {
    private static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
    private static final List<String> TOPICS = List.of("plain", "transactional", "compacted");
    private static final int PARTITIONS = 3;
    private static final int KEYS = 60;
    private static final int PATIENCE_MS = 300_000;

    private final String source;
    private final String copy;
    private final Admin admin;
    private final Random random = new Random(1);
    private final Map<String, KafkaProducer<String, String>> producers = new HashMap<>();
    private final List<TopicPartition> partitions = new ArrayList<>();
    private volatile boolean writing;
    private Thread writer;
    private long serial;

    private Records(String source, String copy) {
        this.source = source;
        this.copy = copy;
        admin = Admin.create(Map.of("bootstrap.servers", source, "default.api.timeout.ms", PATIENCE_MS));
        for (String topic : TOPICS) {
            for (int i = 0; i < PARTITIONS; i++) {
                partitions.add(new TopicPartition(topic, i));
            }
        }
    }

    // ---- writing

    private KafkaProducer<String, String> producer(String codec, String transaction) {
        return producers.computeIfAbsent(codec + transaction, name -> {
            Map<String, Object> config = new HashMap<>(Map.of(
                    "bootstrap.servers", source, "compression.type", codec, "linger.ms", 50,
                    "max.block.ms", PATIENCE_MS, "delivery.timeout.ms", PATIENCE_MS, "buffer.memory", 1 << 20));
            if (transaction != null) {
                config.put("transactional.id", name);
                config.put("transaction.timeout.ms", 900_000);
            }
            var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
            if (transaction != null) {
                producer.initTransactions();
            }
            return producer;
        });
    }

    private void send(KafkaProducer<String, String> producer, String topic) {
        for (int i = 0; i < 10 * PARTITIONS; i++) {
            serial++;
            String value = random.nextInt(8) == 0 ? null : (serial + " ").repeat(random.nextInt(40));
            var record = new ProducerRecord<>(topic, i % PARTITIONS, "key" + random.nextInt(KEYS), value);
            record.headers().add("serial", Long.toString(serial).getBytes(StandardCharsets.UTF_8));
            producer.send(record);
        }
        producer.flush();
    }

    /** Plain records of each codec, in the middle of a transaction that commits or aborts. */
    private void writeRound() {
        for (String codec : CODECS) {
            var transactional = producer(codec, "round");
            try {
                transactional.beginTransaction();
                send(transactional, "transactional");
                send(transactional, "compacted");
                for (String topic : TOPICS) {
                    send(producer(codec, null), topic);
                }
                if (random.nextInt(3) == 0) {
                    transactional.abortTransaction();
                } else {
                    transactional.commitTransaction();
                }
            } catch (KafkaException | IllegalStateException e) {
                producers.remove(codec + "round").close(Duration.ZERO);
                producer(codec, "round"); // this aborts what is open
            }
        }
    }

    private void setConfig(String topic, String key, String value) throws ExecutionException, InterruptedException {
        var change = new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, topic), List.of(change)))
                .all().get();
    }

    /**
     * The compacted topic has one replica, because replicas compact at different times. Once it has gaps, compaction
     * is turned off, so that both sides keep the same records.
     */
    private String prepare() throws ExecutionException, InterruptedException {
        var compacted = Map.of("cleanup.policy", "compact", "segment.ms", "200", "delete.retention.ms", "100",
                "min.cleanable.dirty.ratio", "0.01");
        admin.createTopics(List.of(
                new NewTopic("plain", PARTITIONS, (short) 2).configs(Map.of("message.timestamp.type", "LogAppendTime")),
                new NewTopic("transactional", PARTITIONS, (short) 2),
                new NewTopic("compacted", PARTITIONS, (short) 1).configs(compacted))).all().get();
        var first = new TopicPartition("compacted", 0);
        List<String> kept;
        int rounds = 0;
        do {
            writeRound();
            rounds++;
            Thread.sleep(300);
            kept = read(source, "read_uncommitted").get(first);
        } while (rounds < 5 || kept.size() > rounds * 40);
        setConfig("compacted", "min.compaction.lag.ms", "86400000");
        setConfig("compacted", "delete.retention.ms", "86400000");
        setConfig("compacted", "segment.ms", "86400000");
        for (List<String> before = null; !kept.equals(before); kept = read(source, "read_uncommitted").get(first)) {
            before = kept;
            Thread.sleep(5000); // a pass of the cleaner may be under way
        }
        return "ok " + first + " keeps " + (kept.size() - 1) + " of " + rounds * 100 + " records";
    }

    /** Batches have about ten records, so these offsets cut into some of them. */
    private String deleteRecords(long offset) throws ExecutionException, InterruptedException {
        Map<TopicPartition, RecordsToDelete> cuts = new HashMap<>();
        for (int i = 1; i < PARTITIONS; i++) {
            cuts.put(new TopicPartition("plain", i), RecordsToDelete.beforeOffset(offset + i));
            cuts.put(new TopicPartition("transactional", i), RecordsToDelete.beforeOffset(offset + 4 * i));
        }
        admin.deleteRecords(cuts).all().get();
        return "ok";
    }

    private String startWriting() {
        writing = true;
        writer = new Thread(() -> {
            while (writing) {
                writeRound();
            }
        });
        writer.setUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        writer.start();
        return "ok";
    }

    // ---- comparing

    /** For each partition: its range of offsets, and then its records. */
    private Map<TopicPartition, List<String>> read(String bootstrap, String isolation) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "isolation.level", isolation,
                "auto.offset.reset", "none", "allow.auto.create.topics", false, "fetch.max.wait.ms", 50,
                "max.partition.fetch.bytes", 20_000, "default.api.timeout.ms", PATIENCE_MS);
        Map<TopicPartition, List<String>> all = new HashMap<>();
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            Map<TopicPartition, Long> starts = consumer.beginningOffsets(partitions);
            Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
            consumer.assign(partitions);
            for (TopicPartition p : partitions) {
                consumer.seek(p, starts.get(p));
                all.put(p, new ArrayList<>(List.of("offsets " + starts.get(p) + " to " + ends.get(p))));
            }
            long deadline = System.currentTimeMillis() + PATIENCE_MS;
            while (partitions.stream().anyMatch(p -> consumer.position(p) < ends.get(p))) {
                if (System.currentTimeMillis() > deadline) {
                    throw new IllegalStateException("a consumer of " + bootstrap + " does not reach the end");
                }
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofMillis(100))) {
                    all.get(new TopicPartition(r.topic(), r.partition())).add(r.offset() + " " + r.timestampType() + " "
                            + r.timestamp() + " " + r.key() + " " + r.value() + " " + r.headers());
                }
            }
        }
        return all;
    }

    private String compare() {
        StringBuilder counts = new StringBuilder("ok");
        for (String isolation : List.of("read_uncommitted", "read_committed")) {
            var wanted = read(source, isolation);
            var found = read(copy, isolation);
            int records = 0;
            for (TopicPartition p : partitions) {
                List<String> a = wanted.get(p);
                List<String> b = found.get(p);
                for (int i = 0; i < Math.max(a.size(), b.size()); i++) {
                    String expected = i < a.size() ? a.get(i) : "nothing";
                    String actual = i < b.size() ? b.get(i) : "nothing";
                    if (!expected.equals(actual)) {
                        return "not equal: " + p + ", " + isolation + ": " + actual + " instead of " + expected;
                    }
                }
                records += a.size() - 1;
            }
            counts.append(" ").append(isolation).append("=").append(records);
        }
        return counts.toString();
    }

    private String run(String[] words) throws ExecutionException, InterruptedException {
        switch (words[0]) {
            case "prepare":
                return prepare();
            case "delete":
                return deleteRecords(Long.parseLong(words[1]));
            case "start":
                return startWriting();
            case "stop":
                writing = false;
                writer.join();
                return "ok";
            case "write":
                writeRound();
                return "ok";
            case "begin":
                producer("none", "long").beginTransaction();
                Set.of("transactional", "compacted").forEach(topic -> send(producer("none", "long"), topic));
                return "ok";
            case "commit":
                producer("none", "long").commitTransaction();
                return "ok";
            case "compare":
                return compare();
            default:
                return "not a command";
        }
    }

    public static void main(String[] args) throws Exception {
        var records = new Records(args[0], args[1]);
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            System.out.println(records.run(line.split(" ")));
        }
        Runtime.getRuntime().halt(0);
    }
}
