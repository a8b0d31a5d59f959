/* The schema registry on a cluster: what clients ask, and that it does not matter which node they ask. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/node/fixture/door.h"

#define RECORD(name, fields) "{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"" name "\\\",\\\"fields\\\":[" fields "]}"
#define FIELD(name, type) "{\\\"name\\\":\\\"" name "\\\",\\\"type\\\":\\\"" type "\\\"}"
#define FIELD_DEFAULT(name, type, value)                                                                               \
    "{\\\"name\\\":\\\"" name "\\\",\\\"type\\\":\\\"" type "\\\",\\\"default\\\":" value "}"
#define SCHEMA(text) "{\"schema\":\"" text "\"}"

static struct door d;
static struct door_conn *conns[DOOR_NODES_MAX + 1];
static unsigned n_nodes;
static char answer[1u << 16];

static void open_nodes(unsigned n)
{
    door_defaults(&d);
    door_open(&d, n);
    n_nodes = n;
    for (unsigned i = 1; i <= n; i++) {
        conns[i] = door_connect(&d, i);
    }
}

static int open_one(void **state)
{
    open_nodes(1);
    return 0;
}

static int open_three(void **state)
{
    open_nodes(3);
    return 0;
}

static int close_all(void **state)
{
    door_close(&d);
    return 0;
}

static uint32_t send_request(unsigned node, const char *method, const char *target, const char *body)
{
    Cairn__Native__RegistryRequest m = CAIRN__NATIVE__REGISTRY_REQUEST__INIT;
    m.method = (char *)(uintptr_t)method;
    m.target = (char *)(uintptr_t)target;
    m.body = (ProtobufCBinaryData){strlen(body), (uint8_t *)(uintptr_t)body};
    return door_send(conns[node], CALL_REGISTRY, &m.base, NULL, 0);
}

/* The HTTP status; the text is in @answer. */
static unsigned wait_answer(unsigned node, uint32_t correlation)
{
    struct door_answer *a = door_wait(conns[node], correlation, 60000);
    Cairn__Native__RegistryResponse *m;
    unsigned status;
    assert_non_null(a);
    assert_int_equal(a->header.status, 0);
    m = cairn__native__registry_response__unpack(NULL, a->header.message_length, a->message);
    assert_non_null(m);
    assert_true(m->body.len < sizeof answer);
    snprintf(answer, sizeof answer, "%.*s", (int)m->body.len, (const char *)m->body.data);
    status = m->status;
    cairn__native__registry_response__free_unpacked(m, NULL);
    door_answer_free(a);
    return status;
}

/* Ask @node, and expect a status and a part of the answer. */
static void expect(unsigned node, const char *method, const char *target, const char *body, unsigned status,
                   const char *part)
{
    unsigned got = wait_answer(node, send_request(node, method, target, body));
    if (got != status || strstr(answer, part) == NULL) {
        fail_msg("%s %s: %u %s, not %u %s", method, target, got, answer, status, part);
    }
}

static void a_schema_is_known_to_every_node_at_once(void **state)
{
    for (unsigned i = 0; i < 30; i++) {
        unsigned node = i % 3 + 1;
        char target[64];
        char body[512];
        char id[32];
        snprintf(target, sizeof target, "/subjects/s%u/versions", i);
        snprintf(body, sizeof body, SCHEMA(RECORD("R%u", FIELD("a", "int"))), i);
        snprintf(id, sizeof id, "{\"id\":%u,", i + 1);
        expect(node, "POST", target, body, 200, id);
        snprintf(target, sizeof target, "/schemas/ids/%u", i + 1);
        expect(node % 3 + 1, "GET", target, "", 200, "\"schema\":\"{");
        snprintf(target, sizeof target, "/subjects/s%u/versions/latest", i);
        expect((node + 1) % 3 + 1, "GET", target, "", 200, "\"version\":1");
    }
}

/* All nodes register different schemas for one subject. Each new version must fit the one before it, whoever was
 * first. */
static void registrations_at_the_same_time_get_an_order(void **state)
{
    uint32_t sent[4];
    unsigned ok = 0;
    expect(1, "POST", "/subjects/s/versions", SCHEMA(RECORD("R", FIELD("a", "int"))), 200, "\"id\":1,");
    for (unsigned node = 1; node <= 3; node++) {
        char body[512];
        /* each of these fits the first version, and none fits another of them */
        snprintf(body, sizeof body, SCHEMA(RECORD("R", "%s")),
                 node == 1   ? FIELD("a", "long")
                 : node == 2 ? FIELD("a", "float")
                             : FIELD("a", "int") "," FIELD_DEFAULT("b", "int", "1"));
        sent[node] = send_request(node, "POST", "/subjects/s/versions", body);
    }
    for (unsigned node = 1; node <= 3; node++) {
        unsigned status = wait_answer(node, sent[node]);
        assert_true(status == 200 || status == 409);
        ok += status == 200;
    }
    assert_in_range(ok, 1, 2); /* a float reads a long */
    expect(2, "GET", "/subjects/s/versions", "", 200, ok == 1 ? "[1,2]" : "[1,2,3]");
}

