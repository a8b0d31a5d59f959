import java.io.*;
import java.lang.reflect.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.*;
import javax.net.ssl.SSLSocket;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.utils.internals.Sanitizer;

/**
 * Kafka's tests number their brokers from 0, and Cairn its nodes from 1. A relay in front of each listener adds 1 to the
 * broker ids in requests, and subtracts it in responses. It passes all other frames on as they are. Where a test's
 * plugin derives the user from the listener, the relay signs in as that user.
 */
final class Relay implements Closeable {
    private static final Set<String> IDS = Set.of("addingReplicas", "brokerId", "brokerIds", "controllerId", "isrNodes",
        "leaderId", "nodeId", "offlineReplicas", "preferredReadReplica", "removingReplicas", "replicaId", "replicaNodes",
        "replicas");

    private final ServerSocket server = new ServerSocket();

    /** Without {@code tls}, the listener is plaintext. */
    Relay(int port, int nodePort, Tls tls, Callable<String> user) throws IOException {
        server.setReuseAddress(true);
        server.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
        spawn(() -> {
            while (true) {
                Socket client = server.accept();
                spawn(() -> serve(tls == null ? client : tls.accept(client), nodePort, tls, user.call()));
            }
        });
    }

    @Override
    public void close() throws IOException {
        server.close();
    }

    /** Sends one request on a connection of its own, and returns the response. */
    static <T extends ApiMessage> T ask(int port, ApiMessage request, int version) throws IOException {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(30_000);
            return ask(socket, request, (short) version);
        }
    }

    @SuppressWarnings("unchecked")
    private static <T extends ApiMessage> T ask(Socket socket, ApiMessage request, short version) throws IOException {
        RequestHeader header = new RequestHeader(ApiKeys.forId(request.apiKey()), version, "adapter", 0);
        write(socket, RequestUtils.serialize(header.data(), header.headerVersion(), request, version));
        ByteBuffer frame = read(socket);
        ResponseHeader.parse(frame, header.toResponseHeader().headerVersion());
        ApiMessage response = header.apiKey().messageType.newResponse();
        response.read(new ByteBufferAccessor(frame), version);
        return (T) response;
    }

    private static void serve(Socket client, int nodePort, Tls tls, String user) throws Exception {
        Map<Integer, RequestHeader> requests = new ConcurrentHashMap<>();
        try (client; Socket node = client instanceof SSLSocket secure ? tls.connect(secure.getSession(), nodePort)
            : new Socket(InetAddress.getLoopbackAddress(), nodePort)) {
            if (user != null) {
                ask(node, new SaslHandshakeRequestData().setMechanism("PLAIN"), (short) 1);
                ask(node, new SaslAuthenticateRequestData().setAuthBytes(("\0" + user + "\0" + Nodes.PASSWORD).getBytes()), (short) 2);
            }
            spawn(() -> {
                try {
                    while (true) {
                        write(node, request(read(client), requests));
                    }
                } finally {
                    node.shutdownOutput();
                }
            });
            String subject = Quotas.areTested() && client instanceof SSLSocket secure ? secure.getSession().getPeerPrincipal().getName() : "";
            while (true) {
                write(client, response(read(node), requests, Sanitizer.sanitize(subject)));
            }
        }
    }

    private static ByteBuffer request(ByteBuffer frame, Map<Integer, RequestHeader> requests) throws Exception {
        try {
            ByteBuffer body = frame.duplicate();
            RequestHeader header = RequestHeader.parse(body);
            requests.put(header.correlationId(), header);
            return renumber(frame, body, header.apiKey().messageType.newRequest(), header.apiVersion(), 1);
        } catch (RuntimeException malformed) {
            return frame;
        }
    }

    private static ByteBuffer response(ByteBuffer frame, Map<Integer, RequestHeader> requests, String user) throws Exception {
        RequestHeader header = requests.remove(frame.getInt(0));
        if (header == null || header.apiKey() == ApiKeys.API_VERSIONS) {
            return frame;
        }
        ByteBuffer body = frame.duplicate();
        ResponseHeader.parse(body, header.toResponseHeader().headerVersion());
        Message message = header.apiKey().messageType.newResponse();
        ByteBuffer changed = renumber(frame, body, message, header.apiVersion(), -1);
        if (Quotas.areTested()) {
            Suite.brokers.quotas.record(user, header.clientId(), message);
        }
        return changed;
    }

    private static ByteBuffer renumber(ByteBuffer frame, ByteBuffer body, Message message, short version, int by)
        throws IllegalAccessException {
        int headerBytes = body.position();
        message.read(new ByteBufferAccessor(body), version);
        if (!shift(message, by) && !Quotas.dropCpuTime(message)) {
            return frame;
        }
        ByteBuffer changed = MessageUtil.toByteBufferAccessor(message, version).buffer();
        return ByteBuffer.allocate(headerBytes + changed.remaining()).put(frame.limit(headerBytes)).put(changed).flip();
    }

    private static int shifted(int id, int by) {
        return id >= 0 && id + by >= 0 ? id + by : id;
    }

    /** Returns whether there was a broker id in the message or collection. */
    private static boolean shift(Object part, int by) throws IllegalAccessException {
        boolean found = false;
        if (part instanceof Collection<?> items) {
            for (Object item : items) {
                found |= shift(item, by);
            }
        } else if (part instanceof Message) {
            boolean ofBroker = part.getClass().getName().contains("Config") && part.toString().matches("(?s).*resourceType=[48]\\b.*");
            for (Field field : part.getClass().getDeclaredFields()) {
                if (Modifier.isStatic(field.getModifiers())) {
                    continue;
                }
                field.setAccessible(true);
                String name = field.getName();
                Object value = field.get(part);
                Object next = value;
                if (IDS.contains(name) && value instanceof Integer id) {
                    next = shifted(id, by);
                } else if (IDS.contains(name) && value instanceof List<?> ids) {
                    next = ids.stream().map(id -> shifted((Integer) id, by)).toList();
                } else if (ofBroker && name.equals("resourceName") && value.toString().matches("\\d{1,9}")) {
                    next = String.valueOf(shifted(Integer.parseInt(value.toString()), by));
                } else {
                    found |= shift(value, by);
                }
                if (value != null && !value.equals(next)) {
                    field.set(part, next);
                    found = true;
                }
            }
        }
        return found;
    }

    private static ByteBuffer read(Socket socket) throws IOException {
        DataInputStream input = new DataInputStream(socket.getInputStream());
        byte[] frame = new byte[input.readInt()];
        input.readFully(frame);
        return ByteBuffer.wrap(frame);
    }

    private static void write(Socket socket, ByteBuffer frame) throws IOException {
        socket.setTcpNoDelay(true);
        socket.getOutputStream().write(ByteBuffer.allocate(4 + frame.remaining()).putInt(frame.remaining()).put(frame).array());
    }

    private interface Work {
        void run() throws Exception;
    }

    /** The thread ends with its socket. */
    private static void spawn(Work work) {
        new Thread(() -> {
            try {
                work.run();
            } catch (IOException closed) {
                return;
            } catch (Exception e) {
                e.printStackTrace();
            }
        }, "relay").start();
    }
}
