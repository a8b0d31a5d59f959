// Gaps BOOTSTRAP plain|share|streams COUNT STATE_DIRECTORY: prints the offset and the value of the first COUNT records of
// the topic "orders".
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.api.Processor;

public class Gaps
{
    private static CountDownLatch left;

    private static void print(Object offset, Object value)
    {
        System.out.println(offset + " " + value);
        left.countDown();
    }

    private static void poll(Supplier<ConsumerRecords<String, String>> records)
    {
        while (left.getCount() > 0) {
            records.get().forEach(record -> print(record.offset(), record.value()));
        }
    }

    public static void main(String[] args) throws InterruptedException
    {
        var text = new StringDeserializer();
        var config = new Properties();
        left = new CountDownLatch(Integer.parseInt(args[2]));
        config.put("bootstrap.servers", args[0]);
        config.put(args[1].equals("streams") ? "application.id" : "group.id", args[1]);
        if (args[1].equals("plain")) {
            config.put("auto.offset.reset", "earliest");
            var consumer = new KafkaConsumer<>(config, text, text);
            consumer.subscribe(List.of("orders"));
            poll(() -> consumer.poll(Duration.ofSeconds(1)));
        } else if (args[1].equals("share")) {
            var consumer = new KafkaShareConsumer<>(config, text, text);
            consumer.subscribe(List.of("orders"));
            poll(() -> consumer.poll(Duration.ofSeconds(1)));
        } else {
            // Each value is its record's offset.
            Supplier<Processor<String, String, Void, Void>> printer = () -> new Processor<>() {
                public void process(org.apache.kafka.streams.processor.api.Record<String, String> record)
                {
                    print(record.value(), record.value());
                }
            };
            config.put("state.dir", args[3]);
            var topology = new Topology().addSource("in", text, text, "orders");
            new KafkaStreams(topology.addProcessor("print", printer::get, "in"), config).start();
            left.await();
        }
        Runtime.getRuntime().halt(0);
    }
}