static void what_clients_send_is_understood(void **state)
{
    const char *schema = SCHEMA(RECORD("Order", FIELD("id", "long")));
    expect(1, "GET", "/associations/resources/-/topic?resourceType=topic", "", 404, "error_code");
    expect(1, "POST", "/subjects/shop%2Forder.avsc/versions?normalize=False", schema, 200, "\"id\":1,");
    expect(1, "POST", "/subjects/shop%2Forder.avsc?normalize=False&deleted=True", schema, 200,
           "\"subject\":\"shop/order.avsc\"");
    expect(1, "GET", "/schemas/ids/1?subject=&format=", "", 200, "\"schema\":");
    expect(1, "GET", "/schemas/ids/1/versions", "", 200, "[{\"subject\":\"shop/order.avsc\",\"version\":1}]");
    expect(1, "GET", "/schemas?subjectPrefix=shop", "", 200, "[{\"subject\":\"shop/order.avsc\"");
    expect(1, "POST", "/subjects/b/versions",
           "{\"schema\":\"\\\"int\\\"\",\"schemaType\":null,\"references\":null,\"metadata\":null,\"ruleSet\":null}",
           200, "\"id\":2,");
    expect(1, "POST", "/subjects/b/versions",
           "{\"schema\":\"\\\"int\\\"\",\"metadata\":{\"properties\":{\"a\":\"b\"}}}", 200, "\"id\":3,");
    expect(1, "GET", "/subjects/b/versions/2", "", 200,
           "\"metadata\":{\"properties\":{\"a\":\"b\"}},\"schema\":\"\\\"int\\\"\"");
    expect(1, "GET", "/subjects/b/versions/2/schema", "", 200, "\"int\"");
}

/* Python's clients send a descriptor and want it back, Java's send the text. */
static void protobuf_and_json_schemas_are_known_too(void **state)
{
    expect(1, "GET", "/schemas/types", "", 200, "[\"AVRO\",\"PROTOBUF\",\"JSON\"]");
    expect(1, "POST", "/subjects/p/versions",
           "{\"schemaType\":\"PROTOBUF\",\"schema\":\"syntax=\\\"proto3\\\"; message M { int32 a = 1; }\"}", 200,
           "\"id\":1,");
    expect(1, "GET", "/schemas/ids/1", "", 200,
           "\"schemaType\":\"PROTOBUF\",\"schema\":\"syntax = \\\"proto3\\\";\\n\\nmessage M {");
    expect(1, "GET", "/schemas/ids/1?format=serialized", "", 200, "\"schema\":\"Ig4KAU0SCQoBYRgBIAEoBWIGcHJvdG8z\"");
    expect(1, "POST", "/subjects/j/versions", "{\"schemaType\":\"JSON\",\"schema\":\"{\\\"type\\\":\\\"string\\\"}\"}",
           200, "\"id\":2,");
    expect(1, "POST", "/subjects/j/versions", "{\"schemaType\":\"JSON\",\"schema\":\"{\\\"type\\\":\\\"null\\\"}\"}",
           409, "may have the type string");
    expect(1, "POST", "/subjects/j/versions", SCHEMA("\\\"int\\\""), 409, "the format was JSON and is AVRO now");
}

static void errors_have_the_codes_that_clients_know(void **state)
{
    static const struct {
        const char *method;
        const char *target;
        const char *body;
        unsigned status;
        const char *part;
    } cases[] = {
        {"GET", "/subjects/x/versions", "", 404, "{\"error_code\":40401,"},
        {"GET", "/subjects/s/versions/9", "", 404, "{\"error_code\":40402,"},
        {"GET", "/subjects/s/versions/no", "", 422, "{\"error_code\":42202,"},
        {"GET", "/schemas/ids/9", "", 404, "{\"error_code\":40403,"},
        {"POST", "/subjects/s", SCHEMA("\\\"long\\\""), 404, "{\"error_code\":40403,"},
        {"POST", "/subjects/s/versions", SCHEMA("\\\"string\\\""), 409, "{\"error_code\":40901,"},
        {"POST", "/subjects/s/versions", SCHEMA("strin"), 422,
         "{\"error_code\":42201,\"message\":\"Invalid schema: line 1"},
        {"POST", "/subjects/s/versions", "{", 422, "the request is not a JSON object: line 1"},
        {"POST", "/subjects/s/versions", "{\"schema\":\"\",\"schemaType\":\"XML\"}", 422, "Invalid schema type XML"},
        {"POST", "/subjects/s/versions",
         "{\"schema\":\"\\\"int\\\"\",\"references\":[{\"name\":\"a\",\"subject\":\"b\",\"version\":1}]}", 422,
         "no schema reference found for subject \\\"b\\\" and version 1"},
        {"PUT", "/config/s", "{\"compatibility\":\"SOME\"}", 422, "{\"error_code\":42203,"},
        {"GET", "/config/s", "", 404, "{\"error_code\":40408,"},
        {"GET", "/config/s?defaultToGlobal=true", "", 200, "\"BACKWARD\""},
        {"GET", "/mode/s", "", 404, "{\"error_code\":40409,"},
        {"DELETE", "/subjects/s?permanent=true", "", 404, "{\"error_code\":40405,"},
        {"DELETE", "/subjects/s/versions/1?permanent=true", "", 404, "{\"error_code\":40407,"},
        {"GET", "/subjects/%zz/versions", "", 404, "{\"error_code\":404,"},
        {"PATCH", "/subjects", "", 404, "{\"error_code\":404,"},
    };
    expect(1, "POST", "/subjects/s/versions", SCHEMA("\\\"int\\\""), 200, "\"id\":1,");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        expect(1, cases[i].method, cases[i].target, cases[i].body, cases[i].status, cases[i].part);
    }
}

