"""Transactions of both protocols."""

from cases_groups import assigned, committed
from cases_records import fetch, offsets, produce
from cluster import wait_until
from codec import TRANSACTIONAL, batch
from session import GROUP, WAIT_S, only, scenario


def initialize(s, name, **options):
    answer = s.ask(name, "InitProducerId", transactional_id=name, transaction_timeout_ms=600000, **options)
    return {"transactional_id": name, "producer_id": answer["producer_id"], "producer_epoch": answer["producer_epoch"]}


def write(me, topic, sequence=0):
    records = batch(attributes=TRANSACTIONAL, producer=(me["producer_id"], me["producer_epoch"], sequence))
    return produce(topic, records, transactional_id=me["transactional_id"])


def add(me, *topics):
    values = {**me, "topics": [{"name": name, "partitions": [0]} for name in topics]}
    return {f"v3_and_below_{key}": value for key, value in values.items()}


def await_end(s, me):
    def ended():
        states = s.must("DescribeTransactions", transactional_ids=[me["transactional_id"]])["transaction_states"]
        return states[0]["transaction_state"].startswith("Complete")

    wait_until("the transaction has ended", ended, WAIT_S)


@scenario
def initializing(s):
    s.ask_each_version("again", "InitProducerId", transactional_id="versions", transaction_timeout_ms=1000)
    s.ask("empty id", "InitProducerId", transactional_id="", transaction_timeout_ms=1000)
    s.ask("id of 300 bytes", "InitProducerId", transactional_id="t" * 300, transaction_timeout_ms=1000)
    for ms in 0, -1, 900000, 900001, 2**31 - 1:
        s.ask(f"timeout {ms}", "InitProducerId", transactional_id=f"timeout {ms}", transaction_timeout_ms=ms)
    me = initialize(s, "resumed")
    for title, wrong in ("wrong epoch", {"producer_epoch": 7}), ("no epoch", {"producer_epoch": -1}), ("resumes", {}):
        s.ask(title, "InitProducerId", transaction_timeout_ms=1000, **{**me, **wrong})


@scenario
def old_transactions(s):
    topic_id = s.create_topic("paid")
    me = initialize(s, "old", rights=True)
    s.ask("nothing to commit", "EndTxn", 3, **me, committed=True)
    s.ask("not added", "Produce", 9, **write(me, "paid"))
    s.ask("with an unknown topic", "AddPartitionsToTxn", 3, **add(me, "paid", "absent"))
    s.ask("adds", "AddPartitionsToTxn", 3, rights=True, **add(me, "paid"))
    s.ask("writes", "Produce", 9, rights=True, **write(me, "paid"))
    for verify in True, False:
        transaction = {**me, "verify_only": verify, "topics": [{"name": "paid", "partitions": [0]}]}
        s.ask(f"as a broker, verify_only {verify}", "AddPartitionsToTxn", rights=True, transactions=[transaction])
    s.ask("adds", "AddOffsetsToTxn", rights=True, **me, group_id="payers")
    topics = [{"name": name, "partitions": [{"committed_offset": 1}]} for name in ("paid", "absent")]
    s.ask("commits", "TxnOffsetCommit", 3, rights=True, **me, group_id="payers", topics=topics)
    wrongs = {"epoch": {"producer_epoch": 7}, "producer": {"producer_id": 999999}, "id": {"transactional_id": "absent"}}
    for title, wrong in wrongs.items():
        for version in 1, 3:
            s.ask(f"wrong {title} v{version}", "AddPartitionsToTxn", version, **add({**me, **wrong}, "paid"))
            s.ask(f"wrong {title} v{version}", "AddOffsetsToTxn", version, **{**me, **wrong}, group_id="payers")
            s.ask(f"wrong {title} v{version}", "EndTxn", version, **{**me, **wrong}, committed=True)
    s.ask("open", "DescribeTransactions", rights=True, view=data_topics, transactional_ids=["old", "absent"])
    s.ask("open", "DescribeProducers", topics=[{"name": "paid", "partition_indexes": [0]}])
    view = only("transaction_states", "transactional_id", "old")
    s.ask("open", "ListTransactions", rights=True, view=view)
    filters = {"state_filters": [["Ongoing"], ["Empty", "x"]], "producer_id_filters": [[999999]]}
    filters |= {"duration_filter": [3600000], "transactional_id_pattern": ["o.d", "o", "", "("]}
    for field, values in filters.items():
        for value in values:
            s.ask(f"{field} {value!r}", "ListTransactions", view=view, **{field: value})

    def look(when):
        s.ask(when, "Fetch", **fetch("paid", topic_id, isolation_level=1))
        s.ask(when, "ListOffsets", **offsets("paid", -1, isolation_level=1))
        s.ask(when, "OffsetFetch", 9, **committed("payers", "paid", require_stable=when != "open"))

    look("open")
    s.ask("commits", "EndTxn", 3, rights=True, **me, committed=True)
    await_end(s, me)
    look("committed")
    s.ask("commits again", "EndTxn", 3, **me, committed=True)
    s.ask("aborts after the commit", "EndTxn", 3, **me, committed=False)


