"""Cases of kafka_tools.py: the tools for records, groups and transactions."""

from cairntest import check, wait_until

TEN = "".join(f"r{i}\n" for i in range(10))
LIMIT = "--timeout-ms 120000"
SLOW = "--timeout 60000"


def fill(t, topic):
    t.run(f"topics @ --create --topic {topic} --partitions 1 --replication-factor 3", "Created")
    t.run(f"console-producer @ --topic {topic}", stdin=TEN)
    t.run(f"get-offsets @ --topic {topic}", f"{topic}:0:10", wait=True)


def start(t, line, says):
    process, output = t.start(line)
    wait_until(f"{line} prints {says!r}", lambda: says in output(), 240, 0.2)
    return process


def stop(process):
    process.terminate()
    process.wait()


def records(t):
    fill(t, "r")
    for i, codec in enumerate(("gzip", "snappy", "lz4", "zstd")):
        keyed = "--reader-property parse.key=true --reader-property parse.headers=true"
        t.run(f"console-producer @ --topic r --sync --compression-codec {codec} {keyed}", stdin=f"h:{i}\tk{i}\t{codec}")
    for acks in 0, 1:
        plain = "--command-property enable.idempotence=false"
        t.run(f"console-producer @ --topic r --request-required-acks {acks} {plain}", stdin=f"acks{acks}")
    t.run("get-offsets @ --topic-partitions r:0-1 --time latest", "r:0:16", wait=True)
    consume = f"console-consumer @ {LIMIT} --max-messages"
    shown = "--formatter-property print.key=true --formatter-property print.headers=true"
    t.run(f"{consume} 4 --topic r --partition 0 --offset 10 {shown}", "h:0 k0 gzip", "h:3 k3 zstd")
    t.run(f"{consume} 16 --include r --from-beginning --isolation-level read_committed", "r0 r1", "acks0", "acks1")
    formatter = "--formatter org.apache.kafka.tools.consumer.OffsetsMessageFormatter"
    t.run(f"{consume} 1 --topic r --from-beginning --group reader", "r0")
    offsets = "console-consumer @ --timeout-ms 3000 --topic __consumer_offsets --from-beginning"
    t.run(f"{offsets} {formatter}", '"group":"reader"', wait=True)
    t.file("delete.json", {"version": 1, "partitions": [{"topic": "r", "partition": 0, "offset": 3}]})
    t.run("delete-records @ --offset-json-file delete.json", "low_watermark: 3")
    for time, offset in ("earliest", 3), ("earliest-local", 3), ("max-timestamp", 15), (1, 3):
        t.run(f"get-offsets @ --topic r --partitions 0 --time {time}", f"r:0:{offset}")
    for time in "latest-tiered", "earliest-pending-upload", 1 << 50:
        t.run(f"get-offsets @ --topic r --time {time}", lacks="r:0")
    t.run("get-offsets @", "__consumer_offsets:0:", "r:0:16", wait=True)
    t.run("get-offsets @ --exclude-internal-topics", "r:0:16", lacks="__consumer_offsets", wait=True)
    verify = f"replica-verification --broker-list {t.cluster.kafka_bootstrap()} --topics-include r"
    stop(start(t, verify + " --time -2 --report-interval-ms 500", "max lag is 0 for partition r-0 at offset 16"))


def load(t):
    t.run("topics @ --create --topic load --partitions 3 --replication-factor 3", "Created")
    t.run("configs @ --alter --group sharing --add-config share.auto.offset.reset=earliest", "Completed")
    produce = "producer-perf-test @ --topic load --num-records 500 --throughput -1"
    for mode in "--record-size 100", "--payload-monotonic", "--record-size 100 --transactional-id perf":
        t.run(f"{produce} {mode}", "500 records sent")
    t.run(f"consumer-perf-test @ --topic load --num-records 1500 {SLOW}", " 1500,", lacks="WARNING")
    t.run(f"share-consumer-perf-test @ --topic load --group sharing --num-records 1500 {SLOW}", lacks="WARNING")
    t.run("e2e-latency @ --topic latency --num-records 20 --producer-acks all --record-size 10", "Avg latency")
    stop(start(t, "verifiable-producer @ --topic load --max-messages 20", '"sent":20,"acked":20'))