static void references_are_followed_and_protected(void **state)
{
    expect(1, "POST", "/subjects/address/versions", SCHEMA(RECORD("Address", FIELD("city", "string"))), 200,
           "\"id\":1,");
    expect(
        1, "POST", "/subjects/order/versions",
        "{\"schema\":\"" RECORD("Order", FIELD("to", "Address")) "\",\"references\":[{\"name\":\"Address\",\"subject\":"
                                                                 "\"address\",\"version\":-1}]}",
        200, "\"id\":2,");
    expect(1, "GET", "/schemas/ids/2", "", 200,
           "\"references\":[{\"name\":\"Address\",\"subject\":\"address\",\"version\":1}]");
    expect(1, "GET", "/subjects/address/versions/1/referencedby", "", 200, "[2]");
    expect(1, "DELETE", "/subjects/address", "", 422, "{\"error_code\":42206,");
    expect(1, "DELETE", "/subjects/order", "", 200, "[1]");
    expect(1, "DELETE", "/subjects/order?permanent=true", "", 200, "[1]");
    expect(1, "DELETE", "/subjects/address/versions/latest", "", 200, "1");
    expect(1, "GET", "/subjects", "", 200, "[]");
    expect(1, "GET", "/subjects?deleted=true", "", 200, "[\"address\"]");
    expect(1, "GET", "/schemas?deleted=true&texts=false", "", 200, "\"deleted\":true}]");
}

static void levels_and_modes_are_obeyed(void **state)
{
    const char *none = SCHEMA(RECORD("R", ""));
    const char *with_default = SCHEMA(RECORD("R", FIELD_DEFAULT("a", "int", "1")));
    const char *without = SCHEMA(RECORD("R", FIELD("a", "int")));
    expect(1, "POST", "/subjects/s/versions", none, 200, "\"id\":1,");
    expect(1, "PUT", "/config/s", "{\"compatibility\":\"FORWARD\"}", 200, "{\"compatibility\":\"FORWARD\"}");
    expect(1, "POST", "/subjects/s/versions", without, 200, "\"id\":2,");
    expect(1, "POST", "/subjects/s/versions", none, 200, "\"id\":1,"); /* it is registered already */
    expect(1, "PUT", "/config/s", "{\"compatibility\":\"FULL_TRANSITIVE\"}", 200, "FULL_TRANSITIVE");
    expect(1, "POST", "/compatibility/subjects/s/versions", with_default, 200, "\"is_compatible\":true");
    expect(1, "POST", "/compatibility/subjects/s/versions/1", SCHEMA("\\\"int\\\""), 200, "\"is_compatible\":false");
    expect(1, "PUT", "/mode/s", "{\"mode\":\"READONLY\"}", 200, "{\"mode\":\"READONLY\"}");
    expect(1, "POST", "/subjects/s/versions", with_default, 422, "{\"error_code\":42205,");
    expect(1, "DELETE", "/mode/s", "", 200, "{\"mode\":\"READONLY\"}");
    expect(1, "DELETE", "/config/s", "", 200, "{\"compatibilityLevel\":\"FULL_TRANSITIVE\"}");
    expect(1, "PUT", "/mode/i", "{\"mode\":\"IMPORT\"}", 200, "IMPORT");
    expect(1, "POST", "/subjects/i/versions", "{\"schema\":\"\\\"long\\\"\",\"id\":70,\"version\":3}", 200,
           "{\"id\":70,\"version\":3,");
    expect(1, "POST", "/subjects/s/versions", with_default, 200, "{\"id\":71,");
}

static void ids_and_versions_end_at_int32(void **state)
{
    expect(1, "PUT", "/config", "{\"compatibility\":\"NONE\"}", 200, "NONE");
    expect(1, "PUT", "/mode/i", "{\"mode\":\"IMPORT\"}", 200, "IMPORT");
    expect(1, "POST", "/subjects/i/versions", "{\"schema\":\"\\\"long\\\"\",\"id\":2147483646,\"version\":2147483647}",
           200, "\"version\":2147483647,");
    expect(1, "DELETE", "/mode/i", "", 200, "IMPORT");
    expect(1, "POST", "/subjects/i/versions", SCHEMA("\\\"int\\\""), 422, "versions have reached their limit");
    expect(1, "POST", "/subjects/s/versions", SCHEMA("\\\"int\\\""), 200, "\"id\":2147483647,");
    expect(1, "POST", "/subjects/s/versions", SCHEMA("\\\"null\\\""), 422, "ids have reached their limit");
    expect(1, "POST", "/subjects/s/versions", SCHEMA("\\\"long\\\""), 200, "\"id\":2147483646,");
}

/* A text that needs a worker, and the whole state after a restart. */
static void large_schemas_survive_a_restart(void **state)
{
    static char body[200000];
    size_t size = (size_t)snprintf(body, sizeof body,
                                   "{\"schema\":\"{\\\"type\\\":\\\"enum\\\",\\\"name\\\":\\\"E\\\",\\\"symbols\\\":[");
    for (unsigned i = 0; i < 3000; i++) {
        size += (size_t)snprintf(body + size, sizeof body - size, "%s\\\"S%u\\\"", i > 0 ? "," : "", i);
    }
    snprintf(body + size, sizeof body - size, "]}\"}");
    expect(1, "POST", "/subjects/s/versions", body, 200, "\"id\":1,");
    door_kill(&d, 1);
    door_start(&d, 1);
    conns[1] = door_connect(&d, 1);
    expect(1, "GET", "/schemas/ids/1", "", 200, "\\\"S2999\\\"]}\"}");
    expect(1, "POST", "/subjects/s/versions", body, 200, "\"id\":1,");
}