def data_topics(answer):
    """Kafka also lists the partition of __consumer_offsets."""
    return [only("topics", "topic", "paid")(state) for state in answer["transaction_states"]]


@scenario
def new_transactions(s):
    topic_id = s.create_topic("billed")
    me = initialize(s, "new")
    s.ask("adds and writes", "Produce", 12, **write(me, "billed"))
    topics = [{"name": "billed", "topic_id": topic_id, "partitions": [{"committed_offset": 1}]}]
    for version in 5, 6:
        s.ask(f"adds and commits v{version}", "TxnOffsetCommit", version, **me, group_id="billers", topics=topics)
    later = {**me, "producer_epoch": s.ask("aborts", "EndTxn", **me, committed=False)["producer_epoch"]}
    await_end(s, me)
    s.ask("aborts again", "EndTxn", **me, committed=False)
    s.ask("aborted", "Fetch", **fetch("billed", topic_id, isolation_level=1))
    s.ask("aborted", "OffsetFetch", 9, **committed("billers", "billed", require_stable=True))
    s.ask("old epoch", "Produce", 12, **write(me, "billed", 1))
    s.ask("next transaction", "Produce", 12, **write(later, "billed"))
    s.ask("commits", "EndTxn", **later, committed=True)


@scenario
def markers(s):
    s.create_topic("hanging")
    me = initialize(s, "hanging")
    s.must("Produce", 12, **write(me, "hanging"))
    producer = {"producer_id": me["producer_id"], "producer_epoch": me["producer_epoch"]}
    for name in "absent", "hanging":
        marker = {**producer, "topics": [{"name": name, "partition_indexes": [0]}], "coordinator_epoch": 0}
        s.ask(f"aborts in {name}", "WriteTxnMarkers", rights=True, markers=[marker])


@scenario
def changed_isolation(s):
    """A change of a share group's config holds for the next transaction."""
    partition = [{"topic_id": s.create_topic("isolated"), "partitions": [{}]}]
    member = {"group_id": "isolated", "member_id": "member", "max_wait_ms": 60000, "min_bytes": 1, "max_records": 10}

    def configure(key, value):
        resource = {"resource_type": GROUP, "resource_name": "isolated", "configs": [{"name": key, "value": value}]}
        s.must("IncrementalAlterConfigs", resources=[resource])

    configure("share.auto.offset.reset", "earliest")
    assigned(s, "ShareGroupHeartbeat", "isolated", subscribed_topic_names=["isolated"])
    for epoch, level in enumerate(("read_committed", "read_uncommitted")):
        configure("share.isolation.level", level)
        me = initialize(s, level)
        s.must("AddPartitionsToTxn", 3, **add(me, "isolated"))
        s.must("Produce", 9, **write(me, "isolated"))
        s.must("EndTxn", 3, **me, committed=False)
        await_end(s, me)
        s.must("Produce", 9, **produce("isolated", batch()))
        answer = s.must("ShareFetch", **member, batch_size=10, share_session_epoch=epoch, topics=partition)
        first = answer["responses"][0]["partitions"][0]["acquired_records"][0]["first_offset"]
        s.note(f"ShareFetch {level} gets the aborted record", first == 3 * epoch)
