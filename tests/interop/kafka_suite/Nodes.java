import java.io.*;
import java.net.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.stream.*;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.Endpoint;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.*;
import org.apache.kafka.common.utils.Utils;
import org.junit.jupiter.api.Assertions;
import scala.jdk.javaapi.CollectionConverters;

/**
 * The cairnd processes of one test. Kafka's harnesses start their brokers one by one, whereas a cluster's first nodes must
 * know each other. So the processes start when the test first uses a broker, and brokers that come later join them.
 */
final class Nodes {
    static final String PASSWORD = "a-password-for-tests";
    static final String BUILDER = "principal.builder.class";
    static final String REAUTH = "connections.max.reauth.ms";
    private static final String BUILD = System.getProperty("cairn.build");
    private static final Map<String, String> RENAMED = Map.of("num.partitions", "topic.default.partitions",
        "default.replication.factor", "topic.default.replication", "broker.rack", "node.rack",
        "log.retention.check.interval.ms", "retention.check.interval.ms", "connections.max.idle.ms",
        "connection.idle.timeout.ms", "group.share.max.size", "group.max.size", "group.consumer.max.size", "group.max.size",
        "sasl.oauthbearer.expected.audience", "oauth.audience", "sasl.oauthbearer.expected.issuer", "oauth.issuer");
    private static final int PRESUMED_ALIVE_MS = 4000; // a node reports no peer as down in its first 3 s
    private static String nodeKeys;
    private static String clusterKeys;
    private static int portsUsed;

    private final Map<Integer, Node> nodes = new TreeMap<>();
    private final Path directory = Files.createTempDirectory("nodes");
    private final Set<KafkaPrincipal> users = new HashSet<>(Set.of(KafkaPrincipal.ANONYMOUS));
    private String seeds;
    private long launchedNs;

    final class Node {
        KafkaConfig config;
        boolean wanted;
        Tls tls;
        int port; // of the adapter's own listener, which checks no ACLs
        final Map<String, int[]> ports = new TreeMap<>(); // of each listener: the relay's and the node's
        private final int peerPort = freePort();
        private final int clientPort = freePort();
        private Process process;
        private final List<Relay> relays = new ArrayList<>();

        private Path file(String suffix) {
            return directory.resolve("node" + (config.nodeId() + 1) + suffix);
        }

        private void launch() throws Exception {
            Map<String, String> flags = new HashMap<>(Map.of("topic.default.partitions", "1", "topic.default.replication", "1",
                "log.file.bytes", "8M", "log.max.bytes", "1G", "log.reserve.bytes", "16M", "listener.probes", "false",
                "stop.timeout.ms", "500"));
            config.originals().forEach((name, value) -> {
                String key = name.replaceFirst("^listener\\.name\\.\\w+\\.oauthbearer\\.", "");
                if (nodeKeys.matches("(?s).*\n#?\\Q" + RENAMED.getOrDefault(key, key) + " = \\E.*")) {
                    flags.put(RENAMED.getOrDefault(key, key), value.toString());
                }
            });
            flags.replace("group.min.session.timeout.ms", "0", "1");
            flags.putAll(Map.of("node.id", "" + (config.nodeId() + 1), "data.dir", file("").toString(), "cluster.seeds", seeds,
                "peer.listen", "127.0.0.1:" + peerPort, "listeners", "native@127.0.0.1:" + clientPort,
                "kafka.listeners", listeners("127.0.0.1", 1), "advertised.listeners", listeners("localhost", 0),
                "log.dirs", config.logDirs().stream().map(dir -> new File(dir).getAbsolutePath()).collect(Collectors.joining(","))));
            if (ports.keySet().stream().anyMatch(listener -> protocol(listener).name.endsWith("SSL"))) {
                tls = new Tls(config, file(".tls"));
                flags.put("tls.dir", file(".tls").toString());
            }
            if (!Files.exists(file(""))) {
                for (String formatted : config.logDirs()) {
                    Utils.delete(new File(formatted));
                    Files.createDirectories(Path.of(formatted));
                }
            }
            List<String> command = new ArrayList<>(List.of(BUILD + "/node/cairnd", "--config", "/dev/null"));
            flags.forEach((key, value) -> command.add("--" + key + "=" + value));
            process = new ProcessBuilder(command).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(file(".log").toFile())).start();
            launchedNs = System.nanoTime();
            for (var listener : ports.entrySet()) {
                relays.add(new Relay(listener.getValue()[0], listener.getValue()[1],
                    protocol(listener.getKey()).name.endsWith("SSL") ? tls : null, () -> signIn(user(listener.getKey()))));
            }
        }

        SecurityProtocol protocol(String listener) {
            return config.effectiveListenerSecurityProtocolMap().getOrDefault(ListenerName.normalised(listener), SecurityProtocol.PLAINTEXT);
        }

