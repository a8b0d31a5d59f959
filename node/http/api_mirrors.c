/* Mirrors, merged from the answers of all nodes. */
#include "node/http/api_internal.h"
#include "proto/api/mirror_merge.h"

static Cairn__Native__DescribeMirrorsResponse *merged(struct api_call *c)
{
    Cairn__Native__DescribeMirrorsResponse *answers[API_PARTS_MAX];

    for (uint32_t i = 0; i < c->n_parts; i++) {
        answers[i] = c->parts[i].answer;
    }
    return mirror_merge(answers, c->n_parts);
}

json_t *api_mirrors(struct api_call *c)
{
    Cairn__Native__DescribeMirrorsResponse *all = merged(c);

    return all != NULL ? mirror_list_json(all) : NULL;
}

json_t *api_mirror(struct api_call *c)
{
    const Cairn__Native__DescribeMirrorsRequest *request = c->request;
    Cairn__Native__DescribeMirrorsResponse *all = merged(c);

    if (all != NULL && all->n_mirrors == 0) {
        return api_fail(c, ERR_NOT_FOUND, "mirror \"%.100s\" does not exist", request->name);
    }
    return all != NULL ? message_json(api_page(c, all->mirrors[0], "topics")) : NULL;
}