static void without_a_majority_nothing_is_said_to_be_missing(void **state)
{
    expect(1, "POST", "/subjects/s/versions", SCHEMA("\\\"int\\\""), 200, "\"id\":1,");
    expect(3, "GET", "/schemas/ids/1", "", 200, "int");
    door_kill(&d, 1);
    door_kill(&d, 2);
    door_run(&d, 5000);
    expect(3, "GET", "/schemas/ids/1", "", 200, "int");
    expect(3, "GET", "/subjects/s/versions", "", 503, "majority");
    expect(3, "GET", "/schemas/ids/2", "", 503, "majority");
    expect(3, "POST", "/subjects/s/versions", SCHEMA("\\\"long\\\""), 503, "try again");
}

/* ---- scripts ----------------------------------------------------------------------------------------------------- */

/* In @body and @part, ' stands for a quote, and ` for a quote inside a JSON string. */
struct step {
    const char *method;
    const char *target;
    const char *body;
    unsigned status;
    const char *part;
};

static const char *with_quotes(const char *text, char *out)
{
    char *to = out;
    for (; *text != '\0'; text++) {
        if (*text == '`') {
            *to++ = '\\';
        }
        *to++ = (char)(*text == '`' || *text == '\'' ? '"' : *text);
    }
    *to = '\0';
    return out;
}

static void run_steps(const struct step *steps, size_t n)
{
    char body[1024];
    char part[1024];
    for (const struct step *s = steps; s < steps + n; s++) {
        expect(1, s->method, s->target, with_quotes(s->body, body), s->status, with_quotes(s->part, part));
    }
}

#define RUN(steps) run_steps(steps, sizeof(steps) / sizeof((steps)[0]))
#define INT "{'schema':'`int`'}"
#define LONG "{'schema':'`long`'}"
#define FIXED "{'schema':'{`type`:`fixed`,`name`:`F`,`size`:1}'}"
#define REFERS(subject) "{'schema':'[`null`,`F`]','references':[{'name':'F','subject':'" subject "','version':1}]}"
#define LOOSE                                                                                                          \
    "'schema':'{`type`:`record`,`name`:`R`,`fields`:[{`name`:`a`,`type`:[`string`,`null`],`default`:null},"            \
    "{`name`:`b`,`type`:`double`,`default`:``}]}'"
#define EDITION "{'schemaType':'PROTOBUF','schema':'edition = `2023`; message M { int32 a = 1; }'}"

static void contexts_have_their_own_subjects_ids_and_rules(void **state)
{
    static const struct step steps[] = {
        {"POST", "/subjects/s/versions", INT, 200, "'id':1,"},
        {"PUT", "/contexts/.c/mode", "{'mode':'import'}", 200, "{'mode':'IMPORT'}"},
        {"POST", "/subjects/:.c:s/versions", "{'schema':'`long`','id':1,'version':1}", 200, "'id':1,"},
        {"POST", "/contexts/c/subjects/t/versions", "{'schema':'`int`','id':7,'version':1}", 200, "'id':7,"},
        {"GET", "/schemas/ids/1", "", 200, "`int`"},
        {"GET", "/schemas/ids/1?subject=s", "", 200, "`int`"},
        {"GET", "/schemas/ids/1?subject=:.c:s", "", 200, "`long`"},
        {"GET", "/contexts/:.c:/schemas/ids/1/versions", "", 200, "[{'subject':':.c:s','version':1}]"},
        {"GET", "/schemas/ids/7?fetchMaxId=true", "", 200, "'maxId':7,"},
        {"GET", "/contexts/.d/schemas/ids/7", "", 404, "40403"},
        {"GET", "/contexts", "", 200, "['.','.c']"},
        {"GET", "/contexts?contextPrefix=.c", "", 200, "['.c']"},
        {"GET", "/subjects", "", 200, "['s',':.c:s',':.c:t']"},
        {"GET", "/contexts/./subjects", "", 200, "['s']"},
        {"GET", "/contexts/.c/subjects?subjectPrefix=t", "", 200, "[':.c:t']"},
        {"GET", "/subjects?subjectPrefix=:*:s", "", 200, "['s',':.c:s']"},
        {"GET", "/subjects/:.:s/versions/1", "", 200, "'subject':'s'"},
        {"PUT", "/mode/:.c:", "{'mode':'READONLY'}", 200, "READONLY"},
        {"POST", "/subjects/:.c:u/versions", FIXED, 422, "42205"},
        {"DELETE", "/subjects/:.c:s", "", 422, "42205"},
        {"PUT", "/config/:.c:s?force=false", "{'compatibility':'NONE'}", 422, "42205"},
        {"PUT", "/mode/:.c:u", "{'mode':'READWRITE'}", 200, "READWRITE"},
        {"POST", "/subjects/:.c:u/versions", FIXED, 200, "'id':8,"},
        {"PUT", "/mode", "{'mode':'READONLY_OVERRIDE'}", 200, "READONLY_OVERRIDE"},
        {"DELETE", "/subjects/:.c:u", "", 422, "42205"},
        {"DELETE", "/mode", "", 200, "READONLY_OVERRIDE"},
        {"DELETE", "/mode/:.c:", "", 200, "READONLY"},
        {"POST", "/subjects/:.c:v/versions", REFERS("u"), 200, "'id':9,"},
        {"GET", "/schemas/ids/9", "", 200, "'subject':':.c:u'"},
        {"POST", "/subjects/v/versions", REFERS("u"), 422, "no schema reference found"},
        {"PUT", "/config/:.c", "{'compatibility':'none'}", 200, "{'compatibility':'NONE'}"},
        {"POST", "/subjects/:.c:s/versions", FIXED, 200, "'id':8,"},
        {"POST", "/subjects/s/versions", FIXED, 409, "40901"},
        {"POST", "/subjects/:.c:/versions", INT, 422, "42208"},
        {"GET", "/contexts/a:b/subjects", "", 400, "cannot contain"},
        {"DELETE", "/contexts/.c", "", 422, "42211"},
        {"PUT", "/config/:.e:", "{'compatibility':'FULL'}", 200, "FULL"},
        {"DELETE", "/contexts/.e", "", 204, ""},
        {"GET", "/contexts", "", 200, "['.','.c']"},
        {"GET", "/schemas/ids/7", "", 200, "'guid':'"},
    };
    char target[128];

    RUN(steps);
    snprintf(target, sizeof target, "/schemas/guids/%.36s/ids", strstr(answer, "guid\":\"") + strlen("guid\":\""));
    expect(1, "GET", target, "", 200, "[{\"context\":\".\",\"id\":1},{\"context\":\".c\",\"id\":7}]");
}

