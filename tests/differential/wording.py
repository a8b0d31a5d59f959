"""Programs search error messages, so Cairn's message for an admin call must contain Kafka's."""

import re

ADMIN_APIS = re.compile(r"Alter|Create|Delete|Describe|Elect|Incremental|List|\w+GroupDescribe")
# A program gets these errors only if its request is malformed.
MALFORMED_CODES = -1, 35, 42, 114, 115
MALFORMED_CASES = re.compile(r"\[\]|\[1, 1\]|\[-1\]|Partitions to (0|-1)|=delete,$|defaults: .* appends to a number")
# Where Kafka sends no message, its clients show these words.
DEFAULTS = {
    3: "Unknown topic or partition",
    29: "Topic authorization failed",
    30: "Group authorization failed",
    31: "Cluster authorization failed",
    85: "No partition reassignment is in progress",
}
# What Cairn leaves out of Kafka's messages: another topic's name, Kafka's own limits, and its internals.
DETAILS = re.compile(r"(existing topic|for configuration \S+):.*| or some brokers .*|^Request Request.*|\.$")


def missing_words(kafka, cairn):
    """Returns the faults. The arguments have the pairs of code and message for each case."""
    faults = []
    for case, errors in kafka.items():
        for code, message in errors if ADMIN_APIS.match(case.split()[1]) and not MALFORMED_CASES.search(case) else ():
            own = [text for own_code, text in cairn.get(case, ()) if own_code == code and text]
            words = DETAILS.sub(r"\1", message or "") or DEFAULTS.get(code, f"the words of clients for error {code}")
            if own and code not in MALFORMED_CODES and not any(words in text for text in own):
                faults.append(f"{case}: {own} lacks {words!r}")
    return faults
