import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.concurrent.locks.LockSupport;
import java.util.function.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.serialization.*;

/**
 * Kafka's Java client as the load of versus.py. One process does all works, so that it stays warm. It reads commands,
 * and answers each with a line of JSON. All settings that are not named here have their defaults.
 *
 * <pre>
 * create  SERVERS TOPIC PARTITIONS [CONFIG=VALUE ...]
 * alter   SERVERS TOPIC CONFIG=VALUE
 * produce SERVERS TOPIC SECONDS SIZE BATCH_BYTES     to the partitions in turn
 * latency SERVERS TOPIC SECONDS SIZE                 each record waits for the one before it
 * steady  SERVERS TOPIC                              a record every 2 ms until an empty line comes; prints the
 *                                                    partition of each acknowledgement (for death.py)
 * offsets SERVERS TOPIC                              like steady, but the admin client asks for end offsets
 * consume SERVERS TOPIC SECONDS                      from the beginning
 * fill    SERVERS TOPIC MEGABYTES BATCH_BYTES        records of 1 KiB
 * singles SERVERS TOPIC MEGABYTES PRODUCERS [BUSY]   one record of 1 KiB in each batch; beside each, 10 KiB to topic BUSY
 * company SERVERS - MB_PER_SECOND IN_FLIGHT TOPIC:BATCH_BYTES:MEGABYTES ...   all topics at once, in random order
 * events  SERVERS TOPIC SECONDS CODEC                payment events in JSON; the rate counts uncompressed bytes
 * keyed   SERVERS TOPIC SECONDS PRODUCERS            records of 1 KiB with random keys
 * groups  SERVERS TOPIC SECONDS GROUPS               one producer; ends when each group has read everything
 * drain   SERVERS TOPIC SECONDS RECORDS_PER_SECOND   consume, beside a producer at a fixed rate
 * paced   SERVERS TOPIC SECONDS RECORDS_PER_SECOND   from the time at which a record is due to its arrival at a consumer
 * acks    SERVERS TOPIC SECONDS RECORDS_PER_SECOND   from the time at which a record is due to its acknowledgement
 * feed    SERVERS TOPIC SECONDS RECORDS_PER_SECOND   records of 1 KiB at a fixed rate, without a consumer
 * replay  SERVERS TOPIC SECONDS READERS AT_ONCE      each of them consumes from the beginning
 * replay-beside SERVERS TOPIC SECONDS READERS RECORDS_PER_SECOND   all at once, beside a producer at a fixed rate
 * commits SERVERS TOPIC SECONDS GROUPS               each group commits an offset, and waits before the next
 * transactions SERVERS TOPIC SECONDS                 one at a time, each with three records and a group's offset
 * delete  SERVERS TOPIC
 * </pre>
 *
 * With SERVERS@CA_FILE the clients use TLS.
 */
public class Load
{
    static double now()
    {
        return System.nanoTime() / 1e9;
    }

    static String rate(long bytes, double begin)
    {
        return "{\"bytes\": " + bytes + ", \"mb_per_second\": " + bytes / 1e6 / (now() - begin) + "}";
    }

