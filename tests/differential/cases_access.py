"""Access rules, users and quotas."""

from cases_topics import new_topic
from servers import NOBODY
from session import scenario

ANY, MATCH, LITERAL, PREFIXED = 1, 2, 3, 4


def rule(**others):
    """Ann may read the topic "guarded"."""
    own = {"resource_type": 2, "resource_name": "guarded", "principal": "User:ann", "host": "*"}
    return {**own, "operation": 3, "permission_type": 3, **others}


def rules_of_ann(**others):
    own = {"resource_type_filter": ANY, "resource_name_filter": None, "pattern_type_filter": ANY, "host_filter": None}
    return {**own, "principal_filter": "User:ann", "operation": ANY, "permission_type": ANY, **others}


@scenario
def access_rules(s):
    s.ask("literal", "CreateAcls", rights=True, creations=[rule()])
    s.ask_each_version("again", "CreateAcls", creations=[rule()])
    s.ask("prefixed", "CreateAcls", creations=[rule(resource_name="guard", resource_pattern_type=PREFIXED)])
    odd = {
        "resource_type": [0, ANY, 4, 6, 7],
        "resource_name": ["", "a b", "n" * 300],
        "resource_pattern_type": [0, ANY, MATCH],
        "principal": ["", "bob", "Group:bob", "User:*"],
        "host": ["", "10.0.0.1", "10.0.0.0/8", "somewhere"],
        "operation": [0, ANY, 13],
        "permission_type": [0, ANY],
    }
    for field, values in odd.items():
        for value in values:
            creation = rule(**{"principal": "User:bob", "resource_name": "spare", field: value})
            s.ask(f"{field} {str(value)[:12]!r}", "CreateAcls", creations=[creation])
    s.ask_each_version("of a user", "DescribeAcls", **rules_of_ann())
    s.ask("of a user", "DescribeAcls", rights=True, **rules_of_ann())
    filters = {
        "literal": {"resource_name_filter": "guarded", "pattern_type_filter": LITERAL},
        "matching": {"resource_name_filter": "guarded", "pattern_type_filter": MATCH},
        "prefixed": {"pattern_type_filter": PREFIXED},
        "another operation": {"operation": 4},
        "denying": {"permission_type": 2},
        "another host": {"host_filter": "10.0.0.2"},
        "empty name": {"resource_name_filter": ""},
        "unknown type": {"resource_type_filter": 0},
    }
    for title, values in filters.items():
        s.ask(title, "DescribeAcls", **rules_of_ann(**values))
    s.ask("unknown type", "DeleteAcls", filters=[rules_of_ann(resource_type_filter=0)])
    s.ask("literal", "DeleteAcls", rights=True, filters=[rules_of_ann(**filters["literal"])])
    s.ask("two filters for one rule", "DeleteAcls", filters=[rules_of_ann()] * 2)
    s.ask_each_version("nothing left", "DeleteAcls", filters=[rules_of_ann()])


@scenario
def creating_without_describing(s):
    """The right to create a topic does not include the right to see its configs."""
    allowed = rule(principal=f"User:{NOBODY}", resource_name="blind", operation=5)
    s.must("CreateAcls", creations=[allowed])
    s.note("CreateTopics", s.call("CreateTopics", user=NOBODY, topics=[new_topic("blind")]))
    s.must("DeleteAcls", filters=[rules_of_ann(principal_filter=f"User:{NOBODY}")])


