"""Fetch sessions (KIP-227)."""

from cases_records import produce, three_batches
from codec import batch
from servers import VIEWER
from session import scenario

BY_NAME, BY_ID = 12, 18


def has_session(answer):
    return {**answer, "session_id": answer["session_id"] != 0}


class Consumer:
    def __init__(self, s, topic, topic_id, version):
        self.s = s
        self.topic = {"topic": topic, "topic_id": topic_id}
        self.version = version
        self.session = {"session_id": 0, "session_epoch": 0}

    def fetch(self, title, offsets=None, forget=(), version=None, **others):
        """@offsets: of the partitions that the request names."""
        named = [
            {"partition": p, "fetch_offset": o, "partition_max_bytes": 1 << 20} for p, o in (offsets or {}).items()
        ]
        values = {
            **self.session,
            "topics": [{**self.topic, "partitions": named}] if named else [],
            "forgotten_topics_data": [{**self.topic, "partitions": list(forget)}] if forget else [],
            **others,
        }
        answer = self.s.ask(f"{title} v{self.version}", "Fetch", version or self.version, view=has_session, **values)
        if answer["error_code"] == 0:
            epoch = values["session_epoch"] + 1 if answer["session_id"] else 0
            self.session = {"session_id": answer["session_id"], "session_epoch": epoch}


def follow(s, version):
    topic = f"session-{version}"
    c = Consumer(s, topic, three_batches(s, topic)[0], version)
    c.fetch("opens", {0: 0, 1: 0})
    c.fetch("has not moved on")
    c.fetch("has moved on", {0: 6})
    c.fetch("names an unchanged partition", {1: 0})
    s.must("Produce", 12, **produce(topic, batch(b"c"), 1))
    c.fetch("new records")
    c.fetch("seeks", {0: 4, 1: 1})
    c.fetch("forgets", forget=[0])
    c.fetch("forgets an unknown partition", forget=[7])
    c.fetch("names and forgets", {0: 0}, forget=[0])
    c.fetch("adds", {0: 6})
    c.fetch("out of range", {0: 99})
    c.fetch("still out of range")
    c.fetch("in range again", {0: 6})
    c.fetch("unknown partition", {5: 0})
    c.fetch("still unknown")
    c.fetch("wrong epoch", session_epoch=99)
    c.fetch("other kind of topic names", version=BY_NAME + BY_ID - version)
    s.must("DeleteRecords", topics=[{"name": topic, "partitions": [{"partition_index": 0, "offset": 2}]}])
    c.fetch("new log start", forget=[5])
    c.fetch("room for one batch", {0: 2, 1: 0}, max_bytes=1)
    c.fetch("room for the other", max_bytes=1)
    stolen = s.call("Fetch", version, VIEWER, **c.session)
    s.note(f"Fetch session of another user v{version}", {"error_code": stolen["error_code"]})
    c.fetch("opens again", {1: 1}, session_epoch=0)
    closed = c.session
    c.fetch("closes", {1: 1}, session_epoch=-1)
    c.fetch("after the close", **closed)
    c.fetch("opens once more", {1: 1})
    c.fetch("forgets its last partition", forget=[1])


@scenario
def fetch_sessions(s):
    for version in BY_NAME, BY_ID:
        follow(s, version)
