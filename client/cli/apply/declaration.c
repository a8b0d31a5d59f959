/* Finds and reads the files, and collects what the readers of both formats declare. */
#include "client/cli/apply/declaration.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/auth/acl_text.h"
#include "proto/auth/sasl.h"
#include "proto/base/text.h"
#include "proto/base/units.h"

#define FOLDER_DEPTH_MAX 16
/* Aliases multiply what is built from them, so the memory for reading is limited by the size of the files. */
#define READING_BASE_BYTES (128u << 20)
#define READING_BYTES_PER_BYTE 128
#define JOINED_MAX_BYTES 1024 /* nodes refuse a longer value of a config */

static struct item *files_read; /* each raises the limit only once */

const char *access_key(const ProtobufCMessage *item)
{
    const Acl *a = (const Acl *)item;
    const Quota *q = (const Quota *)item;

    if (item->descriptor == &cairn__native__quota__descriptor) {
        return apply_format("%u %zu %s%s\n%s", q->kind, strlen(q->user), q->user, q->client, q->address);
    }
    if (item->descriptor == &cairn__native__role_member__descriptor) {
        return apply_format("%s\n%s", ((const RoleMember *)item)->role, ((const RoleMember *)item)->user);
    }
    if (item->descriptor == &cairn__native__admin__descriptor) {
        return ((const Admin *)item)->role;
    }
    /* Without printf(), because there may be 100,000. No name has a newline. */
    char *key = apply_alloc(strlen(a->user) + strlen(a->role) + strlen(a->name) + strlen(a->host) + 8);
    char *end = key;
    *end++ = (char)a->resource;
    *end++ = (char)a->operation;
    *end++ = (char)('0' + a->deny + 2 * a->prefixed);
    end = stpcpy(stpcpy(end, a->role), "\n");
    (void)stpcpy(stpcpy(stpcpy(stpcpy(stpcpy(end, a->user), "\n"), a->name), "\n"), a->host);
    return key;
}

const char *topic_config(const Topic *t, const char *key)
{
    for (size_t i = 0; i < t->n_configs; i++) {
        if (strcmp(t->configs[i]->key, key) == 0 && t->configs[i]->value[0] != '\0') {
            return t->configs[i]->value;
        }
    }
    return NULL;
}

void topic_set_config(Topic *t, const char *key, const char *value)
{
    KeyValue *config = apply_message(&cairn__native__key_value__descriptor);

    config->key = (char *)(uintptr_t)key;
    config->value = (char *)(uintptr_t)value;
    APPEND(t->configs, t->n_configs, config);
}

void declare_item(struct item **table, const struct node *at, const char *what, const char *key, void *value)
{
    const struct item *first = item_find(*table, key);

    if (first != NULL) {
        problem(at, "this %s is already declared at %s:%u", what, first->at->file, first->at->line);
    } else {
        item_add(table, key, value)->at = at;
    }
}

char *declared_value(const struct node *key, const struct node *value)
{
    char number[UNITS_NUMBER_SIZE];
    char *text = apply_copy("", 0);

    for (size_t i = 0; i < (value->type == NODE_LIST ? value->n : 1) && strlen(text) <= JOINED_MAX_BYTES; i++) {
        const struct node *part = value->type == NODE_LIST ? value->items[i] : value;
        if (part->type != NODE_TEXT) {
            problem(key, "the value of \"%s\" must be text or a list. Write the whole key with its dots", key->text);
        } else if (value->type == NODE_LIST && node_is_null(part)) {
            problem(key, "the list of \"%s\" has an entry without a value. Quote \"null\" if it is a name", key->text);
        } else if (i > 0) {
            text = apply_format("%s,%s", text, part->text);
        } else if (!node_is_null(part)) {
            text = text_trim(apply_copy(part->text, strlen(part->text)));
        }
    }
    if (value->type == NODE_LIST && strlen(text) > JOINED_MAX_BYTES) {
        problem(key, "the value of \"%s\" has more than %d bytes", key->text, JOINED_MAX_BYTES);
    }
    if (text_is(key->text, MANAGED_BY) || text_begins(key->text, MANAGED_BY ".")) {
        problem(key, "\"%s\" cannot be declared: cairn apply sets it, from --name", key->text);
    }
    if (text[0] == '\0' && text_is(key->text, "cleanup.policy") && !node_is_null(value)) {
        return apply_format("none"); /* Kafka's empty list */
    }
    if (value->plain && (strcasecmp(text, "true") == 0 || strcasecmp(text, "false") == 0)) {
        return apply_format("%s", tolower((unsigned char)text[0]) == 't' ? "true" : "false");
    }
    char *end;
    double real = strtod(text, &end);
    if (value->plain && *end == '\0' && strstr(text, "e+") != NULL && real > 0 && real < 1e18 &&
        real == (double)(int64_t)real) {
        return apply_format("%.0f", real); /* Helm writes large numbers as 6.048e+08 */
    }
    return units_setting(key->text, text, number) ? apply_format("%s", number) : text;
}

