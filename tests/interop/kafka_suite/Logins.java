import java.net.InetAddress;
import java.security.cert.X509Certificate;
import java.util.*;
import javax.net.ssl.SSLSession;
import javax.security.auth.login.*;
import javax.security.sasl.SaslServer;
import org.apache.kafka.common.security.auth.*;
import org.apache.kafka.common.utils.Utils;

/** Gives a cluster the users, roles and configs that correspond to a broker's listener with TLS or SASL. */
final class Logins {
    private static final InetAddress CLIENT = InetAddress.getLoopbackAddress();

    private Logins() {
    }

    static void configure(Nodes.Node node, String listener) throws Exception {
        Map<String, Object> settings = node.config.originals();
        SecurityProtocol protocol = node.protocol(listener);
        boolean sasl = protocol.name.startsWith("SASL");
        Map<String, String> passwords = sasl ? passwords() : Map.of();
        for (var user : passwords.entrySet()) {
            node.require(user.getValue(), "user", "create", user.getKey());
        }
        for (String principal : settings.getOrDefault("super.users", "User:ANONYMOUS").toString().split(";")) {
            String name = principal.split(":")[1];
            if (passwords.containsKey(name)) {
                node.require("", "user", "alter", name, "--admin");
            } else if (!name.equals("ANONYMOUS")) {
                node.require("", "user", "create", name, "--admin", "--no-password");
            }
        }
        if (settings.get(Nodes.BUILDER) != null) {
            KafkaPrincipalBuilder plugin = Utils.newInstance(settings.get(Nodes.BUILDER).toString(), KafkaPrincipalBuilder.class);
            node.require("", sasl ? role(plugin, protocol, listener) : principalRules(plugin, node.tls.clients, listener));
        }
        // Tests that allow everyone where there is no ACL create none.
        boolean acls = !settings.getOrDefault("authorizer.class.name", "").equals("")
            && !settings.getOrDefault("allow.everyone.if.no.acl.found", "").equals("true");
        String prefix = "listener." + listener;
        node.require("", "config", "alter", prefix + ".tls=" + (protocol.name.endsWith("SSL") ? "required" : "off"),
            prefix + ".authentication=" + (sasl || !node.tls.clients.isEmpty() ? "required" : "off"),
            prefix + ".authorization=" + (acls ? "enforce" : "off"),
            "join.allowed.nodes=1,2,3,4,5,6,7,8,9", // some tests add brokers later
            Nodes.REAUTH + "=" + settings.getOrDefault(Nodes.REAUTH, 0));
    }

    /** The users of PLAIN, and the broker's own user of SCRAM. The tests create the others. */
    private static Map<String, String> passwords() {
        Map<String, String> passwords = new TreeMap<>();
        for (AppConfigurationEntry module : Configuration.getConfiguration().getAppConfigurationEntry("KafkaServer")) {
            module.getOptions().forEach((key, value) -> {
                if (key.startsWith("user_")) {
                    passwords.put(key.substring("user_".length()), (String) value);
                } else if (key.equals("username")) {
                    passwords.put((String) value, (String) module.getOptions().get("password"));
                }
            });
        }
        return passwords;
    }

    /** The command that puts the tests' client into the group that the plugin gives it. */
    private static String[] role(KafkaPrincipalBuilder plugin, SecurityProtocol protocol, String listener) throws Exception {
        SaslServer login = (SaslServer) StandIns.of(SaslServer.class, call -> "scram-user");
        KafkaPrincipal group = plugin.build(new SaslAuthenticationContext(login, protocol, CLIENT, listener));
        return new String[] {"role", "add", group.getName(), login.getAuthorizationID()};
    }

    /** The command that maps certificates as the plugin does. Where that keeps the subject, the node has to spell it. */
    private static String[] principalRules(KafkaPrincipalBuilder plugin, List<X509Certificate> clients, String listener) throws Exception {
        Set<String> rules = new LinkedHashSet<>();
        for (X509Certificate client : clients) {
            String subject = client.getSubjectX500Principal().getName();
            SSLSession session = (SSLSession) StandIns.of(SSLSession.class, call -> client.getSubjectX500Principal());
            String user = plugin.build(new SslAuthenticationContext(session, CLIENT, listener)).getName();
            rules.add(user.equals(subject) ? "" : subject + " => " + user + "; ");
        }
        return new String[] {"config", "alter", "tls.principal.rules=" + String.join("", rules) + "* => {DN}"};
    }
}
