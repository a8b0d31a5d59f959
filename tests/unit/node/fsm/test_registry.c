/* The schema registry as a state machine: ids, versions, revisions, deletion, limits, and its snapshot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/registry_ids.h"
#include "node/fsm/schema/registry.h"
#include "tests/unit/node/fsm/snapshot_check.h"

struct fixture {
    struct metadata_fsm *fsm;
    uint64_t index;
    struct metadata_reply reply;
};

static int setup(void **state)
{
    struct fixture *w = test_calloc(1, sizeof *w);
    w->fsm = metadata_fsm_new();
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *w = *state;
    metadata_fsm_free(check_snapshot(&metadata_fsm_kind, w->fsm));
    metadata_fsm_free(w->fsm);
    test_free(w);
    return 0;
}

static const struct registry *registry(const struct fixture *w)
{
    return metadata_fsm_registry(w->fsm);
}

/* Returns the reply's error. */
static int propose(struct fixture *w, Cairn__Command__MetadataCommand *command)
{
    struct entry *entry = metadata_command_entry(command);
    assert_non_null(entry);
    entry->index = ++w->index;
    assert_int_equal(metadata_fsm_apply(w->fsm, entry, &w->reply), 0);
    entry_release(entry);
    return w->reply.error;
}

/* The cluster starts with the newest version. Without this, the tests see the rules that older nodes apply. */
static int setup_newest(void **state)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__RegisterNode node = CAIRN__COMMAND__REGISTER_NODE__INIT;
    uint8_t disk[16] = {1};
    char address[] = "127.0.0.1:7001";

    setup(state);
    node.disk_id = (ProtobufCBinaryData){sizeof disk, disk};
    node.peer_address = address;
    node.version_max = METADATA_COMMAND_VERSION;
    node.node = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = &node;
    assert_int_equal(propose(*state, &command), 0);
    ((struct fixture *)*state)->fsm->cluster_version = METADATA_COMMAND_VERSION;
    return 0;
}

struct registration {
    const char *subject;
    const char *text;
    uint64_t revision; /* UINT64_MAX: the present one */
    uint32_t id;
    uint32_t version;
    const char *refers_to; /* version 1 of this subject */
};

static int register_as(struct fixture *w, struct registration how)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__RegisterSchema c = CAIRN__COMMAND__REGISTER_SCHEMA__INIT;
    Cairn__Command__SchemaContent content = CAIRN__COMMAND__SCHEMA_CONTENT__INIT;
    Cairn__Command__SchemaReference reference = CAIRN__COMMAND__SCHEMA_REFERENCE__INIT;
    Cairn__Command__SchemaReference *references[1] = {&reference};
    uint8_t identity[SHA256_SIZE] = {0};

    snprintf((char *)identity, sizeof identity, "%s", how.text);
    content.format = 1;
    content.text = (ProtobufCBinaryData){strlen(how.text), (uint8_t *)(uintptr_t)how.text};
    content.text_bytes = (uint32_t)strlen(how.text);
    content.identity = (ProtobufCBinaryData){sizeof identity, identity};
    if (how.refers_to != NULL) {
        reference.subject = (char *)(uintptr_t)how.refers_to;
        reference.version = 1;
        content.references = references;
        content.n_references = 1;
    }
    c.subject = (char *)(uintptr_t)how.subject;
    c.revision = how.revision == UINT64_MAX ? registry_revision(registry(w), how.subject) : how.revision;
    c.content = &content;
    c.id = how.id;
    c.version = how.version;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_SCHEMA;
    command.register_schema = &c;
    return propose(w, &command);
}

/* Returns the id; 0: refused. */
static int64_t add(struct fixture *w, const char *subject, const char *text)
{
    return register_as(w, (struct registration){subject, text, .revision = UINT64_MAX}) == 0 ? w->reply.value : 0;
}

static int delete_version(struct fixture *w, const char *subject, uint32_t version, bool permanent)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DeleteSchema c = CAIRN__COMMAND__DELETE_SCHEMA__INIT;
    c.subject = (char *)(uintptr_t)subject;
    c.revision = registry_revision(registry(w), subject);
    c.version = version;
    c.permanent = permanent;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_SCHEMA;
    command.delete_schema = &c;
    return propose(w, &command);
}