    static String create(Properties settings, String topic, int partitions, List<String> configs) throws Exception
    {
        Map<String, String> map = new HashMap<>();
        configs.forEach(config -> map.put(config.split("=")[0], config.split("=")[1]));
        settings.put("default.api.timeout.ms", "600000");
        settings.put("request.timeout.ms", "300000");
        try (Admin admin = Admin.create(settings)) {
            while (admin.describeCluster().nodes().get().size() < 3) {
                Thread.sleep(200);
            }
            // Kafka refuses to make 10,000 partitions in one step.
            int first = Math.min(partitions, 5000);
            admin.createTopics(List.of(new NewTopic(topic, first, (short)3).configs(map))).all().get();
            if (first < partitions) {
                admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(partitions))).all().get();
            }
        }
        // The topic is ready when each partition has taken a record.
        settings.put("delivery.timeout.ms", "600000");
        settings.put("max.block.ms", "600000");
        settings.put("batch.size", "100");
        try (Writer writer = new Writer(settings, topic, 1)) {
            writer.partitions = partitions;
            while (writer.sent < partitions) {
                writer.send();
            }
            writer.flush();
        }
        return "{}";
    }

    static String alter(Properties settings, String topic, String[] config) throws Exception
    {
        try (Admin admin = Admin.create(settings)) {
            var change = new AlterConfigOp(new ConfigEntry(config[0], config[1]), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, topic), List.of(change)))
                .all()
                .get();
        }
        return "{}";
    }

    static class Writer implements AutoCloseable
    {
        final KafkaProducer<byte[], byte[]> producer;
        final AtomicReference<Exception> failure = new AtomicReference<>();
        final String topic;
        final byte[] value;
        final SplittableRandom random = new SplittableRandom();
        int partitions;
        long sent;

        Writer(Properties settings, String topic, int size)
        {
            this.producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
            this.topic = topic;
            this.value = new byte[size];
            this.partitions = producer.partitionsFor(topic).size();
            randomize();
        }

        /** A value that repeats would shrink to almost nothing in Cairn's log, and flatter its replays. */
        void randomize()
        {
            for (var bytes = ByteBuffer.wrap(value); bytes.remaining() >= Long.BYTES;) {
                bytes.putLong(random.nextLong());
            }
        }

        /** Sends on a fixed schedule, however slow the answers are. Each value begins with the time when it was due. */
        void pace(int perSecond, BooleanSupplier goesOn, LongConsumer acknowledgedAfterNs) throws Exception
        {
            long begin = System.nanoTime();
            for (long i = 0; goesOn.getAsBoolean(); i++) {
                long due = begin + i * 1_000_000_000L / perSecond;
                while (System.nanoTime() < due) {
                    LockSupport.parkNanos(due - System.nanoTime());
                }
                ByteBuffer.wrap(value).putLong(due);
                send((where, error) -> {
                    failure.compareAndSet(null, error);
                    acknowledgedAfterNs.accept(System.nanoTime() - due);
                });
            }
            flush();
        }

        Future<RecordMetadata> send(Callback told)
        {
            var result = producer.send(new ProducerRecord<>(topic, (int)(sent++ % partitions), null, value), told);
            randomize(); // the producer has copied it
            return result;
        }

        Future<RecordMetadata> send()
        {
            return send((where, error) -> failure.compareAndSet(null, error));
        }

        void flush() throws Exception
        {
            producer.flush();
            if (failure.get() != null) {
                throw failure.get();
            }
        }

        public void close()
        {
            producer.close();
        }
    }

    static String produce(Properties settings, String topic, double seconds, int size, String batch) throws Exception
    {
        settings.put("batch.size", batch);
        try (Writer writer = new Writer(settings, topic, size)) {
            writer.send().get(); // the time to get a producer id does not count
            double begin = now();
            while (now() < begin + seconds) {
                writer.send();
            }
            writer.flush();
            return rate((writer.sent - 1) * size, begin);
        }
    }

    static String latency(Properties settings, String topic, double seconds, int size) throws Exception
    {
        List<Double> times = new ArrayList<>();
        settings.put("linger.ms", "0");
        try (Writer writer = new Writer(settings, topic, size)) {
            writer.send().get();
            for (double begin = now(), at = begin; at < begin + seconds; at = now()) {
                writer.send().get();
                times.add((now() - at) * 1e6);
            }
        }
        Collections.sort(times);
        return "{\"p50\": " + times.get(times.size() / 2) + ", \"p99\": " + times.get(times.size() * 99 / 100) + "}";
    }

    static String steady(Properties settings, String topic, Scanner in) throws Exception
    {
        try (Writer writer = new Writer(settings, topic, 100)) {
            while (System.in.available() == 0 && !System.out.checkError()) {
                writer.send((where, error) -> System.out.println(error == null ? where.partition() : error));
                Thread.sleep(2);
            }
        }
        in.nextLine();
        return "{}";
    }

    static String offsets(Properties settings, String topic, Scanner in) throws Exception
    {
        settings.put("default.api.timeout.ms", "120000");
        try (Admin admin = Admin.create(settings)) {
            int partitions = admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size();
            for (int asked = 0; System.in.available() == 0 && !System.out.checkError(); asked++) {
                admin.listOffsets(Map.of(new TopicPartition(topic, asked % partitions), OffsetSpec.latest())).all().get();
                System.out.println(asked % partitions);
                Thread.sleep(10);
            }
        }
        in.nextLine();
        return "{}";
    }

    static long sum(Map<TopicPartition, Long> offsets)
    {
        return offsets.values().stream().mapToLong(offset -> offset).sum();
    }

    record Consumed(long bytes, double begin)
    {
    }

    static String consume(Properties settings, String topic, double seconds)
    {
        Consumed consumed = read(settings, topic, seconds);
        return rate(consumed.bytes, consumed.begin);
    }

    static String replay(Properties settings, String topic, double seconds, int readers, int atOnce) throws Exception
    {
        ExecutorService pool = Executors.newFixedThreadPool(atOnce);
        Callable<Consumed> reader = () -> read(settings, topic, seconds);
        LongSummaryStatistics bytes = new LongSummaryStatistics();
        double begin = now();
        try {
            for (var consumed : pool.invokeAll(Collections.nCopies(readers, reader))) {
                bytes.accept(consumed.get().bytes);
            }
        } finally {
            pool.shutdown();
        }
        return rate(bytes.getSum(), begin).replace("}", ", \"stored\": " + bytes.getMax() + "}");
    }

    static Consumed read(Properties settings, String topic, double seconds)
    {
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            var all =
                consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList();
            long left = sum(consumer.endOffsets(all));
            long bytes = 0;
            consumer.assign(all);
            all.forEach(partition -> consumer.seek(partition, 0));
            double begin = now();
            while (left > 0 && (bytes == 0 || now() < begin + seconds)) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    bytes += record.value().length;
                    left--;
                }
            }
            return new Consumed(bytes, begin);
        }
    }

    static String fill(Properties settings, String topic, int megabytes, String batch) throws Exception
    {
        settings.put("batch.size", batch);
        settings.put("linger.ms", "100"); // so that the batches are full
        try (Writer writer = new Writer(settings, topic, 1024)) {
            while (writer.sent * 1024 < megabytes * 1_000_000L) {
                writer.send();
            }
            writer.flush();
        }
        return "{}";
    }

    static String singles(Properties settings, String topic, int megabytes, int producers, String busyTopic)
        throws Exception
    {
        settings.put("batch.size", "1200");
        settings.put("delivery.timeout.ms", "1800000"); // a cold broker needs minutes for what the buffer holds
        settings.put("linger.ms", "0");
        Callable<Void> producer = () -> {
            try (Writer writer = new Writer(settings, topic, 1024);
                 Writer busy = busyTopic == null ? null : new Writer(settings, busyTopic, 10240)) {
                while (writer.sent * 1024 < megabytes * 1_000_000L / producers) {
                    writer.send();
                    if (busy != null) {
                        busy.send();
                    }
                    if (busy != null && writer.sent % writer.partitions == 0) { // a partition's records stay apart
                        writer.flush();
                        busy.flush();
                    }
                }
                writer.flush();
            }
            return null;
        };
        for (var result : threads.invokeAll(Collections.nCopies(producers, producer))) {
            result.get();
        }
        return "{}";
    }

    /** Each batch is one record. With few of them in flight, those of a partition stay apart. */
    static String company(Properties settings, double mbPerSecond, int inFlight, List<String> topics) throws Exception
    {
        settings.put("batch.size", "0");
        settings.put("linger.ms", "0");
        List<Writer> writers = new ArrayList<>(), turns = new ArrayList<>();
        for (String topic : topics) {
            String[] part = topic.split(":");
            Writer writer = new Writer(settings, part[0], Integer.parseInt(part[1]));
            writers.add(writer);
            turns.addAll(Collections.nCopies((int)(Long.parseLong(part[2]) * 1_000_000 / writer.value.length), writer));
        }
        Collections.shuffle(turns, new Random(1));
        Semaphore room = new Semaphore(inFlight);
        double begin = now();
        long bytes = 0;
        for (Writer writer : turns) {
            LockSupport.parkNanos((long)((begin + bytes / 1e6 / mbPerSecond - now()) * 1e9));
            room.acquire();
            writer.send((where, error) -> {
                writer.failure.compareAndSet(null, error);
                room.release();
            });
            bytes += writer.value.length;
        }
        for (Writer writer : writers) {
            writer.flush();
            writer.close();
        }
        return rate(bytes, begin);
    }

    /** Each event has a key and about 280 bytes. */
    static String events(Properties settings, String topic, double seconds, String codec) throws Exception
    {
        String[] states = {"authorized", "captured", "refunded", "declined"}, currencies = {"EUR", "USD", "GBP"};
        List<ProducerRecord<byte[], byte[]>> events = new ArrayList<>();
        Random random = new Random(1);
        while (events.size() < 20_000) {
            String order = "order-" + random.nextInt(10_000_000);
            String value = String.format(
                "{'id':'%s','type':'payment.%s','order':'%s','customer':'c-%d','amount':%d,'currency':'%s','method':"
                    + "{'type':'card','last4':'%04d','country':'DE'},'merchant':'m-%d','createdAt':%d,'livemode':true}",
                new UUID(random.nextLong(), random.nextLong()), states[random.nextInt(4)], order,
                random.nextInt(1_000_000), random.nextInt(50_000), currencies[random.nextInt(3)],
                random.nextInt(10_000), random.nextInt(300), 1_790_000_000_000L + events.size() * 7L);
            events.add(new ProducerRecord<>(topic, order.getBytes(), value.replace('\'', '"').getBytes()));
        }
        settings.put("compression.type", codec);
        settings.put("batch.size", "65536");
        settings.put("linger.ms", "10");
        try (Writer writer = new Writer(settings, topic, 10)) {
            writer.send().get();
            long bytes = 0;
            double begin = now();
            for (int i = 0; i % 256 != 0 || now() < begin + seconds; i++) {
                var event = events.get(i % events.size());
                writer.producer.send(event, (where, error) -> writer.failure.compareAndSet(null, error));
                bytes += event.key().length + event.value().length;
            }
            writer.flush();
            return rate(bytes, begin);
        }
    }

    static String keyed(Properties settings, String topic, double seconds, int producers) throws Exception
    {
        List<Writer> writers = new ArrayList<>();
        Random random = new Random(1);
        long sent = 0;
        settings.put("buffer.memory", "1048576");
        while (writers.size() < producers) {
            writers.add(new Writer(settings, topic, 1024));
            writers.get(writers.size() - 1).send().get();
        }
        double begin = now();
        while (now() < begin + seconds) {
            Writer w = writers.get((int)(sent++ % producers));
            byte[] key = ("customer-" + random.nextInt(1_000_000)).getBytes();
            w.producer.send(new ProducerRecord<>(topic, key, w.value), (where, e) -> w.failure.compareAndSet(null, e));
            w.randomize();
        }
        for (Writer writer : writers) {
            writer.flush();
        }
        String result = rate(sent * 1024, begin);
        writers.forEach(Writer::close);
        return result;
    }

    static final ExecutorService threads = Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task);
        thread.setDaemon(true);
        return thread;
    });

    /** A new group's only member. It has joined, and stands at the end of the topic. */
    static KafkaConsumer<byte[], byte[]> member(Properties settings, String topic)
    {
        Properties own = (Properties)settings.clone();
        own.put("group.id", UUID.randomUUID().toString());
        own.put("group.protocol", "consumer");
        var consumer = new KafkaConsumer<>(own, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(topic));
        while (consumer.assignment().isEmpty()) {
            consumer.poll(Duration.ofMillis(20));
        }
        consumer.assignment().forEach(consumer::position);
        return consumer;
    }

    /** Reads until @total, which the producer sets at its end, is reached. */
    static Future<?> follow(KafkaConsumer<byte[], byte[]> consumer, AtomicLong total, LongConsumer dueAtNs)
    {
        return threads.submit(() -> {
            for (long read = 0; read < total.get();) {
                for (var record : consumer.poll(Duration.ofMillis(10))) {
                    dueAtNs.accept(ByteBuffer.wrap(record.value()).getLong());
                    read++;
                }
            }
        });
    }

    static String groups(Properties settings, String topic, double seconds, int groups) throws Exception
    {
        List<KafkaConsumer<byte[], byte[]>> members = new ArrayList<>();
        AtomicLong total = new AtomicLong(Long.MAX_VALUE);
        settings.put("batch.size", "131072");
        try (Writer writer = new Writer(settings, topic, 1024)) {
            writer.send().get();
            while (members.size() < groups) {
                members.add(member(settings, topic));
            }
            var readers = members.stream().map(member -> follow(member, total, due -> {})).toList();
            double begin = now();
            while (now() < begin + seconds) {
                writer.send();
            }
            writer.flush();
            total.set(writer.sent - 1);
            for (var reader : readers) {
                reader.get(10, TimeUnit.MINUTES);
            }
            String result = rate(total.get() * 1024, begin);
            members.forEach(KafkaConsumer::close);
            return result;
        }
    }

    static String percentiles(List<Long> ns)
    {
        Collections.sort(ns);
        IntFunction<Long> us = permille -> ns.get((int)((long)ns.size() * permille / 1000)) / 1000;
        return "\"p50\": " + us.apply(500) + ", \"p99\": " + us.apply(990) + ", \"p99.9\": " + us.apply(999) + "}";
    }

    /** The time of each run of @step, which gets its number. The first runs find the coordinators, and do not count. */
    static List<Long> repeat(double seconds, LongConsumer step)
    {
        List<Long> times = new ArrayList<>();
        long number = 0;
        while (number < 10) {
            step.accept(number++);
        }
        for (double end = now() + seconds; now() < end;) {
            long beginNs = System.nanoTime();
            step.accept(number++);
            times.add(System.nanoTime() - beginNs);
        }
        return times;
    }

    static Map<TopicPartition, OffsetAndMetadata> position(String topic, long offset)
    {
        return Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(offset));
    }

    static KafkaConsumer<byte[], byte[]> committer(Properties settings, String group)
    {
        Properties own = (Properties)settings.clone();
        own.put("group.id", group);
        own.put("enable.auto.commit", "false");
        return new KafkaConsumer<>(own, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    static String commits(Properties settings, String topic, double seconds, int groups) throws Exception
    {
        List<Callable<List<Long>>> committers = new ArrayList<>();
        List<Long> times = new ArrayList<>();
        while (committers.size() < groups) {
            String group = "commits-" + committers.size();
            committers.add(() -> {
                try (var consumer = committer(settings, group)) {
                    return repeat(seconds, offset -> consumer.commitSync(position(topic, offset)));
                }
            });
        }
        for (var committed : threads.invokeAll(committers)) {
            times.addAll(committed.get());
        }
        return "{\"per_second\": " + times.size() / seconds + ", " + percentiles(times);
    }

    static String transactions(Properties settings, String topic, double seconds)
    {
        try (var consumer = committer(settings, "transactions")) {
            settings.put("transactional.id", "transactions");
            // Kafka refuses requests until the previous transaction has ended, and the default backoff would dominate.
            settings.put("retry.backoff.ms", "1");
            settings.put("linger.ms", "0");
            try (Writer writer = new Writer(settings, topic, 1024)) {
                writer.producer.initTransactions();
                return "{" + percentiles(repeat(seconds, offset -> {
                           writer.producer.beginTransaction();
                           for (int i = 0; i < 3; i++) {
                               writer.send();
                           }
                           writer.producer.sendOffsetsToTransaction(position(topic, offset), consumer.groupMetadata());
                           writer.producer.commitTransaction();
                       }));
            }
        }
    }

    static String drain(Properties settings, String topic, double seconds, int perSecond) throws Exception
    {
        return besideProducer(settings, topic, perSecond, () -> consume(settings, topic, seconds));
    }

    static String replayBeside(Properties settings, String topic, double seconds, int readers, int perSecond)
        throws Exception
    {
        return besideProducer(settings, topic, perSecond, () -> replay(settings, topic, seconds, readers, readers));
    }

    static String besideProducer(Properties settings, String topic, int perSecond, Callable<String> reading)
        throws Exception
    {
        List<Long> times = new ArrayList<>();
        try (Writer writer = new Writer(settings, topic, 1024)) {
            writer.send().get();
            Future<String> reader = threads.submit(reading);
            writer.pace(perSecond, () -> !reader.isDone(), times::add);
            return reader.get().replace("}", ", ") + percentiles(times);
        }
    }

    static long garbageCollectionMs()
    {
        return ManagementFactory.getGarbageCollectorMXBeans().stream().mapToLong(gc -> gc.getCollectionTime()).sum();
    }

    /** The times are those of CLOCK_MONOTONIC, so they can be compared with the nodes'. */
    record Wait(long beginNs, long endNs)
    {
        long ns()
        {
            return endNs - beginNs;
        }
    }

    /** The percentiles, and when the slowest 1 % have waited. */
    static String tail(List<Wait> waits)
    {
        waits.sort(Comparator.comparingLong(Wait::ns));
        var slowest = waits.stream().skip(waits.size() * 99L / 100).map(w -> List.of(w.beginNs, w.endNs)).toList();
        return "\"slowest\": " + slowest + ", " + percentiles(new ArrayList<>(waits.stream().map(Wait::ns).toList()));
    }

    static String acks(Properties settings, String topic, double seconds, int perSecond) throws Exception
    {
        List<Wait> waits = new ArrayList<>();
        try (Writer writer = new Writer(settings, topic, 1024)) {
            writer.send().get();
            System.gc();
            long beginNs = System.nanoTime() + 1_000_000_000L;
            writer.pace(perSecond, () -> now() < beginNs / 1e9 + seconds, ns -> {
                long endNs = System.nanoTime();
                if (endNs - ns >= beginNs) {
                    waits.add(new Wait(endNs - ns, endNs));
                }
            });
        }
        return "{" + tail(waits);
    }

    static String paced(Properties settings, String topic, double seconds, int perSecond) throws Exception
    {
        List<Wait> waits = new ArrayList<>();
        AtomicLong total = new AtomicLong(Long.MAX_VALUE);
        long collectedMs;
        try (Writer writer = new Writer(settings, topic, 1024)) {
            writer.send().get();
            try (var consumer = member(settings, topic)) {
                // Neither the garbage of earlier works counts, nor the first second, in which the clients connect.
                System.gc();
                collectedMs = garbageCollectionMs();
                long beginNs = System.nanoTime() + 1_000_000_000L;
                var reader = follow(consumer, total, due -> {
                    if (due >= beginNs) {
                        waits.add(new Wait(due, System.nanoTime()));
                    }
                });
                double end = beginNs / 1e9 + seconds;
                writer.pace(perSecond, () -> now() < end, ns -> {});
                total.set(writer.sent - 1);
                reader.get(10, TimeUnit.MINUTES);
            }
        }
        return "{\"client_gc_ms\": " + (garbageCollectionMs() - collectedMs) + ", " + tail(waits);
    }

    static String feed(Properties settings, String topic, double seconds, int perSecond) throws Exception
    {
        settings.put("batch.size", "131072");
        try (Writer writer = new Writer(settings, topic, 1024)) {
            writer.send().get();
            double begin = now();
            writer.pace(perSecond, () -> now() < begin + seconds, ns -> {});
            return rate((writer.sent - 1) * 1024, begin);
        }
    }

    static String delete(Properties settings, String topic) throws Exception
    {
        try (Admin admin = Admin.create(settings)) {
            admin.deleteTopics(List.of(topic)).all().get();
        } catch (ExecutionException e) {
            // A broker that is busy writing its page cache lets the first attempt time out, and the retry finds no topic.
            if (!(e.getCause() instanceof UnknownTopicOrPartitionException)) {
                throw e;
            }
        }
        return "{}";
    }

    static Properties settingsFor(String[] serversAndCa)
    {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", serversAndCa[0]);
        if (serversAndCa.length > 1) {
            settings.put("security.protocol", "SSL");
            settings.put("ssl.truststore.type", "PEM");
            settings.put("ssl.truststore.location", serversAndCa[1]);
        }
        return settings;
    }

    public static void main(String[] arguments) throws Exception
    {
        for (Scanner in = new Scanner(System.in); in.hasNextLine();) {
            String[] w = in.nextLine().split(" ");
            Properties settings = settingsFor(w[1].split("@"));
            System.out.println(switch (w[0]) {
                case "create" -> create(settings, w[2], Integer.parseInt(w[3]), List.of(w).subList(4, w.length));
                case "alter" -> alter(settings, w[2], w[3].split("="));
                case "produce" -> produce(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]), w[5]);
                case "latency" -> latency(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]));
                case "steady" -> steady(settings, w[2], in);
                case "offsets" -> offsets(settings, w[2], in);
                case "consume" -> consume(settings, w[2], Double.parseDouble(w[3]));
                case "fill" -> fill(settings, w[2], Integer.parseInt(w[3]), w[4]);
                case "singles" ->
                    singles(settings, w[2], Integer.parseInt(w[3]), Integer.parseInt(w[4]), w.length > 5 ? w[5] : null);
                case "company" ->
                    company(settings, Double.parseDouble(w[3]), Integer.parseInt(w[4]), List.of(w).subList(5, w.length));
                case "events" -> events(settings, w[2], Double.parseDouble(w[3]), w[4]);
                case "keyed" -> keyed(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]));
                case "groups" -> groups(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]));
                case "drain" -> drain(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]));
                case "paced" -> paced(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]));
                case "acks" -> acks(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]));
                case "replay-beside" -> replayBeside(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]),
                                                     Integer.parseInt(w[5]));
                case "feed" -> feed(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]));
                case "replay" ->
                    replay(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]), Integer.parseInt(w[5]));
                case "commits" -> commits(settings, w[2], Double.parseDouble(w[3]), Integer.parseInt(w[4]));
                case "transactions" -> transactions(settings, w[2], Double.parseDouble(w[3]));
                case "delete" -> delete(settings, w[2]);
                default -> throw new IllegalArgumentException("no such command: " + w[0]);
            });
        }
    }
}
