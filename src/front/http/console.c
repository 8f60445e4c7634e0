#include "front/http/console.h"

#include "base/assert.h"
#include "front/http/console_files.h"
#include "front/http/http_host.h"
#include "proto/gzip.h"
#include "proto/json_members.h"
#include "proto/websocket.h"

#define NOT_BUILT                                                                                  \
    "This binary has no console, because npm or its packages were missing at the build. "          \
    "Install npm (apt install npm) and build again."
#define UNKNOWN_HOST                                                                               \
    "The console does not answer to this host name. Open it by IP address or as localhost, or "    \
    "add the name to console_hosts in the configuration."

/* ---- who asks ---- */

static bool is_known_host(const ConsoleOptions *options, const HttpRequest *request) {
    return http_host_is_known(request->headers[HTTP_HEADER_HOST], options->hosts,
                              options->host_count, request->is_secure);
}

static bool is_own_origin(const HttpRequest *request) {
    return http_origin_is_own(request->headers[HTTP_HEADER_ORIGIN],
                              request->headers[HTTP_HEADER_HOST], request->is_secure);
}

static bool header_has(const HttpRequest *request, HttpHeader which, Slice word) {
    Slice list = request->headers[which], item;
    while (list.len && slice_cut(&list, ',', &item))
        if (slice_equal_ignoring_case(slice_trim(item), word))
            return true;
    return false;
}

/* ---- answers ---- */

static void answer_text(HttpResponse *out, unsigned status, const char *text) {
    out->status = status;
    out->type = "text/plain; charset=utf-8";
    buf_printf(&out->body, "%s\n", text);
}

/* What "/" is without the console. Its status stays 200: load balancers probe it. */
static void answer_links(const ConsoleOptions *options, const char *note, HttpResponse *out) {
    static const char *const links[] = {"varz",  "jsz",     "connz",   "accountz",
                                        "subsz", "streamz", "healthz", "metrics"};
    out->status = 200;
    out->type = "text/html; charset=utf-8";
    buf_printf(&out->body,
               "<html lang=\"en\"><head><title>Holdwater</title></head>"
               "<body><h1>Holdwater</h1><p>%.*s</p>",
               SLICE_ARG(options->version));
    if (note)
        buf_printf(&out->body, "<p>%s</p>", note);
    for (size_t i = 0; i < sizeof links / sizeof links[0]; i++)
        buf_printf(&out->body, "<a href=./%s>%s</a><br/>", links[i], links[i]);
    buf_append_lit(&out->body, "</body></html>");
}

/* The URL of the WebSocket port, if the page is to use it. */
static void write_other_port(const ConsoleOptions *options, const HttpRequest *request, Buf *out) {
    if (options->refusal == NULL || options->websocket_port == 0)
        return;
    Slice host = http_host_is_plain(options->websocket_host)
                     ? options->websocket_host
                     : http_host_name(request->headers[HTTP_HEADER_HOST]);
    buf_printf(out, "%s://%.*s:%u", options->is_websocket_secure ? "wss" : "ws", SLICE_ARG(host),
               options->websocket_port);
}

static void write_policy(const ConsoleOptions *options, const HttpRequest *request, Buf *out) {
    buf_append_lit(out, "Content-Security-Policy: default-src 'none'; script-src 'self'; "
                        "style-src 'self'; img-src 'self' data:; connect-src 'self' ");
    write_other_port(options, request, out);
    buf_append_lit(out, "; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
                        "require-trusted-types-for 'script'\r\n"
                        "X-Content-Type-Options: nosniff\r\n"
                        "Referrer-Policy: no-referrer\r\n"
                        "Cross-Origin-Resource-Policy: same-origin\r\n"
                        "Cache-Control: no-cache\r\n");
}

