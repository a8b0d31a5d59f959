import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** For once.py: reads lines "TOPIC BEGIN END", sends these charges, and prints how many have failed. */
public class Charges
{
    public static void main(String[] arguments) throws Exception
    {
        Map<String, Object> config =
            Map.of("bootstrap.servers", arguments[0], "compression.type", "lz4", "linger.ms", 5);
        var lines = new BufferedReader(new InputStreamReader(System.in));
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (String line; (line = lines.readLine()) != null;) {
                String[] words = line.split(" ");
                var answers = new ArrayList<Future<?>>();
                int failed = 0;
                for (int i = Integer.parseInt(words[1]); i < Integer.parseInt(words[2]); i++) {
                    var record = new ProducerRecord<>(words[0], "customer-" + i % 997, i + " java");
                    record.headers().add("payment-id", ("pay-" + i).getBytes());
                    answers.add(producer.send(record));
                }
                for (Future<?> answer : answers) {
                    try {
                        answer.get();
                    } catch (ExecutionException e) {
                        System.err.println(e.getCause());
                        failed++;
                    }
                }
                System.out.println(failed);
            }
        }
    }
}
