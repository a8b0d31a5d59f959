import java.lang.reflect.Proxy;
import java.nio.file.*;
import java.util.*;
import org.objectweb.asm.*;
import org.objectweb.asm.commons.*;
import org.objectweb.asm.tree.*;

/**
 * Generates empty versions of the classes of Kafka's servers, which come first on the class path. They pass each call
 * to an {@link Answer}. A mocking library would do the same, but costs every JVM several seconds.
 */
public class StandIns {
    private static final List<String> CLASSES = List.of("kafka/server/BrokerServer", "kafka/server/ControllerServer",
        "kafka/server/SharedServer", "kafka/server/KafkaApis", "kafka/server/ReplicaManager", "kafka/network/SocketServer",
        "kafka/raft/KafkaRaftManager", "kafka/cluster/Partition", "org/apache/kafka/metadata/KRaftMetadataCache",
        "org/apache/kafka/image/loader/MetadataLoader", "org/apache/kafka/storage/internals/log/LogManager",
        "org/apache/kafka/storage/internals/log/UnifiedLog", "org/apache/kafka/common/test/SslManager",
        "org/apache/kafka/security/minikdc/MiniKdc");
    /** Helpers of tests that return at once if {@link Suite#leavesOut} says so. */
    private static final Map<String, String> STEPS = Map.of("kafka/api/QuotaTestClients", "waitForQuotaUpdate",
        "kafka/api/AuthorizerIntegrationTest", "sendRequestAndVerifyResponseError");
    private static final Type SELF = Type.getType(StandIns.class);
    private static final Type OBJECT = Type.getType(Object.class);

    record Call(String owner, String name, Class<?> result, Object[] arguments) {
        @SuppressWarnings("unchecked")
        <T> T argument(int index) {
            return (T) arguments[index];
        }
    }

    interface Answer {
        Object to(Call call) throws Exception;
    }

    public static void main(String[] directory) throws Exception {
        for (String name : CLASSES) {
            ClassNode original = new ClassNode();
            new ClassReader(name).accept(original, ClassReader.SKIP_CODE);
            ClassWriter writer = new ClassWriter(ClassWriter.COMPUTE_MAXS);
            writer.visit(Opcodes.V17, Opcodes.ACC_PUBLIC, name, null, OBJECT.getInternalName(), original.interfaces.toArray(String[]::new));
            writer.visitField(Opcodes.ACC_PUBLIC, "answer", OBJECT.getDescriptor(), null, null);
            original.methods.stream().filter(method -> (method.access & Opcodes.ACC_STATIC) == 0)
                .forEach(method -> generate(writer, Type.getObjectType(name), new Method(method.name, method.desc)));
            original.methods.stream().filter(method -> name.endsWith("MiniKdc") && method.name.equals("createConfig")).forEach(method -> {
                var code = new GeneratorAdapter(method.access, new Method(method.name, method.desc), null, null, writer);
                code.push((String) null);
                code.returnValue();
                code.endMethod();
            });
            if (original.methods.stream().noneMatch(method -> method.name.equals("<init>") && method.desc.equals("()V"))) {
                generate(writer, Type.getObjectType(name), Method.getMethod("void <init>()"));
            }
            save(directory[0], name, writer);
        }
        for (String name : STEPS.keySet()) {
            ClassNode test = new ClassNode();
            new ClassReader(name).accept(test, ClassReader.SKIP_FRAMES); // run.py turns verification off
            test.methods.stream().filter(method -> method.name.equals(STEPS.get(name))).forEach(StandIns::makeOptional);
            ClassWriter writer = new ClassWriter(ClassWriter.COMPUTE_MAXS);
            test.accept(writer);
            save(directory[0], name, writer);
        }
    }

    private static void save(String directory, String name, ClassWriter writer) throws Exception {
        Path file = Path.of(directory, name + ".class");
        Files.createDirectories(file.getParent());
        Files.write(file, writer.toByteArray());
    }

    private static void makeOptional(MethodNode method) {
        MethodNode prefix = new MethodNode();
        GeneratorAdapter code = new GeneratorAdapter(prefix, method.access, method.name, method.desc);
        Label body = code.newLabel();
        code.loadArgArray();
        code.invokeStatic(Type.getObjectType("Suite"), Method.getMethod("boolean leavesOut(Object[])"));
        code.ifZCmp(GeneratorAdapter.EQ, body);
        code.push((String) null); // a void method ignores it
        code.returnValue();
        code.mark(body);
        method.instructions.insert(prefix.instructions);
    }

    private static void generate(ClassWriter writer, Type owner, Method method) {
        GeneratorAdapter code = new GeneratorAdapter(Opcodes.ACC_PUBLIC, method, null, null, writer);
        code.loadThis();
        if (method.getName().equals("<init>")) {
            code.invokeConstructor(OBJECT, Method.getMethod("void <init>()"));
            code.loadThis();
        }
        code.push(method.getName());
        code.push(method.getReturnType().getSort() == Type.OBJECT ? method.getReturnType() : OBJECT);
        code.loadArgArray();
        code.invokeStatic(SELF, Method.getMethod("Object call(Object, String, Class, Object[])"));
        code.unbox(method.getReturnType());
        code.returnValue();
        code.endMethod();
    }

    public static Object call(Object self, String name, Class<?> result, Object[] arguments) throws Exception {
        Call call = new Call(self.getClass().getSimpleName(), name, result, arguments);
        var answer = self.getClass().getField("answer");
        if (name.equals("<init>")) {
            answer.set(self, Suite.brokers.construct(call));
            return null;
        }
        return name.equals("toString") ? call.owner : ((Answer) answer.get(self)).to(call);
    }

    /** An instance of an interface, or of one of the classes above. */
    static Object of(Class<?> type, Answer answer) throws Exception {
        if (type.isInterface()) {
            return Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (self, method, arguments) ->
                answer.to(new Call(type.getSimpleName(), method.getName(), method.getReturnType(), arguments)));
        }
        Object instance = type.getConstructor().newInstance();
        type.getField("answer").set(instance, answer);
        return instance;
    }
}
