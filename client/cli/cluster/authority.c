#include "client/cli/cluster/authority.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "proto/tls/tls.h"
#include "proto/tls/tls_name.h"

#define DAY_MS 86400000ll
#define EARLY_MS 3600000 /* a certificate is valid from this long ago, for clocks that are behind */

static const char *const holders[] = {"node", "client"};

static bool __attribute__((format(printf, 1, 2))) fail(const char *format, ...)
{
    va_list args;

    fputs("cairn: ", stderr);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
    return false;
}

/* ---- files: each is named by a stem and an ending ---- */

/* *text stays NULL if there is no such file. */
static bool load(const char *stem, const char *ending, char **text)
{
    char errmsg[ERRMSG_SIZE];
    char path[PATH_MAX];
    int rv;

    snprintf(path, sizeof path, "%s.%s", stem, ending);
    rv = tls_openssl.read_file(&tls_openssl, path, strcmp(ending, "key") == 0, text, errmsg);
    return rv == 0 || rv == ERR_NOT_FOUND || fail("%s", errmsg);
}

/* A node may be reading the file, so it is replaced as a whole. */
static bool store(struct authorities *a, const char *stem, const char *ending, const char *text)
{
    char temporary[PATH_MAX];
    char path[PATH_MAX];
    bool ok;
    int fd;

    snprintf(path, sizeof path, "%s.%s", stem, ending);
    snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    fd = mkstemp(temporary);
    if (fd < 0) {
        return fail("%s: %s", path, strerror(errno));
    }
    ok = fchmod(fd, strcmp(ending, "key") == 0 ? 0600 : 0644) == 0 && dprintf(fd, "%s", text) >= 0 && fsync(fd) == 0 &&
         rename(temporary, path) == 0;
    if (ok) {
        json_array_append_new(a->written, json_string(path));
    } else {
        fail("%s: %s", path, strerror(errno));
        unlink(temporary);
    }
    close(fd);
    return ok;
}

static bool make_dir(const char *path)
{
    return mkdir(path, 0700) == 0 || errno == EEXIST || fail("%s: %s", path, strerror(errno));
}

static const char *authority_stem(const char *dir, enum holder holder, char out[PATH_MAX])
{
    snprintf(out, PATH_MAX, "%s/%ss-ca", dir, holders[holder]);
    return out;
}

static bool for_each_holder(struct authorities *a, enum holder holder,
                            bool (*each)(struct authorities *a, enum holder holder, const char *dir))
{
    size_t length = strlen(holders[holder]);
    struct dirent **entries = NULL;
    int n = scandir(a->dir, &entries, NULL, versionsort);
    bool ok = n >= 0 || fail("%s: %s", a->dir, strerror(errno));

    for (int i = 0; i < n; i++) {
        const char *name = entries[i]->d_name;
        char dir[PATH_MAX];
        struct stat st;
        snprintf(dir, sizeof dir, "%s/%s", a->dir, name);
        if (strncmp(name, holders[holder], length) == 0 && name[length] == '-' && stat(dir, &st) == 0 &&
            S_ISDIR(st.st_mode)) {
            ok = each(a, holder, dir) && ok;
        }
        free(entries[i]);
    }
    free(entries);
    return ok;
}

/* ---- authorities ---- */

static bool issue(struct tls_order order, uint32_t days, struct tls_pair *out)
{
    char errmsg[ERRMSG_SIZE];

    order.from_ms = wall_clock_ms() - EARLY_MS;
    order.until_ms = wall_clock_ms() + days * DAY_MS;
    return tls_issue(&order, out, errmsg) == 0 || fail("%s", errmsg);
}

static char *old_authority(const struct tls_pair *authority)
{
    char *end = authority->certificate != NULL ? strstr(authority->certificate, "-----END") : NULL;

    return end != NULL ? strstr(end, "-----BEGIN") : NULL;
}

bool authority_add(struct authorities *a, enum holder holder)
{
    struct tls_pair *now = &a->of[holder];
    struct tls_pair made = {0};
    char stem[PATH_MAX];
    char name[64];
    char *both;

    if (old_authority(now) != NULL) {
        return fail("there are already two CAs for %ss. Continue with --renew and --drop-authority", holders[holder]);
    }
    snprintf(name, sizeof name, "Cairn authority for %ss %lld", holders[holder], (long long)wall_clock_ms());
    if (!issue((struct tls_order){.common_name = name}, AUTHORITY_DAYS, &made)) {
        return false;
    }
    if (asprintf(&both, "%s%s", made.certificate, now->certificate != NULL ? now->certificate : "") < 0) {
        tls_pair_close(&made);
        return fail("out of memory");
    }
    tls_pair_close(now);
    free(made.certificate);
    *now = (struct tls_pair){both, made.key};
    return store(a, authority_stem(a->dir, holder, stem), "crt", now->certificate) && store(a, stem, "key", now->key);
}

static bool is_renewed(struct authorities *a, enum holder holder, const char *dir)
{
    char stem[PATH_MAX];
    char *text = NULL;
    bool ok;

    snprintf(stem, sizeof stem, "%s/%s", dir, holders[holder]);
    ok = load(stem, "crt", &text) && (text == NULL || tls_issued_by(text, &a->of[holder]) ||
                                      fail("%s.crt is still signed by the old CA. Use --renew (for a client with "
                                           "--client NAME), or delete the directory if nobody uses it",
                                           stem));
    free(text);
    return ok;
}

bool authority_drop_old(struct authorities *a, enum holder holder)
{
    char *old = old_authority(&a->of[holder]);
    char stem[PATH_MAX];

    if (old == NULL) {
        return fail("there is only one authority for %ss", holders[holder]);
    }
    *old = '\0';
    return for_each_holder(a, holder, is_renewed) &&
           store(a, authority_stem(a->dir, holder, stem), "crt", a->of[holder].certificate);
}

