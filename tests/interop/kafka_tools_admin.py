"""Cases of kafka_tools.py: the tools for topics, replicas, configs, access and the cluster."""

import json

from cairntest import check, wait_until

UNSUPPORTED = "UnsupportedVersionException"


def json_in(output):
    return [json.loads(line) for line in output.splitlines() if line.startswith("{")]


def topics(t):
    t.run("topics @ --create --topic a --partitions 2 --replication-factor 3 --config retention.ms=9000000", "Created")
    t.run("topics @ --create --topic a", "exists", status=1)
    t.run("topics @ --create --topic a --if-not-exists")
    t.run("topics @ --create --topic b --replica-assignment 1:2:3,3:1:2", "Created")
    t.run("topics @ --list", "a b", wait=True)
    t.run("topics @ --list --exclude-internal --topic [ab]", "a b", lacks="__")
    text = t.run("topics @ --describe --topic b", "Replicas: 3,1,2 Isr: 3,1,2", wait=True)
    t.run("topics @ --describe --topic-id=" + text.split("TopicId:")[1].split()[0], "Topic: b")
    t.run("topics @ --describe --partition-size-limit-per-response 1", "Topic: a Partition: 1", "Topic: b Partition: 1")
    t.run("topics @ --describe --topics-with-overrides", "retention.ms=9000000")
    for mode in "unavailable", "under-replicated", "under-min-isr", "at-min-isr":
        t.run(f"topics @ --describe --topic [ab] --{mode}-partitions", lacks="Partition:", wait=True)
    t.run("topics @ --alter --topic a --partitions 3")
    t.run("topics @ --alter --topic b --partitions 3 --replica-assignment 1:2:3,3:1:2,2:3:1")
    t.run("topics @ --describe --topic b", "Replicas: 2,3,1", wait=True)
    t.run("topics @ --alter --topic b --partitions 1", "Error", status=1)
    for action in "--alter --partitions 4", "--describe", "--delete":
        t.run(f"topics @ {action} --topic absent --if-exists")
    t.run("topics @ --delete --topic [ab]")
    t.run("topics @ --list --topic [ab]", lacks="a", wait=True)


def reassignments(t):
    def plan(replicas, **more):
        partitions = [{"topic": "moved", "partition": i, "replicas": replicas, **more} for i in range(4)]
        return t.file("plan.json", {"version": 1, "partitions": partitions})

    def tool(options, *says, **checks):
        return t.run("reassign-partitions @ --reassignment-json-file plan.json " + options, *says, **checks)

    def finish():
        t.run("reassign-partitions @ --list", "No partition reassignments found", wait=True)
        tool("--verify", "moved-3 is completed", lacks="still", wait=True)

    def directories():
        [report] = json_in(t.run("log-dirs @ --describe --topic-list moved", "logDir"))
        dirs = [d for broker in report["brokers"] for d in broker["logDirs"]]
        return {(d["logDir"], p["partition"]) for d in dirs for p in d["partitions"]}

    t.run("topics @ --create --topic moved --replica-assignment 1:2,1:2,1:2,1:2", "Created")
    t.cairn.run("bench produce --topic moved --records 4000")
    before = wait_until("all replicas are reported", lambda: len(found := directories()) == 8 and found, 120, 0.5)
    check(len({directory for directory, _ in before}) == 4, f"the replicas use both disks of both nodes: {before}")
    t.run("log-dirs @ --describe --broker-list 3", '"broker":3', lacks='"broker":1')
    t.file("topics.json", {"version": 1, "topics": [{"topic": "moved"}]})
    generate = "reassign-partitions @ --generate --topics-to-move-json-file topics.json --broker-list 1,2,3"
    t.run(generate + " --disable-rack-aware", "Proposed")
    current, proposed = json_in(t.run(generate, "Proposed"))
    for generated in proposed, current:
        t.file("plan.json", generated)
        tool("--execute", "Successfully started")
        finish()

    plan([3, 2])
    [rollback] = json_in(tool("--execute --disallow-replication-factor-change", "Successfully started"))
    finish()
    t.run("topics @ --create --topic uneven --replica-assignment 1:2", "Created")  # changes which disk is the emptiest
    t.file("plan.json", rollback)
    tool("--execute --replica-alter-log-dirs-throttle 1000000 --timeout 60000", "Successfully started moving log dir")
    finish()
    wait_until("the rollback restores every replica's directory", lambda: directories() == before, 120, 0.5)

    plan([1, 2, 3])
    tool("--execute --disallow-replication-factor-change", "Error reassigning", status=1)
    plan([1, 2], log_dirs=["/absent", "any"])
    tool("--execute", "LogDirNotFoundException", status=1)
    plan([1, 2], log_dirs=[min(before)[0], "any"])
    tool("--execute", "PolicyViolationException", status=1)

    t.cairn.run("config set copy.unthrottled.bytes=1024")
    plan([1, 3])
    tool("--execute --throttle 1000", "Successfully started", wait=True)
    t.run("reassign-partitions @ --list", "moved-0: replicas:", "adding: 3", "removing: 2")
    tool("--verify", "still in progress")
    tool("--execute", "existing partition assignment", status=1)
    tool("--execute --additional --throttle 2000", "Successfully started")
    tool("--cancel --preserve-throttles", "Successfully cancelled")
    t.run("configs @ --describe --broker 1", "leader.replication.throttled.rate=2000")
    tool("--cancel", "Clearing broker-level throttles")
    t.run("configs @ --describe --broker 1", lacks="throttled.rate", wait=True)
    t.run("reassign-partitions @ --list", "No partition reassignments found", wait=True)


