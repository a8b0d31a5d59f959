#include <microhttpd.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/examples/common/http.h"
#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"

#define BODY_MAX_BYTES 16384

static struct MHD_Daemon *server;
static const struct route *all_routes;
static int server_fd;
static int listen_fd = -1;

static void route(struct request *request, const char *method, const char *path)
{
    if (request->size > BODY_MAX_BYTES) {
        http_error(request, 413, "the body is larger than 16 KiB");
        return;
    }
    request->body = json_loads(request->text, JSON_REJECT_DUPLICATES, NULL);
    for (const struct route *r = all_routes; r->method != NULL; r++) {
        size_t length = strcspn(r->path, "*");

        if (same(r->method, method) && strncmp(r->path, path, length) == 0 &&
            (r->path[length] == '*' || path[length] == '\0')) {
            request->rest = path + length;
            r->handle(request);
            return;
        }
    }
    http_error(request, 404, "there is no such path for this method");
}

/* libmicrohttpd calls this for the headers, for each part of the body, at its end, and again after a resume. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path, const char *method,
                                  const char *version, const char *data, size_t *size, void **context)
{
    struct request *request = *context;

    if (request == NULL) {
        *context = request = must(calloc(1, sizeof *request));
        request->connection = connection;
        request->text = must(strdup(""));
        return MHD_YES;
    }
    if (*size > 0) {
        if (request->size + *size <= BODY_MAX_BYTES) {
            request->text = must(realloc(request->text, request->size + *size + 1));
            memcpy(request->text + request->size, data, *size);
            request->text[request->size + *size] = '\0';
        }
        request->size += *size;
        *size = 0;
        return MHD_YES;
    }
    if (request->state == REQUEST_ARRIVING) {
        request->state = REQUEST_IN_HANDLER;
        route(request, method, path);
    }
    if (request->state != REQUEST_ENDED) {
        request->state = REQUEST_SUSPENDED;
        MHD_suspend_connection(connection);
        return MHD_YES;
    }
    return request->response != NULL ? MHD_queue_response(connection, request->status, request->response) : MHD_NO;
}

static void on_completed(void *arg, struct MHD_Connection *connection, void **context,
                         enum MHD_RequestTerminationCode why)
{
    struct request *request = *context;

    if (request == NULL) {
        return;
    }
    if (request->response != NULL) {
        MHD_destroy_response(request->response);
    }
    json_decref(request->body);
    free(request->text);
    free(request);
}

static void run_server(void *arg)
{
    MHD_UNSIGNED_LONG_LONG timeout_ms;

    do {
        MHD_run(server);
    } while (MHD_get_timeout(server, &timeout_ms) == MHD_YES && timeout_ms == 0);
}

static void accept_all(void *arg)
{
    while (listen_fd >= 0) {
        struct sockaddr_storage peer;
        socklen_t size = sizeof peer;
        int fd = accept4(listen_fd, (struct sockaddr *)&peer, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);

        if (fd < 0) {
            break;
        }
        MHD_add_connection(server, fd, (struct sockaddr *)&peer, size); /* closes @fd if there are too many */
    }
    run_server(NULL);
}

void http_listen(bool on)
{
    struct addrinfo *address;
    char host[256], port[8];

    if (listen_fd >= 0) {
        close(listen_fd);
        listen_fd = -1;
    }
    if (!on) {
        return;
    }
    if (sscanf(setting("listen"), "%255[^:]:%7s", host, port) != 2 || getaddrinfo(host, port, NULL, &address) != 0) {
        die("--listen=%s: this must be HOST:PORT, with an address of this machine", setting("listen"));
    }
    listen_fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (listen_fd < 0 || setsockopt(listen_fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0 ||
        bind(listen_fd, address->ai_addr, address->ai_addrlen) != 0 || listen(listen_fd, SOMAXCONN) != 0) {
        die("listen on %s: %m", setting("listen"));
    }
    freeaddrinfo(address);
}

void http_serve(const struct route *routes)
{
    all_routes = routes;
    server = MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL,
                              on_request, NULL, MHD_OPTION_NOTIFY_COMPLETED, on_completed, NULL,
                              MHD_OPTION_CONNECTION_TIMEOUT, 60u, MHD_OPTION_CONNECTION_LIMIT, 900u, MHD_OPTION_END);
    if (server == NULL) {
        die("start the HTTP server: %m");
    }
    server_fd = MHD_get_daemon_info(server, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    http_listen(true);
    loop_watch(&listen_fd, accept_all, NULL);
    loop_watch(&server_fd, run_server, NULL);
}

static const char *look_up(struct request *request, enum MHD_ValueKind kind, const char *name)
{
    const char *value = MHD_lookup_connection_value(request->connection, kind, name);

    return value != NULL ? value : "";
}

const char *http_header(struct request *request, const char *name)
{
    return look_up(request, MHD_HEADER_KIND, name);
}

const char *http_query(struct request *request, const char *name)
{
    return look_up(request, MHD_GET_ARGUMENT_KIND, name);
}

static void end(struct request *request)
{
    if (request->state == REQUEST_SUSPENDED) {
        MHD_resume_connection(request->connection);
        loop_after(0, run_server, NULL); /* a resume does not make the server's descriptor readable */
    }
    request->state = REQUEST_ENDED;
}

static void respond(struct request *request, unsigned status, const char *type, char *text)
{
    request->status = status;
    request->response = must(MHD_create_response_from_buffer(strlen(text), text, MHD_RESPMEM_MUST_FREE));
    MHD_add_response_header(request->response, "Content-Type", type);
    if (status == 409 || status == 429 || status == 503) {
        MHD_add_response_header(request->response, "Retry-After", "1");
    }
    end(request);
}

void http_answer(struct request *request, unsigned status, json_t *body)
{
    respond(request, status, "application/json", must(json_dumps(body, JSON_COMPACT)));
    json_decref(body);
}

void http_error(struct request *request, unsigned status, const char *text)
{
    http_answer(request, status, json_pack("{ss}", "error", text));
}

void http_page(struct request *request, char *html)
{
    respond(request, 200, "text/html; charset=utf-8", html);
}

void http_drop(struct request *request)
{
    end(request);
}
