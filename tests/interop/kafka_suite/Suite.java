import java.io.*;
import java.lang.reflect.*;
import java.util.*;
import java.util.jar.*;
import java.util.stream.Stream;
import kafka.server.QuorumTestHarness;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.junit.ClusterTestExtensions;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.extension.*;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.*;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.*;
import org.junit.platform.launcher.core.*;

/**
 * With jars as arguments, prints their tests that start a cluster. Without, reads lines "CLASS.METHOD [CASE...]", runs each
 * method without the cases named, and prints "CASE RESULT MESSAGE" for each of the others and then "done",
 * or "restart" if the test has left clients running.
 */
public final class Suite extends ClusterTestExtensions implements InvocationInterceptor, ExecutionCondition {
    private static final PrintStream OUT = System.out;
    private static List<String> omitted;
    static Brokers brokers;
    private static volatile String unavailable;
    private static volatile String crash;

    public static void main(String[] jars) throws Exception {
        System.setOut(System.err);
        for (String jar : jars) {
            list(jar);
        }
        if (jars.length == 0) {
            Launcher launcher = LauncherFactory.create();
            new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> run(launcher, line));
        }
        Runtime.getRuntime().halt(0);
    }

    private static List<Method> tests(Class<?> type) {
        return ReflectionSupport.findMethods(type, method -> AnnotationSupport.isAnnotated(method, Testable.class)
            && !AnnotationSupport.isAnnotated(method, org.junit.jupiter.api.Disabled.class)
            && (QuorumTestHarness.class.isAssignableFrom(type) || Arrays.toString(method.getAnnotations()).contains(".api.ClusterTe")),
            HierarchyTraversalMode.TOP_DOWN);
    }

    private static void list(String path) throws Exception {
        try (JarFile jar = new JarFile(path)) {
            for (JarEntry entry : jar.stream().filter(file -> file.getName().matches("[^$]*Test\\.class")).toList()) {
                String name = entry.getName().replace(".class", "").replace('/', '.');
                Class<?> type = Class.forName(name, false, Suite.class.getClassLoader());
                boolean hasCluster = QuorumTestHarness.class.isAssignableFrom(type)
                    || new String(jar.getInputStream(entry).readAllBytes()).contains("/api/ClusterTe");
                if (hasCluster && !Modifier.isAbstract(type.getModifiers())) {
                    tests(type).forEach(method -> OUT.println(name + "." + method.getName()));
                }
            }
        }
    }

    private static void run(Launcher launcher, String line) {
        omitted = List.of(line.split(" "));
        String name = omitted.get(0);
        Class<?> type = ReflectionSupport.tryToLoadClass(name.substring(0, name.lastIndexOf('.'))).toOptional().orElseThrow();
        var selectors = tests(type).stream().filter(method -> name.endsWith("." + method.getName()))
            .map(method -> DiscoverySelectors.selectMethod(type, method)).toList();
        launcher.execute(LauncherDiscoveryRequestBuilder.request().selectors(selectors).build(), new TestExecutionListener() {
            @Override
            public void executionSkipped(TestIdentifier test, String reason) {
                OUT.println(number(test.getUniqueId()) + " omitted -");
            }

            @Override
            public void executionFinished(TestIdentifier test, TestExecutionResult result) {
                if (test.isTest() || result.getThrowable().isPresent()) {
                    result.getThrowable().ifPresent(Throwable::printStackTrace);
                    String verdict = result.getThrowable().map(error -> "failed " + describe(error)).orElse("passed -");
                    if (crash != null || unavailable != null && result.getThrowable().isPresent()) {
                        verdict = "failed " + (crash != null ? crash : "needs " + unavailable);
                    }
                    OUT.println(number(test.getUniqueId()) + " " + verdict.replaceAll("\\s+", " "));
                    crash = null;
                    unavailable = null;
                }
            }
        });
        boolean leaked = Thread.getAllStackTraces().keySet().stream().anyMatch(thread -> thread.getName().matches(".*(kafka-|consumer_|StreamThread).*"));
        OUT.println(leaked ? "restart" : "done");
    }

    private static String describe(Throwable error) {
        return error + Arrays.stream(error.getStackTrace()).filter(frame -> frame.getClassName().endsWith("Test"))
            .limit(2).map(frame -> " at " + frame.getFileName() + ":" + frame.getLineNumber()).reduce("", String::concat);
    }

    private static String number(String uniqueId) {
        return uniqueId.contains("invocation:#") ? uniqueId.replaceAll(".*#|\\]", "") : "1";
    }

    static String test() {
        return omitted.get(0);
    }

    /** Whether a helper in StandIns.STEPS with these arguments meets a deliberate difference. README.md lists them. */
    public static boolean leavesOut(Object[] arguments) {
        if (!(arguments[0] instanceof AbstractRequest request)) {
            return Quotas.areTested() && (Double) arguments[2] >= Long.MAX_VALUE; // no limit on CPU time
        }
        String step = test().replaceAll(".*\\.", "") + " " + request.apiKey() + " " + arguments[2];
        return step.matches("testAuthorizationWithTopic(Not)?Existing (\\w+_SHARE_GROUP_STATE|\\w+_TOPOLOGY_DESCRIPTION).*")
            || step.equals("testAuthorizationWithTopicNotExisting DELETE_TOPICS true") && brokers.deletions++ == 0;
    }

    /** An error, because the tests' loops catch exceptions and try again. */
    static Error unavailable(String what) {
        unavailable = unavailable == null ? what : unavailable;
        return new Error("Cairn has no " + what);
    }

    static void crashed(String how) {
        crash = how;
        throw new Error(how);
    }

    /** Kafka runs most cases twice, with separate controllers and with combined ones. For Cairn, both are the same. */
    @Override
    public Stream<TestTemplateInvocationContext> provideTestTemplateInvocationContexts(ExtensionContext context) {
        return super.provideTestTemplateInvocationContexts(context).filter(invocation ->
            !(Boolean) field(invocation, "isCombined") || ((ClusterConfig) field(invocation, "clusterConfig")).clusterTypes().size() == 1);
    }

    private static Object field(Object owner, String name) {
        var field = ReflectionSupport.findFields(owner.getClass(), f -> f.getName().equals(name), HierarchyTraversalMode.TOP_DOWN).get(0);
        return ReflectionSupport.tryToReadFieldValue(field, owner).toOptional().orElseThrow();
    }

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        boolean omit = context.getUniqueId().contains("invocation:#") && omitted.contains(number(context.getUniqueId()));
        return omit ? ConditionEvaluationResult.disabled("listed") : ConditionEvaluationResult.enabled("");
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        Keys.beginTest();
        brokers = Assertions.assertDoesNotThrow(Brokers::new);
    }

    @Override
    public void interceptTestMethod(Invocation<Void> test, ReflectiveInvocationContext<Method> method, ExtensionContext context)
        throws Throwable {
        try {
            test.proceed();
        } finally {
            brokers.ending = true;
        }
    }

    @Override
    public void interceptTestTemplateMethod(Invocation<Void> test, ReflectiveInvocationContext<Method> method,
        ExtensionContext context) throws Throwable {
        interceptTestMethod(test, method, context);
    }

    @Override
    public void afterEach(ExtensionContext context) {
        Assertions.assertDoesNotThrow(brokers::close);
    }
}