bool authorities_open(struct authorities *a, const char *dir)
{
    bool ok = make_dir(dir);
    char stem[PATH_MAX];

    *a = (struct authorities){.dir = dir, .written = json_array()};
    for (enum holder holder = 0; ok && holder < HOLDERS; holder++) {
        struct tls_pair *own = &a->of[holder];
        ok = load(authority_stem(dir, holder, stem), "crt", &own->certificate) && load(stem, "key", &own->key);
        if (ok && (own->certificate == NULL) != (own->key == NULL)) {
            return fail("%s.%s is missing. Is this the CA directory?", stem, own->key ? "crt" : "key");
        }
        ok = ok && (own->key != NULL || authority_add(a, holder));
    }
    return ok;
}

void authorities_close(struct authorities *a)
{
    tls_pair_close(&a->of[HOLDER_NODE]);
    tls_pair_close(&a->of[HOLDER_CLIENT]);
    json_decref(a->written);
}

/* ---- holders ---- */

static bool has_host(const char *hosts, const char *host)
{
    size_t size = strlen(host);

    for (const char *at = hosts; at != NULL; at = strchr(at, ',')) {
        at += *at == ',';
        if (strcspn(at, ",") == size && strncasecmp(at, host, size) == 0) {
            return true;
        }
    }
    return false;
}

/* The hosts of the certificate @old that are not among @hosts. The caller frees them. NULL: @old is damaged. */
static char *other_hosts(const char *old, const char *hosts)
{
    char *all = tls_hosts_of(old);
    char *others = all != NULL ? calloc(1, strlen(all) + 1) : NULL;
    char *end = others;

    for (char *rest = all; others != NULL && rest != NULL;) {
        const char *host = strsep(&rest, ",");
        if (!has_host(hosts, host) && !has_host(others, host)) {
            end = stpcpy(stpcpy(end, end > others ? "," : ""), host);
        }
    }
    free(all);
    return others;
}

static bool issue_with_old_hosts(struct tls_order order, const char *old, uint32_t days, struct tls_pair *out)
{
    char *others = other_hosts(old, order.hosts);
    size_t size = strlen(order.hosts);
    char *all = NULL;

    if (asprintf(&all, "%s%s%s", order.hosts, size > 0 && order.hosts[size - 1] != ',' ? "," : "",
                 others != NULL ? others : "") < 0) {
        free(others);
        return fail("out of memory");
    }
    order.hosts = all;
    bool ok = issue(order, days, out);
    free(all);
    free(others);
    return ok;
}

static void warn_of_lost_hosts(const char *stem, const char *old, const char *made)
{
    char *hosts = tls_hosts_of(made);
    char *lost = hosts != NULL ? other_hosts(old, hosts) : NULL;

    if (lost == NULL) {
        (void)fail("warning: the old %s.crt could not be read. If it had other names, add them with --node", stem);
    } else if (lost[0] != '\0') {
        (void)fail("warning: the new %s.crt lacks these names of the old one: %s. If clients connect by them, add them "
                   "to --node and renew again before you copy the files",
                   stem, escaped(lost));
    }
    free(lost);
    free(hosts);
}

bool authority_issue(struct authorities *a, enum holder holder, const char *name, const char *hosts, bool keep_hosts,
                     uint32_t days, bool renew)
{
    char common_name[TLS_NAME_SIZE];
    struct tls_order order = {.common_name = common_name, .authority = &a->of[holder], .hosts = hosts};
    struct tls_pair made = {0};
    char stem[PATH_MAX];
    char dir[PATH_MAX];
    char *old = NULL;
    bool ok;

    snprintf(common_name, sizeof common_name, "%s%s", holder == HOLDER_NODE ? TLS_NODE_PREFIX : "", name);
    snprintf(dir, sizeof dir, "%s/%s-%s", a->dir, holders[holder], name);
    snprintf(stem, sizeof stem, "%s/%s", dir, holders[holder]);
    ok = load(stem, "crt", &old);
    if (ok && (old == NULL || renew)) {
        ok = old != NULL && keep_hosts ? issue_with_old_hosts(order, old, days, &made) : issue(order, days, &made);
        ok = ok && make_dir(dir) && store(a, stem, "key", made.key) && store(a, stem, "crt", made.certificate);
        if (ok && old != NULL && holder == HOLDER_NODE) {
            warn_of_lost_hosts(stem, old, made.certificate);
        } else if (ok && renew && keep_hosts) {
            (void)fail("warning: there was no earlier %s.crt, so the new one has only the advertised names. If clients "
                       "connect by others, such as a load balancer's, renew with --node %s=HOST,HOST before you copy "
                       "the files",
                       stem, name);
        }
    }
    tls_pair_close(&made);
    free(old);
    return ok;
}

static bool copy_authority(struct authorities *a, enum holder of, const char *dir)
{
    const char *wanted = a->of[of].certificate;
    char stem[PATH_MAX];
    char *text = NULL;
    bool ok = load(authority_stem(dir, of, stem), "crt", &text) &&
              ((text != NULL && strcmp(text, wanted) == 0) || store(a, stem, "crt", wanted));

    free(text);
    return ok;
}

static bool copy_authorities(struct authorities *a, enum holder holder, const char *dir)
{
    return copy_authority(a, HOLDER_NODE, dir) && (holder == HOLDER_CLIENT || copy_authority(a, HOLDER_CLIENT, dir));
}

bool authorities_spread(struct authorities *a)
{
    return for_each_holder(a, HOLDER_NODE, copy_authorities) && for_each_holder(a, HOLDER_CLIENT, copy_authorities);
}
