// Table BOOTSTRAP STATE_DIRECTORY: for each record "N" of the topic "updates", it changes the keys N to N + 999 of its
// store. It prints a line for each record, and one when it has restored its store.
import java.util.Properties;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

public class Table implements Processor<String, String, Void, Void>
{
    private KeyValueStore<Long, Long> store;

    public void init(ProcessorContext<Void, Void> context)
    {
        store = context.getStateStore("store");
    }

    public void process(Record<String, String> record)
    {
        long first = Long.parseLong(record.value());
        for (long key = first; key < first + 1000; key++) {
            store.put(key, record.timestamp());
        }
        System.out.println("updated");
    }

    public static void main(String[] args)
    {
        Properties config = new Properties();
        config.put("bootstrap.servers", args[0]);
        config.put("state.dir", args[1]);
        config.put("application.id", "table");
        config.put("group.instance.id", "only");
        config.put("commit.interval.ms", "1000");
        config.put("batch.size", "262144");
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        Topology topology = new Topology()
                                .addSource("in", "updates")
                                .addProcessor("table", Table::new, "in")
                                .addStateStore(Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("store"),
                                                                           Serdes.Long(), Serdes.Long()),
                                               "table");
        KafkaStreams streams = new KafkaStreams(topology, config);
        AtomicLong restored = new AtomicLong();
        streams.setGlobalStateRestoreListener(new StateRestoreListener() {
            public void onRestoreStart(TopicPartition partition, String name, long begin, long end)
            {
            }

            public void onBatchRestored(TopicPartition partition, String name, long end, long records)
            {
                restored.addAndGet(records);
            }

            public void onRestoreEnd(TopicPartition partition, String name, long records)
            {
            }
        });
        streams.setStateListener((state, before) -> {
            if (state == KafkaStreams.State.RUNNING) {
                System.out.println("restored " + restored.get());
            }
        });
        streams.start();
    }
}