static int set_level(struct fixture *w, const char *subject, uint32_t level)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetSchemaRules c = CAIRN__COMMAND__SET_SCHEMA_RULES__INIT;
    c.subject = (char *)(uintptr_t)subject;
    c.has_level = true;
    c.level = level;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_SCHEMA_RULES;
    command.set_schema_rules = &c;
    return propose(w, &command);
}

static void equal_schemas_share_an_id_and_subjects_count_versions(void **state)
{
    struct fixture *w = *state;
    assert_int_equal(add(w, "a", "x"), 1);
    assert_int_equal(add(w, "a", "y"), 2);
    assert_int_equal(add(w, "b", "y"), 2);
    assert_int_equal(add(w, "a", "y"), 2); /* again: no new version */
    assert_int_equal(registry_subject_named(registry(w), "a")->n, 2);
    assert_int_equal(registry_version_of(registry_subject_named(registry(w), "b"), 0)->version, 1);
    assert_int_equal(registry_schema_of(registry(w), 2, NULL)->uses, 2);
    assert_int_equal(metadata_fsm_revision(w->fsm), 0); /* nobody has to act on it */
}

static void a_verdict_on_an_older_state_does_not_count(void **state)
{
    struct fixture *w = *state;
    uint64_t revision;
    add(w, "a", "x");
    revision = registry_revision(registry(w), "a");
    add(w, "a", "y");
    assert_int_equal(register_as(w, (struct registration){"a", "z", .revision = revision}), ERR_BUSY);
    revision = registry_revision(registry(w), "a");
    assert_int_equal(set_level(w, "", REGISTRY_FULL), 0); /* the rule for all subjects */
    assert_int_equal(register_as(w, (struct registration){"a", "z", .revision = revision}), ERR_BUSY);
    assert_int_equal(add(w, "b", "z"), 3);
    assert_int_equal(registry_rules_of(registry(w), "a").level, REGISTRY_FULL);
}

static void an_id_is_never_used_twice(void **state)
{
    struct fixture *w = *state;
    add(w, "a", "x");
    assert_int_equal(add(w, "a", "y"), 2);
    assert_int_equal(delete_version(w, "a", 2, true), ERR_BUSY); /* first it must be deleted */
    assert_int_equal(delete_version(w, "a", 2, false), 0);
    assert_non_null(registry_schema_of(registry(w), 2, NULL)); /* still readable */
    assert_int_equal(registry_version_of(registry_subject_named(registry(w), "a"), 0)->version, 1);
    assert_int_equal(delete_version(w, "a", 2, true), 0);
    assert_null(registry_schema_of(registry(w), 2, NULL));
    assert_int_equal(add(w, "a", "y"), 3); /* not 2 again, and not as version 2 */
    assert_int_equal(registry_version_of(registry_subject_named(registry(w), "a"), 0)->version, 3);
    assert_int_equal(delete_version(w, "a", 0, false), 0);
    assert_int_equal(delete_version(w, "a", 0, true), 0);
    assert_null(registry_subject_named(registry(w), "a"));
    assert_int_equal(registry(w)->bytes, 0);
    assert_int_equal(add(w, "a", "x"), 4);
}

static void a_schema_stays_while_others_refer_to_it(void **state)
{
    struct fixture *w = *state;
    const struct registration order = {"order", "o", .revision = UINT64_MAX, .refers_to = "address"};
    assert_int_equal(register_as(w, order), ERR_BUSY); /* there is none */
    add(w, "address", "x");
    assert_int_equal(register_as(w, order), 0);
    assert_int_equal(delete_version(w, "address", 1, false), ERR_BUSY);
    assert_int_equal(delete_version(w, "order", 0, false), 0);
    assert_int_equal(delete_version(w, "order", 0, true), 0);
    assert_int_equal(delete_version(w, "address", 1, false), 0);
    assert_int_equal(delete_version(w, "address", 7, false), ERR_NOT_FOUND);
}