        private String listeners(String host, int which) {
            return ports.keySet().stream().map(name -> name + "@" + host + ":" + ports.get(name)[which]).collect(Collectors.joining(","));
        }

        private KafkaPrincipal user(String listener) throws Exception {
            Object plugin = config.originals().getOrDefault("listener.name." + listener + "." + BUILDER, config.originals().get(BUILDER));
            return plugin == null || listener.equals("adapter") || protocol(listener) != SecurityProtocol.PLAINTEXT ? KafkaPrincipal.ANONYMOUS
                : Utils.newInstance(plugin.toString(), KafkaPrincipalBuilder.class)
                    .build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), listener.toUpperCase()));
        }

        /** Returns the name to sign in with. */
        private String signIn(KafkaPrincipal user) throws IOException {
            synchronized (users) {
                if (users.add(user)) {
                    cairn("user", "create", user.getName());
                }
            }
            return user.equals(KafkaPrincipal.ANONYMOUS) ? null : user.getName();
        }

        private String cairn(String... words) throws IOException {
            String result = output(command(PASSWORD, words));
            System.err.print(result);
            return result;
        }

        /** Repeats the command until it succeeds. */
        void require(String password, String... words) throws Exception {
            await("cairn " + String.join(" ", words) + " succeeds", () -> {
                Process command = command(password, words);
                System.err.print(output(command));
                return command.waitFor() == 0;
            });
        }

        private Process command(String password, String... words) throws IOException {
            return run(words[0].equals("user") ? password : "", Stream.concat(
                Stream.of(BUILD + "/client/cairn", "--bootstrap=127.0.0.1:" + clientPort), Stream.of(words)).toArray(String[]::new));
        }

        double logged(String text) {
            return Assertions.assertDoesNotThrow(() -> Files.readAllLines(file(".log"))).stream().filter(line -> line.contains(text)).count();
        }

        /** With {@code orderly}, the node first hands over its leaderships. */
        void stop(boolean orderly) throws Exception {
            wanted = false;
            if (process != null) {
                // When Kafka's shutdown returns, the other brokers know of it.
                Thread.sleep(orderly ? presumedAliveMs() : 0);
                checkAlive();
                (orderly ? process : process.destroyForcibly()).destroy();
                process.waitFor();
                Utils.closeAll(relays.toArray(Relay[]::new));
                relays.clear();
                process = null;
            }
        }

        private void checkAlive() throws IOException {
            if (process != null && !process.isAlive()) {
                List<String> log = Files.readAllLines(file(".log"));
                Suite.crashed("cairnd exited with " + process.exitValue() + ": " + log.get(log.size() - 1));
            }
        }

        MetadataResponseData metadata() throws IOException {
            return Relay.ask(port, new MetadataRequestData().setTopics(null), 12);
        }
    }

    Nodes() throws Exception {
        if (nodeKeys == null) {
            nodeKeys = output(run("", BUILD + "/node/cairnd", "--config", "/dev/null", "--print-config"));
        }
    }

    private long presumedAliveMs() {
        return Math.max(0, (launchedNs - System.nanoTime()) / 1_000_000 + PRESUMED_ALIVE_MS);
    }

    /** The worker's ports are used in turn, so that the clients of an earlier test do not reach the nodes of this one. */
    private static int freePort() {
        String[] ports = System.getProperty("cairn.ports").split(",");
        for (int attempt = 0; attempt < ports.length; attempt++) {
            int port = Integer.parseInt(ports[portsUsed++ % ports.length]);
            try (ServerSocket trial = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
                return trial.getLocalPort();
            } catch (IOException taken) {
                continue;
            }
        }
        throw new IllegalStateException("no free port");
    }

    private static Process run(String input, String... command) throws IOException {
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        process.getOutputStream().write(input.getBytes());
        process.getOutputStream().close();
        return process;
    }

    private static String output(Process process) throws IOException {
        return new String(process.getInputStream().readAllBytes());
    }

    synchronized Node add(KafkaConfig config) {
        for (String key : List.of("authorizer.class.name", "metric.reporters")) {
            String plugin = String.valueOf(config.originals().getOrDefault(key, ""));
            // This subclass decides as Kafka's authorizer does. The few tests that use its hooks are listed.
            if (plugin.contains("Test") && !plugin.endsWith("TestableStandardAuthorizer")) {
                throw Suite.unavailable("the plugin " + plugin);
            }
        }
        Node node = nodes.computeIfAbsent(config.nodeId(), id -> new Node());
        node.config = with(config, Map.of("unstable.api.versions.enable", "false", "group.consumer.assignment.interval.ms", 0,
            "group.streams.assignment.interval.ms", 0));
        Stream.concat(Stream.of("adapter"), CollectionConverters.asJava(config.dataPlaneListeners()).stream().map(Endpoint::listener))
            .forEach(name -> node.ports.computeIfAbsent(name.toLowerCase(), absent -> new int[] {freePort(), freePort()}));
        node.port = node.ports.get("adapter")[0];
        return node;
    }

    synchronized void start(Node node) throws Exception {
        node.wanted = true;
        if (seeds != null && node.process == null) {
            node.launch();
            if (2 * running().size() > nodes.size()) {
                await("the node serves", () -> node.metadata().brokers().find(node.config.nodeId()) != null);
            }
        }
    }

    /** Forms the cluster if necessary. */
    synchronized List<Node> running() throws Exception {
        List<Node> wanted = nodes.values().stream().filter(node -> node.wanted).toList();
        if (seeds == null && !wanted.isEmpty()) {
            seeds = wanted.stream().map(node -> node.config.nodeId() + 1 + "@127.0.0.1:" + node.peerPort).collect(Collectors.joining(","));
            for (Node node : wanted) {
                node.launch();
            }
            for (Node node : wanted) {
                await("the cluster has formed", () -> node.metadata().brokers().size() == wanted.size()
                    && Relay.<ApiVersionsResponseData>ask(node.port, new ApiVersionsRequestData().setClientSoftwareName("a")
                        .setClientSoftwareVersion("1"), 3).finalizedFeatures().find("streams.version") != null);
            }
            configure(wanted);
        }
        return wanted;
    }

    /** Sets the broker configs that are configs of the whole cluster in Cairn. */
    private void configure(List<Node> first) throws Exception {
        Node any = first.get(0);
        if (clusterKeys == null) {
            clusterKeys = any.cairn("--json", "config", "describe");
        }
        Map<String, Object> settings = new TreeMap<>(Map.of("offsets.topic.num.partitions", 5));
        settings.putAll(any.config.originals());
        for (var setting : settings.entrySet()) {
            String key = setting.getKey();
            if (clusterKeys.contains('"' + key + '"') && !RENAMED.containsKey(key) && !key.startsWith("auto.create") && !key.equals(REAUTH)) {
                any.cairn("config", "alter", key + "=" + setting.getValue());
            }
        }
        if (settings.keySet().stream().anyMatch(key -> key.endsWith(BUILDER))) {
            any.cairn("user", "create", "admin", "--admin");
            any.cairn("config", "alter", "authentication=optional");
        }
        for (String listener : any.ports.keySet()) {
            if (any.protocol(listener) != SecurityProtocol.PLAINTEXT) {
                Logins.configure(any, listener);
            } else if (!settings.getOrDefault("authorizer.class.name", "").equals("") && !listener.equals("adapter")
                && !List.of(settings.getOrDefault("super.users", "").toString().split(";")).contains(any.user(listener).toString())) {
                any.cairn("config", "alter", "listener." + listener + ".authorization=enforce");
            }
        }
        // These tests count the records of each response, so Cairn must deliver as many as Kafka does.
        for (String group : Suite.test().contains("ShareFetchAck") ? List.of("group", "group1", "group2", "group3") : List.<String>of()) {
            any.cairn("config", "alter", "group." + group + ".share.adaptive.delivery.enable=false");
        }
        // This test must stop a broker before its consumer has joined, so that stop must not wait.
        Thread.sleep(Suite.test().contains("testDescribeConsumerGroupWithoutLeaders") ? presumedAliveMs() : 0);
        for (Node node : first) {
            node.config = with(node.config, Map.of("offsets.topic.num.partitions", settings.get("offsets.topic.num.partitions"),
                "offsets.topic.replication.factor", "" + Math.min(3, first.size())));
        }
    }

    /** Tests read from a broker's config what to expect of it. */
    private static KafkaConfig with(KafkaConfig config, Map<String, Object> changes) {
        Map<String, Object> values = new HashMap<>(config.originals());
        values.putAll(changes);
        return new KafkaConfig(values, false);
    }

    void await(String what, Callable<Boolean> condition) throws Exception {
        for (long deadline = System.nanoTime() + 60_000_000_000L; System.nanoTime() < deadline; Thread.sleep(30)) {
            for (Node node : nodes.values()) {
                node.checkAlive();
            }
            try {
                if (condition.call()) {
                    return;
                }
            } catch (IOException notYet) {
                continue;
            }
        }
        throw new AssertionError("waited in vain until " + what);
    }

    void close() throws Exception {
        for (Node node : nodes.values()) {
            node.stop(false);
            if (Files.exists(node.file(".log"))) {
                System.err.println(Files.readString(node.file(".log")));
            }
        }
        Utils.delete(directory.toFile());
    }
}
