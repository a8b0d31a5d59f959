/* Walks every row and case of calls.def, so that a new one is tested without a change here. What each of them needs is
 * tested by tests/integration/rights.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/service_bulk.h"
#include "proto/native/forward.pb-c.h"
#include "proto/native/merge.h"
#include "proto/native/queue.pb-c.h"
#include "tests/unit/node/fixture/access_calls.h"

static const char *const case_names[CALL_CASES] = {
    "",
#define CASE(call, name, ...) #name,
#include "proto/native/calls.def"
};

/* One request for each case, and one for each call to which no case applies. */
static ProtobufCMessage *requests[CALL_INDEXES + CALL_CASES];
static size_t n_requests;
static bool has_call[CALL_INDEXES];
static bool has_case[CALL_CASES];
static struct door d;

static void keep_if_first(const ProtobufCMessage *m)
{
    struct call_row row = call_row_for(m);
    bool *has = row.applied != CALL_CASE_NONE ? &has_case[row.applied] : &has_call[call_index(row.call)];

    if (!*has) {
        *has = true;
        requests[n_requests++] = message_copy(m);
    }
}

/* Tries the values that the conditions of cases ask for, in one field of an otherwise empty request. */
static void try_field(const ProtobufCMessageDescriptor *type, const ProtobufCFieldDescriptor *f)
{
    static const char *const texts[] = {"x", "create", "DELETE"};
    static const int32_t numbers[] = {1, 2, 3, -1};
    ProtobufCMessage *m = message_new(type);
    void *value = (char *)m + f->offset;

    if (f->label == PROTOBUF_C_LABEL_REPEATED && f->type == PROTOBUF_C_TYPE_MESSAGE) {
        assert_non_null(message_add(m, f->name));
        keep_if_first(m);
        message_free(m);
        return;
    }
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        const char *text = texts[i % (sizeof texts / sizeof texts[0])];

        if (f->type == PROTOBUF_C_TYPE_STRING && f->label == PROTOBUF_C_LABEL_REPEATED) {
            *(const char ***)value = &text;
            *message_list(m, f->name).n = 1;
        } else if (f->type == PROTOBUF_C_TYPE_STRING) {
            *(const char **)value = text;
        } else if (f->type == PROTOBUF_C_TYPE_BYTES && f->label != PROTOBUF_C_LABEL_REPEATED) {
            *(ProtobufCBinaryData *)value = (ProtobufCBinaryData){1, (uint8_t *)(uintptr_t)text};
        } else if (field_item_size(f) == sizeof(int32_t) && f->label != PROTOBUF_C_LABEL_REPEATED) {
            *(int32_t *)value = numbers[i];
        }
        keep_if_first(m);
    }
    free(m);
}

static int setup(void **state)
{
    Cairn__Native__DeadLettersRequest two_fields = CAIRN__NATIVE__DEAD_LETTERS_REQUEST__INIT;

    for (const struct call_row *row = call_rows; row < call_rows + CALL_INDEXES; row++) {
        if (row->request != NULL) {
            void *empty = message_new(row->request);
            keep_if_first(empty);
            free(empty);
        }
        for (unsigned i = 0; row->request != NULL && i < row->request->n_fields; i++) {
            try_field(row->request, &row->request->fields[i]);
        }
    }
    two_fields.action = 1;
    two_fields.max_letters = 1;
    keep_if_first(&two_fields.base);
    door_defaults(&d);
    d.console = true;
    door_open(&d, 3);
    return 0;
}

static int teardown(void **state)
{
    for (size_t i = 0; i < n_requests; i++) {
        message_free(requests[i]);
    }
    door_close(&d);
    return 0;
}

static void expect(bool holds, const ProtobufCMessage *m, const char *what)
{
    struct call_row row = call_row_for(m);

    if (!holds) {
        fail_msg("%s %s: %s", row.name, case_names[row.applied], what);
    }
}

static void every_row_and_case_applies_to_some_request(void **state)
{
    for (size_t i = 0; i < CALL_INDEXES; i++) {
        if (call_rows[i].request != NULL && !has_call[i]) {
            fail_msg("all requests of %s have a case", call_rows[i].name);
        }
    }
    for (size_t i = CALL_CASE_NONE + 1; i < CALL_CASES; i++) {
        if (!has_case[i]) {
            fail_msg("no request has the case %s", case_names[i]);
        }
    }
}

static void messages_have_the_fields_that_their_routes_use(void **state)
{
    for (size_t i = 0; i < n_requests; i++) {
        ProtobufCMessage *m = requests[i];
        struct call_row row = call_row_for(m);
        const char *first = row.request->n_fields > 0 ? row.request->fields->name : "";
        bool names_group = strncmp(first, "group", strlen("group")) == 0 || strcmp(first, "offsets") == 0;

        expect(row.route != CALL_ROUTE_GROUP || names_group, m, "the first field is not the group");
        expect(row.route != CALL_ROUTE_TRANSACTION || strcmp(first, "transactional_id") == 0, m,
               "the first field is not the transactional id");
        expect(row.route != CALL_ROUTE_COORDINATORS ||
                   protobuf_c_message_descriptor_get_field_by_name(row.response, "covered") != NULL,
               m, "the response lacks \"covered\"");
    }
}