static void answer_file(const HttpRequest *request, HttpResponse *out) {
    const ConsoleFile *file = console_files;
    while (file->path && !slice_equal(request->path, slice_of_text(file->path)))
        file++;
    if (file->path == NULL)
        return answer_text(out, 404, "404 page not found");
    out->status = 200;
    out->type = file->type;
    buf_append_lit(&out->headers, "Vary: Accept-Encoding\r\n");
    if (header_has(request, HTTP_HEADER_ACCEPT_ENCODING, LIT("gzip"))) {
        buf_append_lit(&out->headers, "Content-Encoding: gzip\r\n");
        buf_append(&out->body, file->gzip);
        return;
    }
    Status status = gzip_read(file->gzip, file->plain_bytes, &out->body);
    ASSERT(status == OK);
}

/* Tells the page where it connects, and why not here. */
static void answer_access(const ConsoleOptions *options, const HttpRequest *request,
                          HttpResponse *out) {
    Buf other = {0};
    write_other_port(options, request, &other);
    out->status = 200;
    out->type = "application/json";
    buf_append_char(&out->body, '{');
    json_add_text_unless_empty(&out->body, "socket",
                               options->refusal ? buf_slice(&other) : LIT("console/socket"));
    if (options->refusal)
        json_add_text(&out->body, "refusal", slice_of_text(options->refusal));
    json_add_true_if(&out->body, "needs_login", options->needs_login);
    buf_append_char(&out->body, '}');
    buf_done(&other);
}

static void answer_socket(const ConsoleOptions *options, const HttpRequest *request,
                          HttpResponse *out) {
    Buf accept = {0};
    if (options->refusal) {
        answer_text(out, 403, options->refusal);
    } else if (options->is_lame_duck) {
        answer_text(out, 503, "The server is shutting down and takes no new clients.");
    } else if (!is_own_origin(request)) {
        answer_text(out, 403, "Only the console's own page may connect: Origin must match Host.");
    } else if (!header_has(request, HTTP_HEADER_UPGRADE, LIT("websocket")) ||
               !header_has(request, HTTP_HEADER_WEBSOCKET_VERSION, LIT("13")) ||
               websocket_accept(request->headers[HTTP_HEADER_WEBSOCKET_KEY], &accept) != OK) {
        answer_text(out, 400, "This is no WebSocket handshake.");
    } else {
        out->status = 101;
        buf_printf(&out->headers,
                   "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: %s\r\n",
                   buf_text(&accept));
    }
    buf_done(&accept);
}

/* The base path without its last slash, which the page's relative links need. */
static void answer_base(const ConsoleOptions *options, const HttpRequest *request,
                        HttpResponse *out) {
    if (!header_has(request, HTTP_HEADER_ACCEPT, LIT("text/html")))
        return answer_links(options, NULL, out);
    buf_printf(&out->headers, "Location: %.*s/\r\n", SLICE_ARG(request->base_path));
    answer_text(out, 307, "Temporary Redirect");
}

bool console_answer(const ConsoleOptions *options, const HttpRequest *request, HttpResponse *out) {
    Slice path = request->path;
    bool is_root = path.len == 0 || slice_equal(path, LIT("/"));
    if (!is_root && (options->is_off || !slice_starts_with(path, LIT("/console/"))))
        return false;
    const char *obstacle = console_files[0].path == NULL      ? NOT_BUILT
                           : !is_known_host(options, request) ? UNKNOWN_HOST
                                                              : NULL;
    if (options->is_off) {
        answer_links(options, NULL, out);
    } else if (obstacle && is_root) {
        answer_links(options, obstacle, out);
    } else if (obstacle) {
        answer_text(out, 403, obstacle);
    } else if (path.len == 0) {
        answer_base(options, request, out);
    } else if (slice_equal(path, LIT("/console/socket"))) {
        answer_socket(options, request, out);
    } else {
        write_policy(options, request, &out->headers);
        if (slice_equal(path, LIT("/console/access")))
            answer_access(options, request, out);
        else
            answer_file(request, out);
    }
    return true;
}
