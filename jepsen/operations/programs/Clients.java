// The Java clients of the workload, one thread each. ../clients.py describes the commands and the output.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.security.scram.ScramLoginModule;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Clients extends Thread {
    private static final Duration POLL = Duration.ofMillis(500);

    private final String role;
    private final List<String> topics;
    private final Map<String, Object> config = new HashMap<>();
    private final BlockingQueue<List<String>> commands = new LinkedBlockingQueue<>();

    Clients(String name, String role, String servers, String topics) {
        super(name);
        this.role = role;
        this.topics = List.of(topics.split(","));
        config.put("bootstrap.servers", servers);
        config.put("client.id", name);
        if (System.getenv("CAIRN_JEPSEN_USER") != null) {
            config.put("security.protocol", "SASL_PLAINTEXT");
            config.put("sasl.mechanism", "SCRAM-SHA-256");
            config.put("sasl.jaas.config", "%s required username=\"%s\" password=\"%s\";".formatted(
                ScramLoginModule.class.getName(), System.getenv("CAIRN_JEPSEN_USER"), System.getenv("CAIRN_JEPSEN_PASSWORD")));
        }
    }

    private void say(String text) {
        System.out.print(getName() + " " + text.replace('\n', ' ') + "\n");
    }

    @Override
    public void run() {
        try {
            switch (role) {
                case "default", "idempotent", "transactional" -> produce(role.equals("transactional"));
                case "share" -> consumeShared();
                default -> consume();
            }
        } catch (Exception error) {
            say("error ended: " + error);
        }
        say("stopped");
    }

    private void consume() {
        config.put("group.id", getName());
        config.put("group.protocol", role.equals("kip848") ? "consumer" : "classic");
        config.put("auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(topics);
            pollUntilStopped(consumer::poll);
        }
    }

    private void consumeShared() {
        config.put("group.id", getName());
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(topics);
            pollUntilStopped(consumer::poll);
            consumer.commitSync();
        }
    }

    private void pollUntilStopped(Function<Duration, ConsumerRecords<String, String>> poll) {
        while (commands.isEmpty()) {
            try {
                for (var r : poll.apply(POLL)) {
                    say("got " + r.topic() + " " + r.partition() + " " + r.offset() + " " + r.value());
                }
            } catch (KafkaException error) {
                say("error " + error);
            }
        }
    }

    private void produce(boolean transactional) throws InterruptedException {
        if (transactional) {
            config.put("transactional.id", getName());
        }
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            if (transactional) {
                retry(producer::initTransactions);
            }
            for (var command = commands.take(); command.get(0).equals("send"); command = commands.take()) {
                var records = command.subList(2, command.size());
                try {
                    if (transactional) {
                        transact(producer, command.get(1).equals("commit"), records);
                    } else {
                        send(producer, records);
                    }
                    say("done");
                } catch (KafkaException | IllegalStateException error) {
                    say("done " + error + ", caused by " + error.getCause());
                }
            }
        }
    }

    private void send(KafkaProducer<String, String> producer, List<String> records) {
        for (String text : records) {
            String[] fields = text.split(",");
            boolean cancels = fields.length > 3 && fields[3].equals("cancel");
            var record = new ProducerRecord<String, String>(fields[0], fields[1], cancels ? null : fields[2]);
            if (fields.length > 3 && !cancels) {
                record.headers().add("deliver_at", fields[3].getBytes());
            }
            record.headers().add("id", fields[2].getBytes());
            producer.send(record, (at, error) ->
                say(error != null ? "error " + error : "acked " + fields[2] + " " + at.partition() + " " + at.offset()));
        }
        producer.flush();
    }

    private void transact(KafkaProducer<String, String> producer, boolean commit, List<String> records) {
        producer.beginTransaction();
        try {
            send(producer, records);
            retry(commit ? producer::commitTransaction : producer::abortTransaction);
        } catch (KafkaException error) {
            retry(producer::abortTransaction);
            throw error;
        }
    }

    // After a timeout, the producer accepts no other call than the same one.
    private void retry(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException error) {
                say("error " + error);
            }
        }
    }

    public static void main(String[] args) throws Exception {
        var clients = new HashMap<String, Clients>();
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            if (words[1].equals("start")) {
                clients.put(words[0], new Clients(words[0], words[2], words[3], words[4]));
                clients.get(words[0]).start();
            } else {
                clients.get(words[0]).commands.add(Arrays.asList(words).subList(1, words.length));
            }
        }
        System.exit(0);
    }
}