def log_dirs(t):
    def directories():
        [report] = json_in(t.run("log-dirs @ --describe --topic-list swapped", "logDir"))
        dirs = [(broker["broker"], d) for broker in report["brokers"] for d in broker["logDirs"]]
        return sorted((p["isFuture"], broker, d["logDir"]) for broker, d in dirs for p in d["partitions"])

    def tool(options, *says, **checks):
        return t.run("reassign-partitions @ --reassignment-json-file plan.json " + options, *says, **checks)

    t.run("topics @ --create --topic swapped --replica-assignment 1:2:3", "Created")
    t.cairn.run("produce --topic swapped", stdin="a\nb\n")
    before = wait_until("all replicas are reported", lambda: len(found := directories()) == 3 and found, 120, 0.5)
    goal = [directory[:-1] + ("2" if directory.endswith("1") else "1") for _, _, directory in before]
    partition = {"topic": "swapped", "partition": 0, "replicas": [1, 2, 3], "log_dirs": goal}
    t.file("plan.json", {"version": 1, "partitions": [partition]})

    t.cairn.run("rebalance pause")
    tool("--execute", "Successfully started moving log directory")
    check(directories() == before + [(True, i + 1, goal[i]) for i in range(3)], "each replica has a future directory")
    tool("--verify", "replica swapped-0-3 is still in progress")
    tool("--cancel", f"Successfully started moving log directory to {before[0][2]}")
    t.run("reassign-partitions @ --list", "No partition reassignments found", wait=True)
    check(directories() == before, "the cancellation leaves the replicas where they are")

    t.cairn.run("rebalance resume")
    tool("--execute --replica-alter-log-dirs-throttle 1000000", "Successfully started moving log directory")
    tool("--verify", *(f"replica swapped-0-{i} completed successfully" for i in (1, 2, 3)), lacks="still", wait=True)
    check(directories() == [(False, i + 1, goal[i]) for i in range(3)], "all three replicas have changed their disk")
    check(t.cairn.run("consume --topic swapped").split() == ["a", "b"], "the records are there")


def elections(t):
    t.run("topics @ --create --topic led --replica-assignment 2:1:3", "Created")
    t.run("topics @ --describe --topic led", "Leader: 2", wait=True)
    t.file("partitions.json", {"partitions": [{"topic": "led", "partition": 0}]})
    for kind in "preferred", "unclean":
        for which in "--topic led --partition 0", "--path-to-json-file partitions.json":
            t.run(f"leader-election @ --election-type {kind} {which}", "led-0", wait=True)
        t.run(f"leader-election @ --election-type {kind} --all-topic-partitions", wait=True)
    t.run("leader-election @ --election-type preferred --topic absent --partition 0", "UnknownTopic", status=1)