void declare_topic(struct declaration *d, const struct node *at, char *name, uint32_t partitions, uint32_t replication,
                   const struct node *configs)
{
    struct declared_topic *t = apply_alloc(sizeof *t);

    *t = (struct declared_topic){apply_message(&cairn__native__topic_definition__descriptor), configs};
    t->topic->name = name;
    t->topic->partitions = partitions;
    t->topic->replication = replication;
    for (size_t i = 0; i < configs->n; i += 2) {
        const char *value = declared_value(configs->items[i], configs->items[i + 1]);
        if (value[0] != '\0') {
            topic_set_config(t->topic, configs->items[i]->text, value);
        }
    }
    declare_item(&d->topics, at, "topic", name, t);
}

uint32_t declared_word(const char *(*name_of)(uint32_t number), const char *word)
{
    char spelled[32];
    size_t n = 0;

    for (size_t i = 0; word[i] != '\0' && n + 2 < sizeof spelled; i++) {
        if (i > 0 && isupper((unsigned char)word[i]) && islower((unsigned char)word[i - 1])) {
            spelled[n++] = '-';
        }
        spelled[n++] = word[i] == '_' ? '-' : word[i];
    }
    spelled[n] = '\0';
    return access_number_of(name_of, spelled);
}

void declare_acls(struct declaration *d, const struct node *at, const Acl *model, const struct node *operations)
{
    char text[ERRMSG_SIZE];

    if (operations->n == 0) {
        problem(at, "the field \"operations\" is missing");
    }
    if (text_begins(model->user, "User:")) {
        warning(at, "\"User:\" becomes part of the user's name: only Kafka's tools need it");
    }
    if (text_begins(model->user, ACL_ROLE_PREFIX) || text_begins(model->role, ACL_ROLE_PREFIX)) {
        warning(at, "\"" ACL_ROLE_PREFIX "\" becomes part of the name: for a role, write \"role: NAME\" without it");
    }
    if (acl_has_false_wildcard(model, text)) {
        warning(at, "%s", text);
    }
    for (size_t i = 0; i < operations->n; i++) {
        const struct node *word = operations->items[i];
        Acl *acl = memcpy(apply_alloc(sizeof *acl), model, sizeof *acl);

        acl->operation = word->type == NODE_TEXT ? declared_word(acl_operation_name, word->text) : 0;
        if (acl->operation == 0) {
            problem(word, "an operation is all, read, write, create, delete, alter, describe, describe-configs, "
                          "alter-configs, idempotent-write or cluster-action");
        } else if (access_check(ACCESS_ACLS, &acl->base, text) != 0) {
            problem(at, "%s", text);
            return;
        } else {
            const char *key = access_key(&acl->base);
            if (item_find(d->acls, key) == NULL) { /* repeating a rule contradicts nothing */
                item_add(&d->acls, key, acl)->at = at;
            }
        }
    }
}

void declare_quota(struct declaration *d, const Quota *model, enum quota_kind kind, const struct node *value)
{
    Quota *quota = memcpy(apply_alloc(sizeof *quota), model, sizeof *quota);
    const char *number = value->type == NODE_TEXT ? value->text : "";
    char text[ERRMSG_SIZE];
    uint64_t size;
    char *end;

    quota->kind = kind;
    quota->value = strtod(number, &end);
    if (*end != '\0') {
        quota->value = units_size(number, &size) ? (double)size : 0;
    }
    if (access_check(ACCESS_QUOTAS, &quota->base, text) != 0) {
        problem(value, "%s", text);
    }
    declare_item(&d->quotas, value, "quota", access_key(&quota->base), quota);
}

void declare_user(struct declaration *d, const struct node *at, const char *name, const struct declared_user *user)
{
    if (user->password != NULL ? !access_user_valid(name) : !access_principal_valid(name)) {
        problem(at, "a user's name has 1 to 255 bytes (1024 without a password) and no control characters, and is none "
                    "of *, " QUOTA_DEFAULT ", " ACCESS_ANONYMOUS " and " ACCESS_LOCAL);
    }
    declare_item(&d->users, at, "user", name, memcpy(apply_alloc(sizeof *user), user, sizeof *user));
    declare_principal(d, at, name);
}

