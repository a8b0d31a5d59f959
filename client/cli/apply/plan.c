/* Builds and prints a plan. */
#include "client/cli/apply/plan.h"

json_t *plan_change(struct plan *p, const char *action, const char *kind, const char *name)
{
    json_t *change = json_pack("{s:s, s:s, s:s, s:[], s:n}", "action", action, "kind", kind, "name", escaped(name),
                               "fields", "data_loss");

    json_array_append_new(p->changes, change);
    return change;
}

static const char *shown(const char *value)
{
    return value != NULL && value[0] != '\0' ? escaped(value) : NULL;
}

void plan_field(json_t *change, const char *name, const char *from, const char *to)
{
    json_array_append_new(json_object_get(change, "fields"),
                          json_pack("{s:s, s:s?, s:s?}", "name", escaped(name), "from", shown(from), "to", shown(to)));
}

void plan_loss(struct plan *p, json_t *change, const char *text)
{
    const char *earlier = member_text(change, "data_loss");

    if (text != NULL) {
        p->n_losses += earlier[0] == '\0';
        json_object_set_new(change, "data_loss",
                            json_sprintf("%s%s%s", earlier, earlier[0] != '\0' ? "; " : "", escaped(text)));
    }
}

struct step *plan_step(struct plan *p, enum phase phase, const struct node *at, const char *what)
{
    struct step *step = apply_alloc(sizeof *step);

    step->at = at;
    step->what = what;
    APPEND(p->steps[phase], p->n_steps[phase], step);
    return step;
}

struct step *plan_last_step(const struct plan *p, enum phase phase)
{
    return p->n_steps[phase] > 0 ? p->steps[phase][p->n_steps[phase] - 1] : NULL;
}

struct plan_request plan_right(enum acl_operation operation, enum acl_resource resource, const char *name)
{
    Cairn__Native__DescribeAccessRequest *m = apply_message(&cairn__native__describe_access_request__descriptor);

    m->check = apply_alloc(sizeof *m->check);
    *m->check = acl_make("", operation, resource, resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : name, "");
    return (struct plan_request){CALL_DESCRIBE_ACCESS, m};
}

void plan_unreadable(const struct plan *p, const struct item *declared, const char *what, const char *right)
{
    if (p->live.status == EXIT_OK && declared != NULL) {
        problem(declared->at, "you may not read %s: this needs %s on the cluster", what, right);
    } else if (p->live.status == EXIT_OK && p->prune) {
        plan_warn(p, NULL, "%s are not pruned: reading them needs %s on the cluster", what, right);
    }
}

int plan_compute(struct plan *p)
{
    p->changes = apply_keep_json(json_array());
    p->undeclared = apply_keep_json(json_array());
    if (live_read_topics(&p->live)) {
        plan_configs(p);
        plan_topics(p);
        plan_schemas(p);
        plan_access(p);
    }
    return p->live.status;
}

static void print_line(const struct cli *cli, char sign, const char *indent, const char *name, const char *separator,
                       const char *value)
{
    const char *colour = sign == '+' ? "\033[32m" : "\033[31m";
    bool has_colour = cli->colour_out && sign != '~';

    printf("%s%c %s%s%s%s%s\n", has_colour ? colour : "", sign, indent, name, separator, value,
           has_colour ? "\033[0m" : "");
}

void plan_show(const struct plan *p)
{
    const struct cli *cli = p->live.cli;
    size_t counts[3] = {0};

    for (size_t i = 0; i < json_array_size(p->changes); i++) {
        const json_t *change = json_array_get(p->changes, i);
        const json_t *fields = json_object_get(change, "fields");
        int action =
            text_is(member_text(change, "action"), "alter") + 2 * text_is(member_text(change, "action"), "delete");

        counts[action]++;
        print_line(cli, "+~-"[action], "", member_text(change, "kind"), " ", member_text(change, "name"));
        for (size_t k = 0; k < 2 * json_array_size(fields); k++) {
            const json_t *field = json_array_get(fields, k / 2);
            const char *value = member_text(field, k % 2 == 0 ? "from" : "to");
            if (value[0] != '\0') {
                print_line(cli, "-+"[k % 2], "    ", member_text(field, "name"), ": ", value);
            }
        }
        if (member_text(change, "data_loss")[0] != '\0') {
            const char *counted = member_text(json_object_get(change, "loss"), "text");
            print_line(cli, '!', "    ", counted[0] != '\0' ? escaped(counted) : member_text(change, "data_loss"), "",
                       "");
        }
    }
    if (json_array_size(p->changes) > 0) {
        printf("Plan: %zu to create, %zu to alter, %zu to delete.\n", counts[0], counts[1], counts[2]);
    }
    (void)fflush(stdout);
}