def configs(t):
    t.run("topics @ --create --topic set --partitions 1", "Created")
    for entity, key, value in (
        ("--topic set", "retention.ms", "8000000"),
        ("--broker 2", "follower.replication.throttled.rate", "7000000"),
        ("--broker-defaults", "log.retention.ms", "900000000"),
        ("--group g", "consumer.session.timeout.ms", "50000"),
        ("--user u", "producer_byte_rate", "1024"),
        ("--user-defaults", "consumer_byte_rate", "9000000"),
        ("--client c", "consumer_byte_rate", "2048"),
        ("--client-defaults", "controller_mutation_rate", "1000"),
        ("--user u --client c", "producer_byte_rate", "4096"),
        ("--entity-type users --entity-name u --entity-type clients --entity-default", "producer_byte_rate", "512"),
        ("--ip 127.0.0.2", "connection_creation_rate", "10"),
        ("--ip-defaults", "connection_creation_rate", "1000"),
    ):
        t.run(f"configs @ --alter {entity} --add-config {key}={value}", "Completed")
        t.run(f"configs @ --describe {entity}", f"{key}={value}", wait=True)
        t.run(f"configs @ --describe {entity} --all", f"{key}={value}")
        t.run(f"configs @ --alter {entity} --delete-config {key}", "Completed")
        t.run(f"configs @ --describe {entity}", lacks=f"{key}={value}", wait=True)
    t.run(
        "configs @ --alter --topic set --add-config-file " + t.file("set", "cleanup.policy=compact,delete"), "Completed"
    )
    t.run("configs @ --describe --entity-type topics", "cleanup.policy=compact,delete")
    for kind in "brokers", "groups", "users", "clients", "ips", "client-metrics":
        t.run(f"configs @ --describe --entity-type {kind}")
    t.run("configs @ --alter --user s --add-config SCRAM-SHA-512=[password=a-long-password]", "Completed")
    t.run("configs @ --describe --user s", "SCRAM-SHA-512=iterations=4096", wait=True)
    t.run("configs @ --alter --user s --delete-config SCRAM-SHA-512", "Completed")
    t.run("consumer-groups @ --timeout 60000 --describe --group absent", "GroupIdNotFoundException", wait=True)
    node = t.cluster.nodes[3]
    own = f"listeners=kafka://{node.kafka_address} ", f"log.dirs={node.config['log.dirs']} ", "broker.rack=rack3 "
    t.run(
        "configs @ --describe --broker 3 --all", *own, "offsets.topic.replication.factor=3 ", "log.cleaner.threads=2 "
    )
    t.run("configs @ --alter --broker 3 --add-config log.cleaner.threads=4", "Cannot update these configs", status=1)
    t.run("configs @ --alter --entity-type broker-loggers --entity-name 1 --add-config root=DEBUG")
    t.run("configs @ --describe --broker-logger 1", "broker-logger 1", "root=DEBUG")
    t.run("configs @ --alter --broker-logger 1 --delete-config root", "--add-config root=INFO", status=1)
    t.run("configs @ --alter --broker-logger 1 --add-config root=INFO")
    t.run("client-metrics @ --list")
    t.run("client-metrics @ --describe")
    t.run("client-metrics @ --describe --name m", "doesn't exist")
    for action in "--alter --name m --interval 1000", "--alter --generate-name --metrics org.apache.":
        t.run("client-metrics @ " + action, "collects no metrics", status=1)
    t.run("client-metrics @ --delete --name m")