def consumer_groups(t):
    def groups(options, *says, **checks):
        return t.run(f"consumer-groups @ {SLOW} {options}", *says, **checks)

    fill(t, "g")
    for kind in "classic", "consumer":
        verifiable = f"verifiable-consumer @ --topic g --group-id {kind} --group-protocol {kind}"
        member = start(t, verifiable, "offsets_committed")
        groups(f"--list --type {kind} --state stable", kind, "Stable", wait=True)
        t.run(f"groups @ --list --group-type {kind}", f"{kind} {kind.capitalize()} consumer")
        for verbose in "", "--verbose":
            groups(f"--describe --group {kind} --offsets {verbose}", " 10 10 0 ", "/127.0.0.1", wait=True)
            groups(f"--describe --group {kind} --members {verbose}", "/127.0.0.1", "g:0" if verbose else " 1")
            groups(f"--describe --group {kind} --state {verbose}", "Stable")
        groups(f"--reset-offsets --group {kind} --topic g --to-earliest --execute", "inactive")
        groups(f"--delete-offsets --group {kind} --topic g", "GroupSubscribedToTopicException")
        groups(f"--delete --group {kind}", "GroupNotEmptyException")
        stop(member)
        groups(f"--describe --group {kind} --state", "Empty", wait=True)
        reset = f"--reset-offsets --group {kind}"
        for mode, offset in (
            ("--to-earliest", 0),
            ("--to-latest", 10),
            ("--to-offset 7", 7),
            ("--shift-by -2", 5),
            ("--to-current", 5),
            ("--by-duration PT0S", 10),
            ("--to-datetime 2020-01-01T00:00:00.000", 0),
        ):
            groups(f"{reset} --all-topics {mode} --dry-run", f"{kind} g 0 {offset}")
            groups(f"{reset} --topic g:0 {mode} --execute", f"{kind} g 0 {offset}")
            groups(f"--describe --group {kind}", f"g 0 {offset} 10 {10 - offset}")
        groups(f"{reset} --topic g --to-offset 4 --dry-run --export", "g,0,4")
        groups(f"{reset} --from-file {t.file('offsets.csv', 'g,0,4')} --execute", f"{kind} g 0 4")
    groups("--list", "classic", "consumer")
    groups("--list --state --type", "classic Classic Empty")
    for mode in "--offsets", "--members", "--state":
        groups(f"--describe --all-groups {mode}", "'classic' has no active members")
    groups("--reset-offsets --all-groups --topic g --to-latest --dry-run", "classic g 0 10", "consumer g 0 10")
    groups("--describe --group absent", "GroupIdNotFoundException")
    groups("--validate-regex g.*", "is valid")
    groups("--delete-offsets --group classic --topic g:0", "Successful")
    groups("--delete --group consumer", "successful")
    groups("--delete --all-groups", "successful")
    groups("--list", lacks="classic", wait=True)


def retry_topics(t):
    """The offsets that the tools report are stored, also those of GROUP.retry."""
    fill(t, "paid")
    for group, tool in ("payers", "consumer-groups"), ("sharers", "share-groups"):
        reset = f"{tool} @ {SLOW} --reset-offsets --group {group} --execute"
        t.cairn.run(f"group retries {group} on --from earliest")
        t.cairn.run(f"produce --topic {group}.retry", stdin="retried\n")
        t.run(f"{reset} --topic paid --topic {group}.retry --to-latest", f"{group}.retry 0 1")
        t.run(f"{reset} --all-topics --to-earliest", "paid 0 0")
        plan = t.cairn.json(f"group reset-offsets {group} --topic paid:0 --topic {group}.retry --to-latest")
        check([row["committed"] for row in plan["offsets"]] == [0, 0], f"{tool} has left {plan}")