static void only_these_requests_are_never_repeated(void **state)
{
    char found[1024] = "";

    for (size_t i = 0; i < n_requests; i++) {
        ProtobufCMessage *m = requests[i];
        struct call_row row = call_row_for(m);
        size_t n = strlen(found);

        if (row.retry == CALL_RETRY_ONCE) {
            (void)snprintf(found + n, sizeof found - n, " %s", row.applied != 0 ? case_names[row.applied] : row.name);
        }
    }
    assert_string_equal(found, " AUTHENTICATE PRODUCE CREATE_TOPIC CREATE_PARTITIONS ADD_HELD_PARTITIONS"
                               " RELEASE_PARTITIONS DELETE_TOPIC undelete_topic"
                               " purge_topic DELETE_GROUPS QUEUE_FETCH MOVE_PARTITIONS recover_with_loss FORWARD"
                               " change_restore create_or_delete_mirror CHECK_MIRROR ALTER_ACCESS"
                               " delete_from_registry take_some_dead_letters");
}

static void too_many_groups_or_partitions_are_refused(void **state)
{
    static void *items[SERVICE_ITEMS_MAX + 1];
    struct door_conn *c = door_connect(&d, 1);

    for (size_t i = 0; i < n_requests; i++) {
        ProtobufCMessage *m = requests[i];
        struct call_row row = call_row_for(m);
        bool of_groups = (row.flags & CALL_FLAG_GROUPS) != 0;

        if (of_groups || (row.flags & CALL_FLAG_PARTITIONS) != 0) {
            struct message_list list = message_list(m, of_groups ? "groups" : "partitions");
            void *item = of_groups ? strdup("") : message_new(list.kind);
            void **array = *list.array;
            size_t n = *list.n;

            *list.array = items;
            for (*list.n = 0; *list.n <= (of_groups ? SERVICE_ITEMS_MAX : SERVICE_PARTS_MAX); ++*list.n) {
                items[*list.n] = item;
            }
            int status = access_call(c, row.call, m);
            *list.array = array;
            *list.n = n;
            free(item);
            expect(status == ERR_TOO_BIG, m, "it has no limit");
        }
    }
    door_disconnect(c);
}

/* Whether a client of admin.sock needs other nodes, or their addresses, for some request of this call. */
static bool needs_forwarding(uint16_t call)
{
    bool needs = false;

    for (size_t i = 0; i < n_requests; i++) {
        ProtobufCMessage *m = requests[i];
        struct call_row row = call_row_for(m);
        needs |= row.call == call && (row.route == CALL_ROUTE_NODE || row.route == CALL_ROUTE_ALL ||
                                      row.route == CALL_ROUTE_COORDINATORS || (row.flags & CALL_FLAG_ADDRESSES) != 0);
    }
    return needs;
}

/* @first is connected to node 1, and @second as the same user to node 2. Returns how many requests are forbidden. */
static unsigned forward_all(struct door_conn *first, struct door_conn *second)
{
    unsigned forbidden = 0;

    for (size_t i = 0; i < n_requests; i++) {
        ProtobufCMessage *m = requests[i];
        Cairn__Native__ForwardRequest forward = CAIRN__NATIVE__FORWARD_REQUEST__INIT;
        uint16_t call = call_row_for(m).call;

        forward.node = 2;
        forward.call = call;
        forward.message.data = message_pack(m, &forward.message.len);
        struct door_answer *a = door_wait(first, door_send(first, CALL_FORWARD, &forward.base, NULL, 0), 40000);
        assert_non_null(a);
        bool refused = memmem(a->message, a->header.message_length, "forwarded", strlen("forwarded")) != NULL;
        expect(refused != needs_forwarding(call), m, refused ? "it is not forwarded" : "it is forwarded without need");
        expect(a->header.status == (refused ? ERR_INVALID : access_call(second, call, m)), m,
               "its status differs from that of the direct call");
        forbidden += a->header.status == ERR_FORBIDDEN;
        door_answer_free(a);
        free(forward.message.data);
    }
    door_disconnect(first);
    door_disconnect(second);
    return forbidden;
}

static void admin_sock_reaches_all_nodes_that_a_call_needs(void **state)
{
    assert_int_equal(forward_all(door_connect_admin(&d, 1), door_connect_admin(&d, 2)), 0);
}

static void forwarding_grants_no_rights(void **state)
{
    Acl rules[] = {acl_make("u", ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME, "*"),
                   acl_make("u", ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME, "*")};
    struct door_conn *admin = door_connect_admin(&d, 1);

    access_offer_logins(&d);
    rules[1].deny = true;
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rules[i].base, true)), 0);
    }
    assert_int_equal(access_wait(admin, access_send_config(admin, "authorization", "enforce")), 0);
    struct door_conn *first = door_connect(&d, 1);
    struct door_conn *second = door_connect(&d, 2);
    assert_int_equal(access_login(first, "u", 1), 0);
    assert_int_equal(access_login(second, "u", 1), 0);
    assert_true(forward_all(first, second) > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_row_and_case_applies_to_some_request),
        cmocka_unit_test(messages_have_the_fields_that_their_routes_use),
        cmocka_unit_test(only_these_requests_are_never_repeated),
        cmocka_unit_test(too_many_groups_or_partitions_are_refused),
        cmocka_unit_test(admin_sock_reaches_all_nodes_that_a_call_needs),
        cmocka_unit_test(forwarding_grants_no_rights),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