static void parameters_work_or_are_refused(void **state)
{
    static const struct step steps[] = {
        {"POST", "/subjects/c/versions", INT, 200, ""},
        {"POST", "/subjects/a/versions", INT, 200, ""},
        {"POST", "/subjects/b/versions", INT, 200, ""},
        {"POST", "/subjects/a/versions", LONG, 200, ""},
        {"GET", "/subjects?offset=1&limit=1", "", 200, "['b']"},
        {"GET", "/subjects?offset=1&limit=-1&deleted_only=False&subjectPrefix=", "", 200, "['b','c']"},
        {"GET", "/subjects?limit=0", "", 200, "[]"},
        {"GET", "/subjects/a/versions?offset=1", "", 200, "[2]"},
        {"GET", "/schemas/ids/1/subjects?offset=2", "", 200, "['c']"},
        {"GET", "/schemas/ids/1/versions?limit=1", "", 200, "[{'subject':'a','version':1}]"},
        {"GET", "/contexts?offset=1", "", 200, "[]"},
        {"DELETE", "/subjects/a/versions/1", "", 200, "1"},
        {"DELETE", "/subjects/b", "", 200, "[1]"},
        {"GET", "/subjects?deletedOnly=true", "", 200, "['b']"},
        {"GET", "/subjects/a/versions?deletedOnly=true", "", 200, "[1]"},
        {"GET", "/subjects/a/versions?deletedAsNegative=true", "", 200, "[-1,2]"},
        {"POST", "/subjects/b?deleted=true", LONG, 404, "40403"},
        {"POST", "/compatibility/subjects/a/versions?verbose=false", INT, 200, "{'is_compatible':false}"},
        {"POST", "/subjects/f/versions", FIXED, 200, ""},
        {"POST", "/subjects/g/versions", REFERS("f"), 200, ""},
        {"GET", "/subjects/g/versions/1/schema?format=resolved", "", 200, "['null',{'type':'fixed','name':'F'"},
        {"GET", "/subjects/f/versions/1/referencedby?offset=1", "", 200, "[]"},
        {"GET", "/subjects?limit=ten", "", 400, "must be a number"},
        {"GET", "/subjects?deleted=yes", "", 400, "must be true or false"},
        {"DELETE", "/subjects/b?permanent", "", 400, "has no value"},
        {"DELETE", "/subjects/b?permament=true", "", 400, "`permament` is not supported"},
        {"GET", "/schemas/ids/1?findTags=PII", "", 400, "`findTags` is not supported"},
        {"GET", "/schemas/ids/1?format=ignore_extensions", "", 400, "default, resolved or serialized"},
        {"DELETE", "/mode?recursive=true", "", 400, "`recursive` is not supported"},
        {"POST", "/subjects/a/versions?force=true", FIXED, 400, "force=true is not supported"},
        {"POST", "/subjects/a/versions", "{'schema':'`long`','schemaTagsToAdd':[{}]}", 422, "`schemaTagsToAdd`"},
        {"POST", "/subjects/a/versions", "{'schema':'`long`','references':'f'}", 422, "not a list"},
        {"POST", "/subjects/a/versions", "{'schema':'`double`','version':9}", 422, "the next one is 3"},
        {"POST", "/subjects/a/versions", "{'schema':'`double`','version':3}", 200, "'version':3"},
        {"POST", "/subjects/p/versions", /* the descriptor of an editions file with feature number 15 */
         "{'schemaType':'PROTOBUF','schema':'CgdtLnByb3RvEgRzaG9wIhgKAU0SEwoBYRgBIAEoBUIFqgECeAJSAWFiCGVkaXRpb25zcOgH'"
         "}",
         422, "feature that is not supported"},
        {"POST", "/subjects/%ff/versions", INT, 422, "42208"},
        {"PUT", "/config/a%0a", "{'compatibility':'NONE'}", 422, "42208"},
        {"PUT", "/config/a", "{'compatibility':'NONE','alias':'b'}", 422, "`alias` is not supported"},
        {"PUT", "/config/a", "{'validateFields':true}", 422, "`validateFields` is not supported"},
        {"DELETE", "/config/a", "", 404, "40401"},
        {"PUT", "/mode/a?force=false", "{'mode':'IMPORT'}", 422, "42205"},
        {"PUT", "/mode/a?force=true", "{'mode':'IMPORT'}", 200, "IMPORT"},
    };
    RUN(steps);
}

