import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's command-line tools one after the other in one JVM, because starting a JVM costs more than most commands.
 * Reads {"tool", "args", "input"} from each line of standard input, and writes a line with {"status", "output"}.
 */
public class ToolRunner {
    /** Some tools catch it and print it, so only what they print before counts. */
    static class Exited extends Error {
    }

    static final ByteArrayOutputStream OUTPUT = new ByteArrayOutputStream();
    static volatile Integer status;
    static volatile String printedAtExit;

    static void finish(int code) {
        if (status == null) {
            status = code;
            printedAtExit = OUTPUT.toString(StandardCharsets.UTF_8);
        }
    }

    static void exit(int code, String message) {
        finish(code);
        throw new Exited();
    }

    static void run(String tool, String[] args, List<Runnable> hooks) throws ReflectiveOperationException {
        Method main = Class.forName("org.apache.kafka.tools." + tool).getMethod("main", String[].class);
        try {
            main.invoke(null, (Object) args);
        } catch (InvocationTargetException e) {
            e.getCause().printStackTrace();
            finish(1);
        }
        hooks.forEach(Runnable::run);
        finish(0);
    }

    public static void main(String[] unused) throws Exception {
        ObjectMapper json = new ObjectMapper();
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        PrintStream responses = System.out;
        List<Runnable> hooks = new CopyOnWriteArrayList<>();

        System.setOut(new PrintStream(OUTPUT, true, StandardCharsets.UTF_8));
        System.setErr(System.out);
        Exit.setExitProcedure(ToolRunner::exit);
        Exit.setHaltProcedure(ToolRunner::exit);
        Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
        for (String line = requests.readLine(); line != null; line = requests.readLine()) {
            JsonNode request = json.readTree(line);
            status = null;
            OUTPUT.reset();
            hooks.clear();
            System.setIn(new ByteArrayInputStream(request.get("input").asText().getBytes(StandardCharsets.UTF_8)));
            run(request.get("tool").asText(), json.treeToValue(request.get("args"), String[].class), hooks);
            responses.println(json.writeValueAsString(Map.of("status", status, "output", printedAtExit)));
            responses.flush();
        }
        Runtime.getRuntime().halt(0);
    }
}