def share_groups(t):
    def groups(options, *says, **checks):
        return t.run(f"share-groups @ {SLOW} {options}", *says, **checks)

    fill(t, "q")
    for group, acknowledge in ("accepting", ""), ("rejecting", "--reject"), ("releasing", "--release"):
        t.run(f"configs @ --alter --group {group} --add-config share.auto.offset.reset=earliest", "Completed")
        t.run(
            f"console-share-consumer @ {LIMIT} --topic q --group {group} --max-messages 10 {acknowledge}", "of 10 mes"
        )
    groups("--describe --group accepting", " 10 0", wait=True)
    member = start(
        t, "verifiable-share-consumer @ --topic q --group-id s --offset-reset-strategy earliest", "records_con"
    )
    groups("--list --state stable", "s Stable", wait=True)
    for mode in "--share", "--group-type share", "--protocol share", "":
        t.run(f"groups @ --list {mode}", "s Share share")
    for mode in "--consumer", "--streams":
        t.run(f"groups @ --list {mode}", "GROUP", lacks="Share")
    for verbose in "", "--verbose":
        groups(f"--describe --group s --offsets {verbose}", "s q 0", " 10 0", wait=True)
        groups(f"--describe --group s --members {verbose}", "/127.0.0.1", "q:0")
        groups(f"--describe --group s --state {verbose}", "Stable")
    groups("--reset-offsets --group s --topic q --to-earliest --execute", "not empty", status=1)
    groups("--delete --group s", "GroupNotEmptyException")
    stop(member)
    groups("--describe --group s --state", "Empty", wait=True)
    for mode, offset in (
        ("--to-earliest", 0),
        ("--to-latest", 10),
        ("--to-offset 7", 7),
        ("--to-current", 7),
        ("--to-datetime 2020-01-01T00:00:00.000", 0),
    ):
        groups(f"--reset-offsets --group s --all-topics {mode} --dry-run", f"s q 0 {offset}")
        groups(f"--reset-offsets --group s --topic q {mode} --execute", f"s q 0 {offset}")
        groups("--describe --group s", f"s q 0 {offset} {10 - offset}", wait=True)
    groups("--reset-offsets --group s --topic q --to-offset 4 --dry-run --export", "q,0,4")
    groups(f"--reset-offsets --group s --from-file {t.file('offsets.csv', 'q,0,4')} --execute", "s q 0 4")
    groups("--reset-offsets --group new --topic q --to-earliest --execute", "new q 0 0")
    groups("--describe --all-groups", "accepting q 0", "new q 0")
    groups("--delete-offsets --group s --topic q", "Successful")
    groups("--delete --group s", "successful")
    groups("--delete --all-groups", "successful", wait=True)
    groups("--list", lacks="accepting", wait=True)


def streams(t):
    fill(t, "input")
    t.run("topics @ --create --topic app-store-changelog --partitions 1", "Created")
    reset = "streams-application-reset @ --application-id app --input-topics input"
    t.run(reset + " --dry-run", "app-store-changelog")
    for mode, offset in (
        ("--to-latest --force", 10),
        ("--shift-by -3", 7),
        ("--to-earliest", 0),
        ("--to-offset 2", 2),
        ("--to-datetime 2020-01-01T00:00:00.000", 0),
        ("--from-file " + t.file("offsets.csv", "input,0,6"), 6),
        ("--by-duration P1D", 0),
    ):
        t.run(f"{reset} {mode}", f"Offset: {offset}", "Done")
        t.run(f"consumer-groups @ {SLOW} --describe --group app", f"app input 0 {offset} 10")
    t.run("topics @ --list", lacks="app-store-changelog", wait=True)
    t.run(f"streams-groups @ {SLOW} --list", lacks="app")
    for action in "--describe", "--delete-offsets --all-input-topics":
        t.run(f"streams-groups @ {SLOW} --group app {action}", "not a streams group", status=1)
    t.run(f"streams-groups @ {SLOW} --group app --delete", "IllegalArgumentException", "not a streams group")


def transactions(t):
    def open_transaction(name, topic):
        t.run(f"topics @ --create --topic {topic} --replica-assignment 1:2:3", "Created")
        slow = "--num-records 1000 --throughput 1 --record-size 10 --transaction-duration-ms 800000"
        options = f"--transactional-id {name} --command-property transaction.timeout.ms=800000"
        process, _ = t.start(f"producer-perf-test @ --topic {topic} {slow} {options}")
        t.run(f"get-offsets @ --topic {topic}", topic, lacks=f"{topic}:0:0", wait=True)
        t.run(f"transactions @ describe --transactional-id {name}", "Ongoing", f"{topic}-0", wait=True)
        process.kill()

    open_transaction("first", "tx")
    for mode in "", "--duration-filter 1", "--transactional-id-pattern fir.*":
        t.run(f"transactions @ list {mode}", "first", "Ongoing")
    t.run("transactions @ list --duration-filter 9000000", lacks="first")
    for broker in 1, 2:
        t.run(f"transactions @ describe-producers --topic tx --partition 0 --broker-id {broker}", "ProducerId")
    for where in "--broker-id 1", "--topic tx", "--topic tx --partition 0":
        t.run(f"transactions @ find-hanging {where} --max-transaction-timeout 0", "StartOffset", lacks="tx")
    t.run("transactions @ abort --topic tx --partition 0 --start-offset 0")
    t.run("transactions @ describe --transactional-id first", "CompleteAbort", wait=True)
    t.run("transactions @ describe-producers --topic tx --partition 0", "None", wait=True)
    open_transaction("second", "forced")
    t.run("transactions @ forceTerminateTransaction --transactionalId second")
    t.run("transactions @ describe --transactional-id second", lacks="Ongoing", wait=True)
    t.run("transactions @ describe-producers --topic forced --partition 0", "None", wait=True)


SCENARIOS = [records, load, consumer_groups, share_groups, retry_topics, streams, transactions]
