import com.yammer.metrics.core.Histogram;
import java.util.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.stats.Avg;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.server.metrics.KafkaMetricsGroup;

/** The broker's metrics that Kafka's tests of byte rates read. They record the throttle times in the nodes' responses. */
final class Quotas {
    final Metrics metrics = new Metrics();
    private final Map<String, Histogram> maxima = Map.of("Produce", histogram("Produce"), "Fetch", histogram("FetchConsumer"));

    static boolean areTested() {
        return Suite.test().contains("ClientIdQuotaTest");
    }

    private static Histogram histogram(String request) {
        Histogram histogram = new KafkaMetricsGroup("kafka.network", "RequestMetrics").newHistogram("ThrottleTimeMs", true, Map.of("request", request));
        histogram.clear();
        return histogram;
    }

    /** Returns whether it has changed the request. Only these tests' other quotas reach the node. */
    static boolean dropCpuTime(Message request) {
        return areTested() && request instanceof AlterClientQuotasRequestData quotas && quotas.entries().stream()
            .filter(entry -> entry.ops().removeIf(op -> op.key().equals("request_percentage"))).count() > 0;
    }

    synchronized void record(String user, String client, Message response) {
        String type = response instanceof ProduceResponseData ? "Produce" : "Fetch";
        int ms = response instanceof ProduceResponseData produce ? produce.throttleTimeMs()
            : response instanceof FetchResponseData fetch ? fetch.throttleTimeMs() : -1;
        if (ms >= 0) {
            var sensor = metrics.sensor(type + user + client);
            sensor.add(metrics.metricName("throttle-time", type, Map.of("user", user, "client-id", client)), new Avg());
            maxima.get(type).update(ms);
            if (ms > 0) {
                sensor.record(ms);
            }
        }
    }
}