static void normalization_can_be_configured(void **state)
{
    static const struct step steps[] = {
        {"POST", "/subjects/s/versions", "{'schema':'{`type`:`int`,`y`:1,`x`:2}'}", 200, "'version':1"},
        {"PUT", "/config", "{'normalize':true}", 200, "{'normalize':true}"},
        {"GET", "/config", "", 200, "{'compatibilityLevel':'BACKWARD','normalize':true}"},
        {"POST", "/subjects/s", "{'schema':'{`type`:`int`,`y`:1,`x`:2}'}", 200, "'version':1"},
        {"POST", "/subjects/t/versions", "{'schema':'{`type`:`int`,`x`:2,`y`:1}'}", 200, "'version':1"},
        {"POST", "/subjects/t/versions?normalize=False", "{'schema':'{`type`:`int`,`y`:1,`x`:2}'}", 200, "'version':1"},
        {"PUT", "/config/t", "{'normalize':false,'alias':null}", 200, "{'normalize':false}"},
        {"POST", "/subjects/t/versions", "{'schema':'{`type`:`int`,`y`:1,`x`:2}'}", 200, "'version':2"},
        {"DELETE", "/config/t", "", 200, "'normalize':false"},
        {"GET", "/config/t", "", 404, "40408"},
    };
    RUN(steps);
}

static void new_versions_inherit_metadata_and_rules(void **state)
{
    static const struct step steps[] = {
        {"POST", "/subjects/s/versions",
         "{'schema':'`int`','metadata':{'properties':{'major':'1','confluent:version':'1'}},"
         "'ruleSet':{'domainRules':[]}}",
         200, "'id':1,"},
        {"POST", "/subjects/s", INT, 200, "'version':1,"},
        {"POST", "/subjects/s/versions", LONG, 200, "'confluent:version':'2'}},'ruleSet':{'domainRules':[]}"},
        {"POST", "/subjects/s/versions", LONG, 200, "{'id':2,'version':2,"},
        {"POST", "/subjects/s/versions", "{'schema':'`long`','metadata':{'properties':{'major':'2'}}}", 200,
         "'ruleSet':{'domainRules':[]}"},
        {"GET", "/subjects/s/metadata?key=major&value=1", "", 200, "'version':2,"},
        {"GET", "/subjects/s/metadata?key=major&key=confluent:version&value=1&value=1", "", 200, "'version':1,"},
        {"GET", "/subjects/s/metadata?key=major&value=3", "", 404, "40403"},
        {"GET", "/subjects/s/metadata?key=major", "", 400, "needs one parameter"},
    };
    RUN(steps);
}

#define INT_WITH(fields) "{'schema':'`int`'," fields "}"
#define RULES(rules) INT_WITH("'ruleSet':{'domainRules':[" rules "]}")
#define NUMBERED(version) INT_WITH("'metadata':{'properties':{'confluent:version':'" version "'}}")

static void malformed_metadata_and_rules_are_refused(void **state)
{
    static const struct step steps[] = {
        {"POST", "/subjects/s/versions", INT_WITH("'metadata':{'properties':7}"), 422, "must map names"},
        {"POST", "/subjects/s/versions", INT_WITH("'metadata':{'tags':{'a':'PII'}}"), 422, "must map paths"},
        {"POST", "/subjects/s/versions", INT_WITH("'metadata':{'owner':'x'}"), 422, "`owner`"},
        {"POST", "/subjects/s/versions", INT_WITH("'ruleSet':{'bogus':1}"), 422, "`bogus`"},
        {"POST", "/subjects/s/versions", RULES("7"), 422, "42210"},
        {"POST", "/subjects/s/versions", RULES("{'name':'x','type':'CEL','kind':'NONSENSE'}"), 422, "`kind`"},
        {"POST", "/subjects/s/versions", RULES("{'name':'x','type':'CEL','mode':'UPGRADE'}"), 422, "`mode`"},
        {"POST", "/subjects/s/versions", RULES("{'name':'x','type':'CEL'},{'name':'x','type':'CEL'}"), 422,
         "same name"},
        {"POST", "/subjects/s/versions",
         RULES("{'name':'x','type':'ENCRYPT','kind':'TRANSFORM','mode':'WRITEREAD','tags':['PII'],'params':{'a':'b'},"
               "'expr':null,'onFailure':'ERROR,NONE','disabled':false}"),
         200, "'id':1,"},
        {"PUT", "/mode/old", "{'mode':'IMPORT'}", 200, "IMPORT"},
        {"POST", "/subjects/old/versions", INT_WITH("'id':5,'version':1,'ruleSet':{'bogus':1}"), 200, "'id':5,"},
    };
    RUN(steps);
}

static void the_version_property_has_the_real_version(void **state)
{
    static const struct step steps[] = {
        {"POST", "/subjects/s/versions", NUMBERED("5"), 200, "'confluent:version':'1'"},
        {"POST", "/subjects/s/versions", NUMBERED("5"), 200, "'version':1,"},
        {"POST", "/subjects/s/versions", NUMBERED("2"), 200, "'version':2,"},
        {"POST", "/subjects/s", NUMBERED("1"), 200, "'version':1,"},
    };
    RUN(steps);
}