@scenario
def users(s):
    def upsert(**others):
        return {
            "name": "carl",
            "mechanism": 1,
            "iterations": 4096,
            "salt": b"s",
            "salted_password": bytes(32),
            **others,
        }

    api = "AlterUserScramCredentials"
    carl = {"name": "carl"}
    s.ask("creates", api, rights=True, upsertions=[upsert()])
    s.ask("second mechanism", api, upsertions=[upsert(mechanism=2, salted_password=bytes(64))])
    s.ask("known and unknown", "DescribeUserScramCredentials", rights=True, users=[carl, {"name": "absent"}])
    s.ask("named twice", "DescribeUserScramCredentials", users=[carl, carl])
    odd = {
        "name": [""],
        "mechanism": [0, 3],
        "iterations": [4095, 16384, 16385],
        "salt": [b""],
        "salted_password": [b"x"],
    }
    for field, values in odd.items():
        for value in values:
            s.ask(f"{field} {value!r}", api, upsertions=[upsert(**{"name": "dora", field: value})])
    s.ask("named twice", api, upsertions=[upsert()] * 2)
    s.ask("deletes and creates", api, deletions=[{**carl, "mechanism": 1}], upsertions=[upsert()])
    for title in "deletes", "deletes again":
        s.ask(title, api, deletions=[{**carl, "mechanism": 2}])


@scenario
def quotas(s):
    def entry(entity, key="producer_byte_rate", value=1e6, remove=False):
        entities = [{"entity_type": kind, "entity_name": name} for kind, name in entity]
        return {"entity": entities, "ops": [{"key": key, "value": value, "remove": remove}]}

    def matching(kind="user", match_type=0, match="erin"):
        return {"entity_type": kind, "match_type": match_type, "match": match}

    def ordered(answer):
        """The parts of an entity and the entries come in any order."""
        lines = [
            str((sorted((e["entity_type"], str(e["entity_name"])) for e in entry["entity"]), entry["values"]))
            for entry in answer["entries"] or []
        ]
        return {"error_code": answer["error_code"], "entries": sorted(lines)}

    def codes(answer):
        return [entry["error_code"] for entry in answer["entries"]]

    erin = [("user", "erin")]
    s.ask("of a user", "AlterClientQuotas", rights=True, entries=[entry(erin)])
    s.ask("of a user's client", "AlterClientQuotas", view=codes, entries=[entry([*erin, ("client-id", "app")])])
    odd = {
        "default user": entry([("user", None)]),
        "no entity": entry([]),
        "empty name": entry([("user", "")]),
        "unknown entity": entry([("absent", "x")]),
        "two users": entry([*erin, ("user", "finn")]),
        "address": entry([("ip", "10.0.0.1")], "connection_creation_rate", 5),
        "bytes of an address": entry([("ip", "10.0.0.1")]),
        "unknown key": entry(erin, "absent"),
        "processor time": entry(erin, "request_percentage", 50),
        "mutations": entry(erin, "controller_mutation_rate", 0.5),
        "removes what is not set": entry(erin, "consumer_byte_rate", remove=True),
    }
    odd |= {f"value {value}": entry(erin, value=value) for value in (0, -1, 1.5, 1e19)}
    for title, one in odd.items():
        s.ask(title, "AlterClientQuotas", view=codes, entries=[one], validate_only=True)
    s.ask("of a user", "DescribeClientQuotas", rights=True, view=ordered, components=[matching()])
    s.ask_each_version("strict", "DescribeClientQuotas", view=ordered, components=[matching()], strict=True)
    filters = {
        "all": [],
        "default user": [matching(match_type=1, match=None)],
        "any client": [matching("client-id", 2, None)],
        "exact without a name": [matching(match=None)],
        "default with a name": [matching(match_type=1)],
        "unknown match type": [matching(match_type=3)],
        "unknown entity": [matching("absent")],
        "two users": [matching()] * 2,
        "user and address": [matching(), matching("ip", 0, "10.0.0.1")],
    }
    for title, components in filters.items():
        s.ask(title, "DescribeClientQuotas", view=ordered, components=components)
    s.ask_each_version("removes", "AlterClientQuotas", entries=[entry(erin, remove=True)])


@scenario
def delegation_tokens(s):
    for verb in "Create", "Renew", "Expire", "Describe":
        s.ask_each_version(
            "disabled", verb + "DelegationToken", view=lambda answer: {"error_code": answer["error_code"]}
        )
