import com.yammer.metrics.core.Gauge;
import java.io.File;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Collectors;
import kafka.cluster.Partition;
import kafka.server.SharedServer;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.MetadataResponseData.*;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.network.ConnectionMode;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.metadata.*;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.server.authorizer.*;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import org.apache.kafka.test.TestSslUtils.SslConfigsBuilder;
import scala.Option;

/**
 * Replaces the servers that Kafka's test harnesses construct with stand-ins for real nodes. A stand-in starts and stops
 * its node, and answers the questions with which the harnesses wait for metadata by asking that node. Any other method
 * belongs to Kafka's internals, and fails the test.
 */
final class Brokers extends StandIns {
    private static final String EXPIRED = "its session has expired";

    private final Nodes nodes = new Nodes();
    final Quotas quotas = Quotas.areTested() ? new Quotas() : null;
    private Admin admin;
    volatile boolean ending;
    int deletions; // see Suite.leavesOut()

    Brokers() throws Exception {
    }

    /** Returns what answers the calls of a new server. */
    Answer construct(Call constructor) throws Exception {
        if (constructor.owner().equals("SslManager")) {
            // The original would generate keys for each test. Only this class uses them.
            File trusted = File.createTempFile("truststore", ".jks");
            return call -> !Suite.test().contains("ResetIntegration") || call.name().equals("close") ? Map.of()
                : call.name().equals("createSslConfig") ? new SslConfigsBuilder(ConnectionMode.SERVER).createNewTrustStore(trusted).build()
                : new SslConfigsBuilder(ConnectionMode.CLIENT).useExistingTrustStore(trusted).build();
        }
        return switch (constructor.owner()) {
            case "SharedServer" -> call -> shared(constructor, call);
            case "ControllerServer" -> call -> controller(constructor.argument(0), call);
            case "BrokerServer" -> {
                SharedServer shared = constructor.argument(0);
                Nodes.Node node = nodes.add(shared.brokerConfig());
                if (Suite.test().contains("EndToEnd")) {
                    KafkaYammerMetrics.defaultRegistry().newGauge(Brokers.class, "ExpiredConnectionsKilledCount", new Gauge<Double>() {
                        @Override
                        public Double value() {
                            return node.logged(EXPIRED);
                        }
                    });
                }
                yield call -> call.name().equals("sharedServer") ? shared : broker(node, call);
            }
            // Most clients of this class log in with PLAIN, and never contact the Kerberos server that it starts.
            case "MiniKdc" -> call -> Suite.test().contains("SaslMultiMechanism") ? null : internal(call);
            default -> Brokers::internal;
        };
    }

    private static Object part(Call call, Answer answer) throws Exception {
        return StandIns.of(call.result(), answer);
    }

    private static Answer only(String method, Answer answer) {
        return call -> call.name().equals(method) ? answer.to(call) : internal(call);
    }

    private static Object internal(Call call) {
        throw Suite.unavailable(call.owner() + "." + call.name());
    }

    private Object shared(Call constructor, Call call) throws Exception {
        return switch (call.name()) {
            case "brokerConfig" -> constructor.argument(0);
            case "metaPropsEnsemble" -> constructor.argument(1);
            case "loader" -> part(call, only("lastAppliedOffset", offset -> agreed() ? 0L : -1L));
            case "stopForBroker", "stopForController" -> null;
            default -> internal(call);
        };
    }

    /** Whether all nodes have the same topics, and know the same leaders. */
    private boolean agreed() throws Exception {
        List<Object> views = new ArrayList<>();
        for (Nodes.Node node : nodes.running()) {
            views.add(node.metadata().topics().stream().map(topic -> topic.topicId() + " "
                + topic.partitions().stream().map(MetadataResponsePartition::leaderId).toList()).sorted().toList());
        }
        return views.stream().distinct().count() <= 1;
    }