static void a_guid_can_be_repeated_but_not_chosen(void **state)
{
    char body[128];

    expect(1, "POST", "/subjects/s/versions", "{\"schema\":\"\\\"int\\\"\",\"guid\":null}", 200, "\"id\":1,");
    snprintf(body, sizeof body, "{\"schema\":\"\\\"int\\\"\",\"%.44s}", strstr(answer, "guid\":\""));
    expect(1, "POST", "/subjects/t/versions", body, 200, "\"id\":1,");
    body[strlen(body) - 3] = 'x';
    expect(1, "POST", "/subjects/u/versions", body, 422, "cannot be chosen");
}

static void the_subject_chooses_among_schemas_with_one_id(void **state)
{
    static const struct step steps[] = {
        {"POST", "/subjects/s/versions", INT, 200, "'id':1,"},
        {"PUT", "/contexts/.c/mode", "{'mode':'IMPORT'}", 200, "IMPORT"},
        {"POST", "/subjects/:.c:t/versions", "{'schema':'`long`','id':1,'version':1}", 200, "'id':1,"},
        {"GET", "/schemas/ids/1?subject=s", "", 200, "`int`"},
        {"GET", "/schemas/ids/1?subject=t", "", 200, "`long`"},
        {"GET", "/schemas/ids/1?subject=other", "", 200, "`int`"},
    };
    RUN(steps);
}

static void loose_defaults_can_be_imported_and_then_used(void **state)
{
    static const struct step steps[] = {
        {"POST", "/subjects/s/versions", "{" LOOSE "}", 422, "field b: the default"},
        {"POST", "/compatibility/subjects/s/versions", "{" LOOSE "}", 422, "42201"},
        {"PUT", "/mode/s", "{'mode':'IMPORT'}", 200, ""},
        {"POST", "/subjects/s/versions", "{" LOOSE ",'id':50,'version':1}", 200, "'id':50,"},
        {"DELETE", "/mode/s", "", 200, ""},
        {"POST", "/subjects/s/versions", "{" LOOSE "}", 200, "'id':50,"},
        {"POST", "/subjects/s", "{" LOOSE "}", 200, "'id':50,"},
        {"POST", "/subjects/s/versions", "{'schema':'{`type`:`record`,`name`:`R`,`fields`:[]}'}", 200, "'version':2,"},
    };
    RUN(steps);
}

static void deletion_respects_references_as_confluent_does(void **state)
{
    static const struct step steps[] = {
        {"PUT", "/config/f", "{'compatibility':'NONE'}", 200, ""},
        {"POST", "/subjects/f/versions", FIXED, 200, ""},
        {"POST", "/subjects/g/versions", REFERS("f"), 200, "'id':2,"},
        {"DELETE", "/subjects/g", "", 200, "[1]"},
        {"GET", "/subjects/f/versions/1/referencedby", "", 200, "[]"},
        {"GET", "/subjects/f/versions/1/referencedby?deleted=true", "", 200, "[2]"},
        {"POST", "/subjects/f/versions", REFERS("f"), 200, "'version':2,"},
        {"DELETE", "/subjects/f/versions/1", "", 422, "42206"},
        {"DELETE", "/subjects/f", "", 200, "[1,2]"},
        {"DELETE", "/subjects/f?permanent=true", "", 422, "42206"},
        {"POST", "/subjects/g?deleted=true", REFERS("f"), 200, "'deleted':true"},
        {"POST", "/subjects/g/versions", REFERS("f"), 422, "no schema reference found"},
        {"DELETE", "/subjects/g?permanent=true", "", 200, "[1]"},
        {"GET", "/config/f", "", 200, "NONE"},
        {"DELETE", "/subjects/f?permanent=true", "", 200, "[1,2]"},
        {"GET", "/config/f", "", 404, "40408"},
        {"POST", "/subjects/f/versions", EDITION, 200, "{'id':3,'version':1,"},
    };
    RUN(steps);
}

#define KEKS "/dek-registry/v1/keks"
#define KEK(more) "{\"name\":\"k\",\"kmsType\":\"t\",\"kmsKeyId\":\"i\"" more "}"
#define DEK(more) "{\"encryptedKeyMaterial\":\"AAAA\"" more "}"

