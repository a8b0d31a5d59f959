import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** For share.py. "prepare ADDRESS" drains a topic with a share group; "consume ADDRESS" adds more and reads on. */
public final class Share {
    private static final String TOPIC = "tasks";
    private static final String GROUP = "workers";
    private static final int HALF = 10;

    private Share() { }

    private static AclBinding rule(ResourceType type, String name, PatternType pattern, String principal,
                                   AclOperation operation, AclPermissionType permission) {
        return new AclBinding(new ResourcePattern(type, name, pattern),
                              new AccessControlEntry(principal, "*", operation, permission));
    }

    private static void create(Map<String, Object> config) throws Exception {
        try (Admin admin = Admin.create(config)) {
            admin.createTopics(List.of(new NewTopic(TOPIC, 1, (short) 1))).all().get();
            var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"),
                                             AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(
                Map.of(new ConfigResource(ConfigResource.Type.GROUP, GROUP), List.of(earliest))).all().get();
            admin.createAcls(List.of(
                rule(ResourceType.TOPIC, "task", PatternType.PREFIXED, "User:alice", AclOperation.READ,
                     AclPermissionType.ALLOW),
                rule(ResourceType.GROUP, GROUP, PatternType.LITERAL, "User:bob", AclOperation.ALL,
                     AclPermissionType.DENY),
                rule(ResourceType.TOPIC, TOPIC, PatternType.LITERAL, "Group:staff", AclOperation.READ,
                     AclPermissionType.ALLOW))).all().get();
        }
    }

    private static void produce(Map<String, Object> config, int first) throws Exception {
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int i = first; i < first + HALF; i++) {
                producer.send(new ProducerRecord<>(TOPIC, Integer.toString(i))).get();
            }
        }
    }

    private static List<String> consume(String address) {
        Map<String, Object> config = Map.of("bootstrap.servers", address, "group.id", GROUP);
        List<String> values = new ArrayList<>();
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(TOPIC));
            while (values.size() < HALF) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
            }
            consumer.commitSync();
        }
        return values;
    }

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[1]);
        if (args[0].equals("prepare")) {
            create(config);
            produce(config, 0);
            consume(args[1]);
        } else {
            produce(config, HALF);
            System.out.println(String.join(" ", consume(args[1])));
        }
    }
}