    private Object controller(SharedServer shared, Call call) throws Exception {
        return switch (call.name()) {
            case "startup", "shutdown", "awaitShutdown" -> null;
            case "sharedServer" -> shared;
            case "config" -> shared.brokerConfig();
            case "clusterId" -> nodes.running().get(0).metadata().clusterId();
            // Kafka's older harness sends admin requests to the controller's socket. In Cairn, any node takes them.
            case "socketServer" -> !Suite.test().matches("kafka.server.(ControllerMutation|DeleteTopics).*") ? internal(call)
                : part(call, only("boundPort", port -> nodes.running().get(0).ports.get("plaintext")[0]));
            case "socketServerFirstBoundPortFuture" -> CompletableFuture.completedFuture(0);
            case "authorizerPlugin" -> authorizer();
            case "raftManager" -> part(call, only("raftLog", log -> part(log, only("endOffset", end -> new LogOffsetMetadata(1)))));
            case "controller" -> part(call, question -> switch (question.name()) {
                case "isActive" -> true;
                case "waitForReadyBrokers" -> CompletableFuture.completedFuture(nodes.running());
                case "findAllTopicIds", "findTopicIds" -> {
                    Map<String, Object> ids = new HashMap<>();
                    for (MetadataResponseTopic topic : nodes.running().get(0).metadata().topics()) {
                        Uuid id = topic.topicId();
                        ids.put(topic.name(), question.name().equals("findTopicIds") ? ResultOrError.of(id) : id);
                    }
                    yield CompletableFuture.completedFuture(ids);
                }
                default -> internal(question);
            });
            default -> internal(call);
        };
    }

    private Object broker(Nodes.Node node, Call call) throws Exception {
        switch (call.name()) {
            case "startup" -> nodes.start(node);
            case "shutdown", "awaitShutdown" -> {
                if (!ending) {
                    nodes.running();
                }
                node.stop(!ending);
            }
            default -> {
                return question(node, call);
            }
        }
        return null;
    }

    private Object question(Nodes.Node node, Call call) throws Exception {
        return switch (call.name()) {
            case "config" -> node.config;
            case "isShutdown" -> !node.wanted;
            case "brokerState" -> node.wanted ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
            case "clusterId" -> nodes.running().get(0).metadata().clusterId();
            case "boundPort" -> {
                nodes.running();
                yield port(node, call.argument(0));
            }
            case "socketServer", "dataPlaneRequestProcessor", "groupCoordinator", "replicaManager", "logManager", "metadataCache" -> {
                nodes.running();
                yield part(call, inner -> question(node, inner));
            }
            case "isConsumerGroupProtocolEnabled" -> true;
            case "authorizerPlugin" -> authorizer();
            case "groupMetadataTopicConfigs" -> {
                // The harness is about to create __consumer_offsets, which Cairn does when a group first needs it.
                nodes.await("there are coordinators", () -> Relay.<FindCoordinatorResponseData>ask(node.port,
                    new FindCoordinatorRequestData().setKey("any"), 3).errorCode() == 0);
                yield Map.of();
            }
            case "hasAliveBroker" -> node.metadata().brokers().find(call.<Integer>argument(0)) != null;
            case "getAliveBrokerNode" -> address(node, call.argument(0), call.argument(1));
            case "getPartitionReplicaEndpoints" -> node.metadata().brokers().stream().collect(Collectors.toMap(b -> b.nodeId(), b -> Node.noNode()));
            case "contains" -> topic(node, call.argument(0)).isPresent();
            case "numPartitions" -> topic(node, call.argument(0)).map(topic -> topic.partitions().size());
            case "getLeaderAndIsr" -> partition(node, call.argument(0), call.argument(1)).map(found ->
                new LeaderAndIsr(found.leaderId(), found.leaderEpoch(), found.isrNodes(), LeaderRecoveryState.RECOVERED, 0));
            case "getPartitionLeaderEndpoint" ->
                address(node, partition(node, call.argument(0), call.argument(1)).map(found -> found.leaderId()).orElse(-1),
                    call.argument(2));
            case "onlinePartition" -> Option.apply(replica(node, call.argument(0), Partition.class, found -> inner -> switch (inner.name()) {
                    case "isLeader" -> found.leaderId() == node.config.nodeId();
                    case "leaderLogIfLocal" -> Option.when(found.leaderId() == node.config.nodeId(), () -> null);
                    case "leaderReplicaIdOpt" -> Option.apply(found.leaderId());
                    case "getLeaderEpoch" -> found.leaderEpoch();
                    default -> internal(inner);
                }).orElse(null));
            case "getLog", "localLog", "localLogOrException" -> {
                var log = replica(node, call.argument(0), UnifiedLog.class, found -> inner -> log(node, call.argument(0), inner));
                yield call.result() == Optional.class ? log : call.result() == Option.class ? Option.apply(log.orElse(null)) : log.orElseThrow();
            }
            case "topicConfig" -> ownConfigs(ConfigResource.Type.TOPIC, call.argument(0));
            case "groupConfig" ->
                Optional.of(ownConfigs(ConfigResource.Type.GROUP, call.argument(0))).filter(set -> !set.isEmpty()).map(GroupConfig::new);
            case "liveLogDirs" -> List.of();
            case "metrics" -> quotas != null ? quotas.metrics
                : Suite.test().matches(".*EndToEnd.*\\.test(?!Authentications).*") ? loginMetrics(node) : internal(call);
            default -> internal(call);
        };
    }