def access(t):
    for rule, listed in (
        ("--allow-principal User:p --producer --topic x --idempotent --transactional-id tx", "IDEMPOTENT_WRITE"),
        ("--allow-principal User:c --consumer --topic x --group g", "resourceType=GROUP, name=g"),
        ("--deny-principal User:d --deny-host 127.0.0.2 --operation All --cluster", "permissionType=DENY"),
        ("--allow-principal User:* --operation Read --topic x --resource-pattern-type prefixed", "PREFIXED"),
    ):
        t.run(f"acls @ --add {rule}", "Adding ACLs")
        t.run("acls @ --list", listed, wait=True)
        t.run(f"acls @ --remove --force {rule}")
        t.run("acls @ --list", lacks=listed, wait=True)
    t.run("acls @ --add --allow-principal User:m --operation Read --topic xy --resource-pattern-type prefixed")
    t.run("acls @ --list --topic xyz --resource-pattern-type match", "User:m", wait=True)
    t.run("acls @ --list --principal User:m", "name=xy")
    t.run("acls @ --remove --force --topic xy --resource-pattern-type any")
    t.run("acls @ --list", lacks="User:m", wait=True)
    for resource in "--delegation-token d --operation Describe", "--user-principal User:o --operation CreateTokens":
        t.run(f"acls @ --add --allow-principal User:t {resource}", "InvalidRequestException", status=1)
    tokens = "delegation-tokens @ --command-config " + t.file("empty", "")
    for action in (
        "--create --max-life-time-period -1",
        "--renew --hmac AAAA --renew-time-period -1",
        "--expire --hmac AAAA --expiry-time-period -1",
        "--describe",
    ):
        t.run(f"{tokens} {action}", "Delegation Token requests are not allowed", status=1)


def cluster(t):
    t.run("broker-api-versions @", *(f"(id: {i} rack: rack{i}" for i in (1, 2, 3)), "AlterReplicaLogDirs(34): 1 to 2")
    t.run("cluster cluster-id @", "Cluster ID: ")
    for fenced in "", "--include-fenced-brokers":
        t.run(f"cluster list-endpoints @ {fenced}", "rack1 unfenced broker", "rack3 unfenced broker")
    t.run("cluster api-versions @", "Produce(0)")
    t.run("cluster unregister @ --id 3", "does not support")
    t.run("cluster unregister-controller @ --id 3", "does not support")
    t.run("metadata-quorum @ describe --status", "LeaderId:", "CurrentVoters:", '"id": 3')
    for readable in "", "--human-readable":
        t.run(f"metadata-quorum @ describe --replication {readable}", "Leader", "Follower")
    remove = "metadata-quorum @ remove-controller --controller-id 3 --controller-directory-id AAAAAAAAAAAAAAAAAAAAAQ"
    t.run(remove + " --dry-run", "DRY RUN")
    t.run(remove, UNSUPPORTED, status=1)
    for node in "", "--node-id 2":
        t.run(f"features @ describe {node}", "Feature: metadata.version", "FinalizedVersionLevel: 4.0-IV3")
    t.run("features @ version-mapping --release-version 4.0", "metadata.version=25")
    t.run("features @ feature-dependencies --feature group.version=1", "group.version=1")
    for dry in "", "--dry-run":
        t.run(f"features @ upgrade --feature metadata.version=25 --feature group.version=1 {dry}", "upgraded to 25")
        for change in (
            "upgrade --release-version 4.4",
            "downgrade --release-version 3.9",
            "downgrade --feature share.version=1 --unsafe",
            "disable --feature group.version",
        ):
            t.run(f"features @ {change} {dry}", "the levels of features cannot be changed", status=1)


def lost_node(t):
    t.run("topics @ --create --topic spread --replica-assignment 3:1:2", "Created")
    t.run("topics @ --create --topic alone --replica-assignment 3", "Created")
    t.cluster.nodes[3].kill()
    t.run("topics @ --describe --under-replicated-partitions", "Topic: spread", "Isr: 1,2", wait=True)
    t.run("topics @ --describe --unavailable-partitions", "Topic: alone Partition: 0 Leader: none", wait=True)
    t.run("topics @ --describe --under-min-isr-partitions", "Topic: alone", lacks="Topic: spread", wait=True)
    t.run("cluster list-endpoints @ --include-fenced-brokers", "rack3 fenced", wait=True)
    elect = "leader-election @ --election-type preferred --topic spread --partition 0"
    t.run(elect, "PreferredLeaderNotAvailable", status=1, wait=True)
    t.run("log-dirs @ --describe", '"broker":2', lacks='"broker":3', wait=True)
    t.run("metadata-quorum @ describe --replication", "Leader", wait=True)
    t.cluster.nodes[3].start()
    t.run(elect, "spread-0", wait=True)
    t.run("topics @ --describe --topic spread", "Leader: 3", wait=True)


SCENARIOS = [topics, reassignments, log_dirs, elections, configs, access, cluster, lost_node]
