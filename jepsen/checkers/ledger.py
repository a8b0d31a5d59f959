"""The checker for the mirror of the workload "operations". The operator records these events:

ledger   {key: value} that the primary has acknowledged; :at_risk if the standby was cut off. The keys are
         "record_PARTITION_OFFSET", "schema_ID" (the value is its subject), "offset_PARTITION" and "config".
trimmed  the new log start of :partition
copy     {key: value} that the other cluster has; :when
saved    the values of the records that a reversal has saved
"""


def is_trimmed(key: str, starts: dict[int, int]) -> bool:
    if not key.startswith("record_"):
        return False
    partition, offset = map(int, key.removeprefix("record_").split("_"))
    return offset < starts.get(partition, 0)


def differences(ops: list, seen: dict):
    """How @seen differs from the ledger after @ops."""
    expected, starts = {}, {}
    for op in list(ops):
        if op.f == "ledger" and not op.more["at_risk"]:
            expected.update(op.value)
        elif op.f == "trimmed":
            starts[op.more["partition"]] = op.value
    for key, value in expected.items():
        if seen.get(key) != value and (key in seen or not is_trimmed(key, starts)):
            yield f"{key} is {seen.get(key)}, not {value}"
    for key, value in seen.items():
        if key.startswith("record_") and key not in expected and value not in expected.values():
            yield f"{key} is {value}, which the primary does not have"


def check(ops: list):
    """Yields (text, operation): a copy differs, a schema id was used twice, or a reversal has lost records."""
    subjects, unsaved = {}, set()
    for number, op in enumerate(ops):
        if op.f == "copy":
            for text in differences(ops[:number], op.value):
                yield f"{op.more['when']}, {text}", op
        elif op.f == "ledger":
            for key, value in op.value.items():
                if key.startswith("schema_") and subjects.setdefault(key, value) != value:
                    yield f"{key} was assigned to both {subjects[key]} and {value}", op
                if key.startswith("record_") and op.more["at_risk"]:
                    unsaved.add(value)
        elif op.f == "saved":
            if lost := unsaved - set(op.value):
                yield f"the reversal has not saved the records {', '.join(sorted(lost))}", op
            unsaved = set()
