/* The API's description in OpenAPI 3.1, made from the table of routes and the descriptors of the messages. */
#include <ctype.h>
#include <string.h>

#include "node/http/api_internal.h"

static json_t *content(const char *type, json_t *schema)
{
    return json_pack("{s:{s:o}}", type, "schema", schema);
}

static void add_parameter(json_t *operation, const char *name, const char *in, json_t *schema)
{
    json_array_append_new(json_object_get(operation, "parameters"),
                          json_pack("{s:s, s:s, s:b, s:o}", "name", name, "in", in, "required", strcmp(in, "path") == 0,
                                    "schema", schema));
}

static void add_request(json_t *operation, const struct api_route *route)
{
    json_t *request = message_schema(api_request_type(route), true);
    bool posts = strcmp(route->method, "POST") == 0;
    json_t *body = json_object();
    const char *name;
    json_t *schema;

    json_object_foreach (json_object_get(request, "properties"), name, schema) {
        json_t *item = json_object_get(schema, "items");
        char in_path[ERRMSG_SIZE];

        snprintf(in_path, sizeof in_path, "{%s}", name);
        if (strstr(route->path, in_path) != NULL) {
            add_parameter(operation, name, "path", json_incref(item != NULL ? item : schema));
        } else if (api_takes(route, name) && posts) {
            json_object_set(body, name, schema);
        } else if (api_takes(route, name)) {
            add_parameter(operation, name, "query", json_incref(schema));
        }
    }
    if (route->paged) {
        add_parameter(operation, "skip", "query", json_pack("{s:s}", "type", "integer"));
        add_parameter(operation, "limit", "query", json_pack("{s:s}", "type", "integer"));
    }
    if (posts) {
        schema = json_pack("{s:s, s:O}", "type", "object", "properties", body);
        json_object_set_new(operation, "requestBody",
                            json_pack("{s:o}", "content", content("application/json", schema)));
    }
    json_decref(body);
    json_decref(request);
}

static json_t *success_of(const struct api_route *route)
{
    if (route->lines) {
        json_t *line = json_pack("{s:s, s:{s:o}}", "type", "object", "properties", "progress",
                                 message_schema(&cairn__native__search_progress__descriptor, false));
        return json_pack("{s:s, s:o}", "description", "Each line is a record, the progress, or at the end an error",
                         "content", content("application/x-ndjson", line));
    }
    const ProtobufCMessageDescriptor *shown = route->shown != NULL ? route->shown : api_response_type(route);
    return json_pack(
        "{s:s, s:o}", "description", route->paged ? "X-Total-Count has the number of items on all pages" : "Success",
        "content", content("application/json", message_schema(shown, false)));
}

static json_t *operation_of(const struct api_route *route)
{
    json_t *operation = json_pack("{s:s, s:[], s:{s:o, s:{s:s}}}", "summary", route->summary, "parameters", "responses",
                                  "200", success_of(route), "default", "$ref", "#/components/responses/Error");

    if (route->command != NULL) {
        json_object_set_new(operation, "description",
                            json_sprintf("%s same JSON as: cairn %s --json",
                                         strstr(route->summary, ", without ") != NULL ? "Otherwise the" : "The",
                                         route->command));
    }
    if (route->needs_no_login) {
        json_object_set_new(operation, "security", json_array());
    }
    add_request(operation, route);
    return operation;
}

json_t *api_describe(struct api_call *c)
{
    const Cairn__Native__HelloResponse *hello = c->parts[0].answer;
    json_t *error = json_pack("{s:s, s:{s:{s:s}, s:{s:s}}}", "type", "object", "properties", "error", "type", "string",
                              "text", "type", "string");
    json_t *logins = json_pack("{s:{s:s, s:s}, s:{s:s, s:s}}", "password", "type", "http", "scheme", "basic", "token",
                               "type", "http", "scheme", "bearer");
    json_t *components = json_pack("{s:o, s:{s:{s:s, s:o}}}", "securitySchemes", logins, "responses", "Error",
                                   "description", "What was wrong", "content", content("application/json", error));
    json_t *paths = json_object();

    for (const struct api_route *route = api_routes; route->method != NULL; route++) {
        char path[ERRMSG_SIZE];
        char method[sizeof "delete"] = "";

        snprintf(path, sizeof path, API_PREFIX "%s", route->path);
        for (size_t i = 0; route->method[i] != '\0' && i < sizeof method - 1; i++) {
            method[i] = (char)tolower(route->method[i]);
        }
        if (json_object_get(paths, path) == NULL) {
            json_object_set_new(paths, path, json_object());
        }
        json_object_set_new(json_object_get(paths, path), method, operation_of(route));
    }
    return json_pack("{s:s, s:{s:s, s:s, s:s}, s:[{}, {s:[]}, {s:[]}], s:o, s:o}", "openapi", "3.1.0", "info", "title",
                     "Cairn", "version", hello->node_version, "description", "See /docs/reference/http-api.", "security",
                     "password", "token", "components", components, "paths", paths);
}