void declare_principal(struct declaration *d, const struct node *at, const char *name)
{
    if (name[0] != '\0' && item_find(d->principals, name) == NULL) {
        item_add(&d->principals, name, NULL)->at = at;
    }
}

const char *declare_password(const struct node *at, const char *text)
{
    size_t size = text != NULL ? strcspn(text, "\r\n") : 0;

    if (text == NULL) {
        return NULL;
    }
    if (size == 0 || size >= SASL_PASSWORD_SIZE || text[size + strspn(text + size, " \t\r\n")] != '\0') {
        problem(at, "a password is one line of 1 to %d bytes", SASL_PASSWORD_SIZE - 1);
    }
    return apply_copy(text, size);
}

char *declared_file(const struct node *at, const char *path, size_t max_bytes)
{
    const char *slash = at != NULL && path[0] != '/' ? strrchr(at->file, '/') : NULL;
    const char *full = slash != NULL ? apply_format("%.*s/%s", (int)(slash - at->file), at->file, path) : path;
    bool is_input = at == NULL && text_is(path, "-");
    char errmsg[ERRMSG_SIZE];
    char *text;
    int rv = is_input ? text_read_fd(STDIN_FILENO, max_bytes, &text, errmsg)
                      : text_read_file(full, max_bytes, &text, errmsg);

    if (rv != 0) {
        problem(at, "%s: %s", is_input ? "standard input" : full, errmsg);
        return NULL;
    }
    if (item_find(files_read, full) == NULL) {
        apply_raise_limit(READING_BYTES_PER_BYTE * strlen(text));
        item_add(&files_read, full, NULL);
    }
    char *copy = apply_copy(text, strlen(text));
    free(text);
    return copy;
}

/* ---- files and folders ---- */

static int is_visible(const struct dirent *entry)
{
    return entry->d_name[0] != '.'; /* not .git, and not the second copy in a mounted ConfigMap */
}

static void read_path(const char *path, unsigned depth, struct node *documents)
{
    struct dirent **entries;
    struct stat status;

    if (text_is(path, "-") || stat(path, &status) != 0 || !S_ISDIR(status.st_mode)) {
        const char *extension = strrchr(path, '.') != NULL ? strrchr(path, '.') : "";
        bool wanted = depth == 0 || strcasecmp(extension, ".yaml") == 0 || strcasecmp(extension, ".yml") == 0;
        const char *text = wanted ? declared_file(NULL, path, YAML_FILE_MAX_BYTES) : NULL;
        if (text != NULL) {
            yaml_read(text_is(path, "-") ? "standard input" : path, text, documents);
        }
        return;
    }
    int n = depth < FOLDER_DEPTH_MAX ? scandir(path, &entries, is_visible, alphasort) : -1;
    if (n < 0) {
        problem(NULL, "%s: %s", path, strerror(depth < FOLDER_DEPTH_MAX ? errno : ELOOP));
        return;
    }
    for (int i = 0; i < n; i++) {
        if (problem_count() < CLI_REPEATED_LINES_MAX) { /* links may form many loops */
            read_path(apply_format("%s%s%s", path, text_ends(path, "/") ? "" : "/", entries[i]->d_name), depth + 1,
                      documents);
        }
        free(entries[i]);
    }
    free((void *)entries);
}

void declaration_read(struct declaration *d, char *const *paths, size_t n, int exit_code)
{
    struct node documents = {0};
    struct node resources = {0};

    files_read = NULL;
    apply_limit(READING_BASE_BYTES, exit_code);
    for (size_t i = 0; i < n; i++) {
        size_t before = documents.n + problem_count();
        read_path(paths[i], 0, &documents);
        /* Perhaps the program that should have written it has failed. With --prune, that would delete everything. */
        if (documents.n + problem_count() == before) {
            problem(NULL, "%s has no YAML document. To declare nothing, write \"topics: []\"",
                    text_is(paths[i], "-") ? "standard input" : paths[i]);
        }
    }
    for (size_t i = 0; i < documents.n; i++) {
        if (node_get(documents.items[i], "kind") != NULL) {
            APPEND(resources.items, resources.n, documents.items[i]);
        } else {
            declare_document(d, documents.items[i]);
        }
    }
    declare_kubernetes(d, &resources);
    apply_limit(SIZE_MAX, EXIT_FAILED);
}