static void an_import_keeps_ids_and_versions(void **state)
{
    struct fixture *w = *state;
    assert_int_equal(register_as(w, (struct registration){"a", "x", .revision = UINT64_MAX, .id = 70, .version = 4}),
                     0);
    assert_int_equal(register_as(w, (struct registration){"a", "w", .revision = UINT64_MAX, .id = 60, .version = 2}),
                     0);
    assert_int_equal(register_as(w, (struct registration){"a", "v", .revision = UINT64_MAX, .id = 60, .version = 3}),
                     ERR_EXISTS); /* another schema with this id */
    assert_int_equal(register_as(w, (struct registration){"a", "x", .revision = UINT64_MAX, .id = 71, .version = 5}),
                     ERR_EXISTS); /* the schema has another id */
    assert_int_equal(register_as(w, (struct registration){"a", "u", .revision = UINT64_MAX, .id = 72, .version = 4}),
                     ERR_EXISTS); /* another schema in this version */
    assert_int_equal(register_as(w, (struct registration){"a", "x", .revision = UINT64_MAX, .id = 70, .version = 4}),
                     0);
    assert_int_equal(registry_subject_named(registry(w), "a")->n, 2);
    assert_int_equal(add(w, "a", "next"), 71);
    assert_int_equal(registry_version_of(registry_subject_named(registry(w), "a"), 0)->version, 5);
}

static void rules_can_be_removed(void **state)
{
    struct fixture *w = *state;
    assert_int_equal(registry_rules_of(registry(w), "a").level, REGISTRY_BACKWARD);
    assert_int_equal(set_level(w, "a", REGISTRY_NONE), 0);
    assert_int_equal(registry_rules_of(registry(w), "a").level, REGISTRY_NONE);
    assert_int_equal(set_level(w, "a", REGISTRY_LEVEL_END), ERR_INVALID);
    assert_int_equal(set_level(w, "a", REGISTRY_LEVEL_NOT_SET), 0);
    assert_null(registry_subject_named(registry(w), "a"));
}

static void what_all_schemas_take_has_a_limit(void **state)
{
    struct fixture *w = *state;
    static char text[1u << 20];
    unsigned n = 0;
    memset(text, 'x', sizeof text - 1);
    do {
        assert_in_range(n, 0, 64);
        snprintf(text, 8, "%07u", n++);
        text[7] = 'x';
    } while (add(w, "a", text) != 0);
    assert_int_equal(w->reply.error, ERR_TOO_BIG);
    assert_int_equal(n, 64);
    assert_int_equal(delete_version(w, "a", 0, false), 0);
    assert_int_equal(delete_version(w, "a", 0, true), 0);
    assert_int_not_equal(add(w, "a", text), 0);
}

static int import(struct fixture *w, const char *subject, const char *text, uint32_t id)
{
    return register_as(w, (struct registration){subject, text, .revision = UINT64_MAX, .id = id});
}

/* The teardown checks that a snapshot tells such schemas apart. */
static void an_id_can_repeat_in_another_context(void **state)
{
    struct fixture *w = *state;
    assert_int_equal(add(w, "a", "x"), 1);
    assert_int_equal(import(w, ":.c:a", "y", 1), 0);
    assert_int_equal(import(w, ":.c:b", "x", 1), ERR_EXISTS);
    assert_int_equal(import(w, ":.d:a", "x", 1), 0);
    assert_int_equal(import(w, "b", "x", 5), 0); /* one text under two ids */
    assert_memory_equal(registry_schema_of(registry(w), 1, "")->text, "x", 1);
    assert_memory_equal(registry_schema_of(registry(w), 1, ":.c:")->text, "y", 1);
    assert_null(registry_schema_of(registry(w), 1, ":.e:"));
    assert_int_equal(add(w, "c", "y"), 6); /* not 1, which stands for "x" here */
    assert_int_equal(add(w, ":.c:c", "y"), 1);
}

static void older_clusters_have_one_id_space(void **state)
{
    struct fixture *w = *state;
    assert_int_equal(add(w, "a", "x"), 1);
    assert_int_equal(add(w, ":.c:a", "x"), 1);
    assert_int_equal(import(w, ":.d:a", "y", 1), ERR_EXISTS);
}

static void a_rule_of_a_context_voids_the_verdicts_in_it(void **state)
{
    struct fixture *w = *state;
    uint64_t revision;
    add(w, ":.c:a", "x");
    revision = registry_revision(registry(w), ":.c:a");
    assert_int_equal(set_level(w, ":.c:", REGISTRY_FULL), 0);
    assert_int_equal(register_as(w, (struct registration){":.c:a", "y", .revision = revision}), ERR_BUSY);
}

