"""Judges a history: check(Facts(history)) names every anomaly. Each checker is a pure function over Facts and says in its first
line what it finds. All take n log n time or less."""
from . import cycles, deletion, log, order, service
from .facts import Facts  # noqa: F401: for those who call check()

CHECKERS = {
    "inconsistent-offsets": log.inconsistent_offsets,
    "duplicate": log.duplicate,
    "lost-write": log.lost_write,
    "unseen": log.unseen,
    "vanished": log.vanished,
    "deleted-early": deletion.deleted_early,
    "undeleted": deletion.undeleted,
    "unwritten": log.unwritten,
    "G1a": log.aborted_read,
    "precommitted-read": log.precommitted_read,
    "torn": log.torn,
    "bank": log.bank,
    "int-poll-skip": order.int_poll_skip,
    "int-nonmonotonic-poll": order.int_nonmonotonic_poll,
    "poll-skip": order.poll_skip,
    "nonmonotonic-poll": order.nonmonotonic_poll,
    "int-nonmonotonic-send": order.int_nonmonotonic_send,
    "nonmonotonic-send": order.nonmonotonic_send,
    "G1c": cycles.cycle,
    "stale-end": service.stale_end,
    "send-back": service.send_back,
    "group-skip": service.group_skip,
    "group-twice": service.group_twice,
    "offset-back": service.offset_back,
    "offset-ahead": service.offset_ahead,
    "unavailable": service.unavailable,
}


def check(facts):
    """{name: [anomaly, ...]} with every name of CHECKERS. An anomaly has a text and the indexes of its operations."""
    return {name: list(checker(facts)) for name, checker in CHECKERS.items()}