    /** Tests expect these to be 0. The node logs the first of all equal refusals, and any failed login counts. */
    private static Metrics loginMetrics(Nodes.Node node) {
        Metrics metrics = new Metrics();
        Map.of("expired-connections-killed-count", EXPIRED, "failed-reauthentication-total", "authentication failed")
            .forEach((name, text) -> metrics.addMetric(metrics.metricName(name, "log"), (config, now) -> node.logged(text)));
        return metrics;
    }

    private Properties ownConfigs(ConfigResource.Type type, String name) throws Exception {
        ConfigResource resource = new ConfigResource(type, name);
        Properties own = new Properties();
        admin().describeConfigs(List.of(resource)).all().get().get(resource).entries().stream()
            .filter(entry -> entry.source().name().equals("DYNAMIC_" + type + "_CONFIG"))
            .forEach(entry -> own.put(entry.name(), entry.value()));
        return own;
    }

    /** What clients can learn about a log. The offsets are those of the leader. */
    private Object log(Nodes.Node node, TopicPartition of, Call call) throws Exception {
        if (call.name().equals("dir")) {
            var replica = new TopicPartitionReplica(of.topic(), of.partition(), node.config.nodeId());
            return new File(admin().describeReplicaLogDirs(List.of(replica)).all().get().get(replica).getCurrentReplicaLogDir(), "log");
        }
        OffsetSpec offset = switch (call.name()) {
            case "logStartOffset" -> OffsetSpec.earliest();
            case "highWatermark", "logEndOffset" -> OffsetSpec.latest();
            default -> (OffsetSpec) internal(call);
        };
        return admin().listOffsets(Map.of(of, offset)).partitionResult(of).get().offset();
    }

    private static int port(Nodes.Node node, ListenerName listener) {
        return node.ports.get(listener.value().toLowerCase())[0];
    }

    private Optional<Node> address(Nodes.Node asked, int id, ListenerName listener) throws Exception {
        boolean known = asked.metadata().brokers().find(id) != null;
        return nodes.running().stream().filter(node -> known && node.config.nodeId() == id).findAny()
            .map(node -> new Node(id, "localhost", port(node, listener)));
    }

    private static Optional<MetadataResponseTopic> topic(Nodes.Node node, String name) throws Exception {
        return Optional.ofNullable(node.metadata().topics().find(name));
    }

    private static Optional<MetadataResponsePartition> partition(Nodes.Node node, String name, int index) throws Exception {
        return topic(node, name).flatMap(topic -> topic.partitions().stream().filter(p -> p.partitionIndex() == index).findAny());
    }

    /** A stand-in for the node's replica of the partition, if it has one. */
    private static Optional<Object> replica(Nodes.Node node, TopicPartition of, Class<?> type,
        Function<MetadataResponsePartition, Answer> answer) throws Exception {
        var found = node.wanted ? partition(node, of.topic(), of.partition()).orElse(null) : null;
        boolean present = found != null && found.replicaNodes().contains(node.config.nodeId());
        return Optional.ofNullable(present ? StandIns.of(type, answer.apply(found)) : null);
    }

    /** Tests read and change ACLs through the authorizer. */
    private Option<?> authorizer() throws Exception {
        return Option.apply(Plugin.wrapInstance(StandIns.of(Authorizer.class, call -> switch (call.name()) {
            case "acls" -> admin().describeAcls(call.argument(0)).values().get();
            case "createAcls" -> admin().createAcls(call.argument(1)).values().values().stream()
                .map(created -> created.toCompletionStage().thenApply(none -> AclCreateResult.SUCCESS)).toList();
            case "deleteAcls" -> admin().deleteAcls(call.argument(1)).values().values().stream()
                .map(deleted -> deleted.toCompletionStage().thenApply(none -> new AclDeleteResult(List.of()))).toList();
            default -> internal(call);
        }), null, "authorizer.class.name"));
    }

    private Admin admin() throws Exception {
        if (admin == null) {
            admin = Admin.create(Map.of("bootstrap.servers", "localhost:" + nodes.running().get(0).port));
        }
        return admin;
    }

    void close() throws Exception {
        if (admin != null) {
            admin.close(Duration.ZERO);
        }
        nodes.close();
    }
}