/* Returns whether the rules of cluster version 8 were applied. */
static bool delete_under_a_soft_deleted_referrer(struct fixture *w)
{
    bool allowed;
    add(w, "address", "x");
    assert_int_equal(set_level(w, "order", REGISTRY_FULL), 0);
    assert_int_equal(register_as(w, (struct registration){"order", "o", UINT64_MAX, .refers_to = "address"}), 0);
    assert_int_equal(delete_version(w, "order", 0, false), 0);
    allowed = delete_version(w, "address", 0, false) == 0;
    assert_int_equal(delete_version(w, "address", 0, true), ERR_BUSY);
    assert_int_equal(delete_version(w, "order", 0, true), 0);
    assert_int_equal(registry_subject_named(registry(w), "order") == NULL, allowed);
    assert_null(registry_referrers(registry(w), "address", 1));
    return allowed;
}

static void deletion_follows_confluent(void **state)
{
    assert_true(delete_under_a_soft_deleted_referrer(*state));
}

static void deletion_in_older_clusters_stays_as_it_was(void **state)
{
    assert_false(delete_under_a_soft_deleted_referrer(*state));
}

static void a_large_installation_fits(void **state)
{
    struct fixture *w = *state;
    char subject[32];
    char text[200];
    for (unsigned i = 1; i <= 100000; i++) {
        snprintf(subject, sizeof subject, "topic-%u-value", i);
        snprintf(text, sizeof text, "%-150u", i);
        assert_int_equal(add(w, subject, text), i);
    }
    assert_true(registry(w)->bytes > REGISTRY_BYTES_MAX_V7);
    assert_string_equal(registry_schema_of(registry(w), 77777, "")->users->subject->name, "topic-77777-value");
    metadata_fsm_free(w->fsm); /* too large for the teardown, which restores the snapshot dozens of times */
    w->fsm = metadata_fsm_new();
}

static void a_cluster_with_a_mirror_has_its_own_ids(void **state)
{
    struct fixture *w = *state;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__SetMirror set = CAIRN__NATIVE__SET_MIRROR__INIT;
    Cairn__Native__MirrorSpec spec = CAIRN__NATIVE__MIRROR_SPEC__INIT;
    Cairn__Native__MirrorSource source = CAIRN__NATIVE__MIRROR_SOURCE__INIT;
    char name[] = "east";

    assert_int_equal(add(w, "s", "before"), 1);
    source.bootstrap = (char *[]){name};
    source.n_bootstrap = 1;
    spec.name = name;
    spec.source = &source;
    set.spec = &spec;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_MIRROR;
    command.set_mirror = &set;
    assert_int_equal(propose(w, &command), 0);
    uint32_t own = (uint32_t)add(w, "s", "first");
    assert_true(own >= REGISTRY_OWN_IDS_BEGIN);

    /* Only an import within the range moves the counter. */
    const uint32_t imported[] = {2, own + REGISTRY_OWN_RANGE_IDS, INT32_MAX, own + 5};
    const char *const texts[] = {"a", "b", "c", "d"};
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(register_as(w, (struct registration){"t", texts[i], UINT64_MAX, .id = imported[i]}), 0);
    }
    assert_int_equal(add(w, "s", "second"), own + 6);
    metadata_fsm_free(check_snapshot(&metadata_fsm_kind, w->fsm));
}

static int add_key(struct fixture *w, const char *kek, const char *subject, uint32_t version, const char *value)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    RegistryKey key = registry_key_id(kek, subject, subject[0] != '\0' ? DEK_AES256_GCM : DEK_NO_ALGORITHM, version);

    *(subject[0] != '\0' ? &key.material : &key.kms_key_id) = (char *)(uintptr_t)value;
    key.created_ms = (int64_t)w->index;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_KEY;
    command.register_key = &key;
    int rv = propose(w, &command);
    assert_int_equal(command.version, REGISTRY_KEYS_VERSION);
    return rv;
}