static void keys_follow_confluents_api(void **state)
{
    expect(1, "GET", KEKS "/k?deleted=False", "", 404, "40470");
    expect(1, "POST", KEKS "/k/deks/s", DEK(""), 404, "40470");
    expect(1, "POST", KEKS, KEK(",\"shared\":true"), 422, "never unwraps");
    expect(1, "POST", KEKS, KEK(",\"kmsProps\":{\"token.id\":\"x\"}"), 422, "credential");
    expect(1, "POST", KEKS, "{\"name\":\"a/b\",\"kmsType\":\"t\",\"kmsKeyId\":\"i\"}", 422, "42271");
    expect(1, "POST", KEKS, "[", 422, "not a JSON object");
    expect(1, "POST", KEKS, KEK(",\"shared\":false,\"doc\":\"d\",\"kmsProps\":{\"a\":\"b\"}"), 200, "\"ts\":");
    expect(2, "GET", KEKS "/k", "", 200, "\"kmsProps\":{\"a\":\"b\"},\"doc\":\"d\",\"shared\":false");
    expect(3, "POST", KEKS, KEK(""), 409, "40971");
    expect(3, "POST", KEKS "?context=.c", KEK(""), 409, "40971");
    expect(3, "GET", KEKS "/k?deleted=False&context=.c", "", 200, "\"name\":\"k\"");

    expect(1, "POST", KEKS "/k/deks", DEK(""), 422, "subject");
    expect(1, "POST", KEKS "/k/deks/s", "{}", 422, "encryptedKeyMaterial");
    expect(1, "POST", KEKS "/k/deks/s", "{\"encryptedKeyMaterial\":\"!\"}", 422, "base64");
    expect(1, "POST", KEKS "/k/deks/s", DEK(",\"keyMaterial\":\"AAAA\""), 422, "keyMaterial");
    expect(1, "POST", KEKS "/k/deks/s", DEK(",\"subject\":\"t\""), 422, "differs");
    expect(1, "POST", KEKS "/k/deks/s", DEK(",\"version\":0"), 422, "version");
    expect(1, "POST", KEKS "/k/deks/s", DEK(",\"algorithm\":\"DES\""), 422, "algorithm");
    expect(1, "POST", KEKS "/k/deks", DEK(",\"subject\":\"a/b\""), 200, "\"version\":1,\"algorithm\":\"AES256_GCM\"");
    expect(2, "POST", KEKS "/k/deks/a%2Fb", DEK(""), 409, "40971");
    for (unsigned node = 1; node <= 2; node++) {
        expect(node, "POST", KEKS "/k/deks/a%2Fb", DEK(",\"version\":3,\"ts\":5"), 200, "\"ts\":5}");
    }
    expect(3, "GET", KEKS "/k/deks/a%2Fb/versions/-1?deleted=True", "", 200, "\"version\":3");
    expect(3, "GET", KEKS "/k/deks/a%2Fb", "", 200, "\"version\":1");
    expect(3, "GET", KEKS "/k/deks/a%2Fb/versions", "", 200, "[1,3]");
    expect(3, "GET", KEKS "/k/deks/a%2Fb/versions/2", "", 404, "40470");
    expect(3, "GET", KEKS "/k/deks/a%2Fb/versions/x", "", 422, "42202");
    expect(3, "GET", KEKS "/k/deks/a%2Fb?algorithm=AES256_SIV", "", 404, "40470");
    expect(1, "POST", "/contexts/.c" KEKS "/k/deks", DEK(",\"subject\":\"s\""), 200, "\":.c:s\"");
    expect(2, "GET", "/contexts/.c" KEKS "/k/deks/s/versions/1", "", 200, "AAAA");
    expect(2, "GET", KEKS "/k/deks", "", 200, "[\":.c:s\",\"a/b\"]");
    expect(2, "GET", KEKS "?subjectPrefix=a", "", 200, "[\"k\"]");
    expect(2, "GET", KEKS "?subjectPrefix=b", "", 200, "[]");
    expect(1, "DELETE", KEKS "/k/deks/a%2Fb?permanent=true", "", 422, "cannot be changed, deleted");
    expect(1, "PUT", KEKS "/k", "{\"shared\":true}", 422, "42205");
    expect(1, "PUT", "/config", "{\"defaultRuleSet\":{\"domainRules\":[]}}", 422, "defaultRuleSet");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_schema_is_known_to_every_node_at_once, open_three, close_all),
        cmocka_unit_test_setup_teardown(registrations_at_the_same_time_get_an_order, open_three, close_all),
        cmocka_unit_test_setup_teardown(what_clients_send_is_understood, open_one, close_all),
        cmocka_unit_test_setup_teardown(protobuf_and_json_schemas_are_known_too, open_one, close_all),
        cmocka_unit_test_setup_teardown(errors_have_the_codes_that_clients_know, open_one, close_all),
        cmocka_unit_test_setup_teardown(references_are_followed_and_protected, open_one, close_all),
        cmocka_unit_test_setup_teardown(levels_and_modes_are_obeyed, open_one, close_all),
        cmocka_unit_test_setup_teardown(ids_and_versions_end_at_int32, open_one, close_all),
        cmocka_unit_test_setup_teardown(large_schemas_survive_a_restart, open_one, close_all),
        cmocka_unit_test_setup_teardown(without_a_majority_nothing_is_said_to_be_missing, open_three, close_all),
        cmocka_unit_test_setup_teardown(contexts_have_their_own_subjects_ids_and_rules, open_one, close_all),
        cmocka_unit_test_setup_teardown(parameters_work_or_are_refused, open_one, close_all),
        cmocka_unit_test_setup_teardown(normalization_can_be_configured, open_one, close_all),
        cmocka_unit_test_setup_teardown(new_versions_inherit_metadata_and_rules, open_one, close_all),
        cmocka_unit_test_setup_teardown(malformed_metadata_and_rules_are_refused, open_one, close_all),
        cmocka_unit_test_setup_teardown(the_version_property_has_the_real_version, open_one, close_all),
        cmocka_unit_test_setup_teardown(a_guid_can_be_repeated_but_not_chosen, open_one, close_all),
        cmocka_unit_test_setup_teardown(the_subject_chooses_among_schemas_with_one_id, open_one, close_all),
        cmocka_unit_test_setup_teardown(loose_defaults_can_be_imported_and_then_used, open_one, close_all),
        cmocka_unit_test_setup_teardown(deletion_respects_references_as_confluent_does, open_one, close_all),
        cmocka_unit_test_setup_teardown(keys_follow_confluents_api, open_three, close_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