static void the_first_key_wins(void **state)
{
    struct fixture *w = *state;
    const RegistryKey latest = registry_key_id("k", "s", DEK_AES256_GCM, 0);
    uint32_t empty = registry_digest(registry(w), 0);

    assert_int_equal(add_key(w, "k", "s", 1, "one"), ERR_NOT_FOUND);
    assert_int_equal(add_key(w, "k", "", 0, "kms"), 0);
    assert_int_equal(add_key(w, "k", "", 0, "other"), ERR_EXISTS);
    assert_int_equal(add_key(w, "k", "s", 0, "zero"), ERR_INVALID);
    assert_int_equal(add_key(w, "k", "r", 9, "before"), 0);
    assert_null(registry_keys_find(&registry(w)->keys, &latest));
    assert_int_equal(add_key(w, "k", "s", 2, "two"), 0);
    assert_int_equal(add_key(w, "k", "s", 1, "one"), 0);
    assert_int_equal(w->reply.value, 1);
    uint32_t digest = registry_digest(registry(w), 0);
    assert_int_not_equal(digest, empty);
    assert_int_equal(add_key(w, "k", "s", 1, "one"), 0);
    assert_int_equal(w->reply.value, 0);
    assert_int_equal(add_key(w, "k", "s", 1, "other"), ERR_EXISTS);
    assert_int_equal(registry_digest(registry(w), 0), digest);

    struct metadata_fsm *copy = check_snapshot(&metadata_fsm_kind, w->fsm);
    assert_string_equal(registry_keys_find(&metadata_fsm_registry(copy)->keys, &latest)->material, "two");
    metadata_fsm_free(copy);
}

static void keys_have_limits(void **state)
{
    struct fixture *w = *state;
    char large[REGISTRY_KEY_MAX_BYTES] = "";

    memset(large, 'A', sizeof large - 1);
    assert_int_equal(add_key(w, "k", "", 0, large), ERR_INVALID);
    assert_int_equal(add_key(w, "k", "", 0, "kms"), 0);
    w->fsm->registry.keys.size_bytes += REGISTRY_KEYS_MAX_BYTES;
    assert_int_equal(add_key(w, "k", "s", 1, "x"), ERR_TOO_BIG);
    w->fsm->registry.keys.size_bytes -= REGISTRY_KEYS_MAX_BYTES;
    for (uint32_t version = 1; version < REGISTRY_KEYS_MAX; version++) {
        assert_int_equal(add_key(w, "k", "s", version, "x"), 0);
    }
    assert_int_equal(add_key(w, "k", "t", 1, "x"), ERR_TOO_BIG);
    assert_int_equal(add_key(w, "k", "s", 1, "x"), 0);
    metadata_fsm_free(w->fsm); /* too large for the teardown, as above */
    w->fsm = metadata_fsm_new();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(equal_schemas_share_an_id_and_subjects_count_versions, setup, teardown),
        cmocka_unit_test_setup_teardown(a_verdict_on_an_older_state_does_not_count, setup, teardown),
        cmocka_unit_test_setup_teardown(an_id_is_never_used_twice, setup, teardown),
        cmocka_unit_test_setup_teardown(a_schema_stays_while_others_refer_to_it, setup, teardown),
        cmocka_unit_test_setup_teardown(an_import_keeps_ids_and_versions, setup, teardown),
        cmocka_unit_test_setup_teardown(rules_can_be_removed, setup, teardown),
        cmocka_unit_test_setup_teardown(what_all_schemas_take_has_a_limit, setup, teardown),
        cmocka_unit_test_setup_teardown(an_id_can_repeat_in_another_context, setup_newest, teardown),
        cmocka_unit_test_setup_teardown(older_clusters_have_one_id_space, setup, teardown),
        cmocka_unit_test_setup_teardown(a_rule_of_a_context_voids_the_verdicts_in_it, setup_newest, teardown),
        cmocka_unit_test_setup_teardown(deletion_follows_confluent, setup_newest, teardown),
        cmocka_unit_test_setup_teardown(deletion_in_older_clusters_stays_as_it_was, setup, teardown),
        cmocka_unit_test_setup_teardown(a_cluster_with_a_mirror_has_its_own_ids, setup_newest, teardown),
        cmocka_unit_test_setup_teardown(a_large_installation_fits, setup_newest, teardown),
        cmocka_unit_test_setup_teardown(the_first_key_wins, setup_newest, teardown),
        cmocka_unit_test_setup_teardown(keys_have_limits, setup_newest, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
