/* Log lines about a client, and its protocol trace (-V). client_tracing.c has message tracing. */
#include <stdarg.h>

#include "base/log.h"
#include "front/client/client_private.h"
#include "proto/json.h"
#include "proto/url.h"

static void append_prefix(Buf *out, const Client *client) {
    Slice ip = client_ip(client), name = client_name(client), lang = client_lang(client),
          version = client_version(client);
    const char *origin = client->conn.codec ? client->conn.codec->forwarded_for : NULL;

    if (origin)
        buf_printf(out, strchr(origin, ':') ? "[%s]/" : "%s/", origin);
    url_write_address(out, ip, client->peer_port);
    buf_printf(out, " - %s:%llu", client->protocol->id_name, (unsigned long long)client->cid);
    if (client_mqtt_id(client).len) {
        buf_append_lit(out, " - ");
        json_go_quote(out, slice_first(client_mqtt_id(client), CLOSED_TEXT_BYTES_MAX));
    }
    if (name.len || lang.len || version.len)
        buf_printf(out, " - \"v%.*s:%.*s:%.*s\"", SLICE_ARG(version), SLICE_ARG(lang),
                   SLICE_ARG(name));
    if (client->user && client->user->name.len && client->account)
        buf_printf(out, " - \"%.*s/%s:%.*s\"", SLICE_ARG(account_name(client->account)),
                   client->user->has_key ? "nkey" : "user", SLICE_ARG(client->user->name));
    buf_append_lit(out, " - ");
}

static void emit(LogLevel level, Buf *line) {
    log_event(level, buf_text(line), "%s", "");
    buf_done(line);
}

void client_log(const Client *client, LogLevel level, const char *format, ...) {
    Buf line = {0};
    va_list args;

    append_prefix(&line, client);
    va_start(args, format);
    buf_vprintf(&line, format, args);
    va_end(args);
    emit(level, &line);
}

/* As the reader of a CONNECT knows them: in any case and with escapes. A client that is written
 * by hand may send its secret under a name that the server ignores. */
static bool is_secret(Slice raw_key, Arena *arena) {
    static const char *const secrets[] = {"pass",      "auth_token", "jwt",    "sig",
                                          "proxy_sig", "password",   "passwd", "token"};
    Slice key = json_unescape(raw_key, arena);
    for (size_t i = 0; i < sizeof secrets / sizeof secrets[0]; i++)
        if (slice_equal_ignoring_case(key, slice_of_text(secrets[i])))
            return true;
    return false;
}

/* Secrets in a CONNECT are not for the log; where it cannot be read, all of it may be one. */
static void append_redacted(Buf *out, Slice json, Arena *arena) {
    const char *shown_to = json.ptr;
    size_t end = 0;
    Slice key, value;
    if (!slice_starts_with(slice_trim(json), LIT("{")) ||
        json_check(json, &end, false, NULL) != OK) {
        buf_append_lit(out, "[REDACTED]");
        return;
    }
    json = slice_first(json, end);
    for (size_t i = 0; json_next_member(json, &i, &key, &value);) {
        if (!is_secret(key, arena))
            continue;
        buf_append_bytes(out, shown_to, (size_t)(value.ptr - shown_to));
        buf_append_lit(out, "\"[REDACTED]\"");
        shown_to = value.ptr + value.len;
    }
    buf_append_bytes(out, shown_to, (size_t)(json.ptr + json.len - shown_to));
}

void client_trace_in(const Client *client, const NatsOp *op) {
    static const char *const verbs[] = {"CONNECT", "PUB",  "HPUB", "SUB", "UNSUB",
                                        "PING",    "PONG", "INFO", "+OK", "-ERR"};
    Buf line = {0};

    append_prefix(&line, client);
    buf_printf(&line, "<<- [%s", verbs[op->verb]);
    if (op->args.len)
        buf_append_char(&line, ' ');
    if (op->verb == NATS_CONNECT)
        append_redacted(&line, op->args, client->clients->home->turn);
    else
        buf_append(&line, op->args);
    buf_append_char(&line, ']');
    emit(LOG_TRACE_LEVEL, &line);
    if (op->verb == NATS_PUB || op->verb == NATS_HPUB)
        client_trace_payload(client, "<<-", op->header, op->payload);
}

void client_trace_out(const Client *client, Slice text) {
    Buf line = {0};
    append_prefix(&line, client);
    buf_append_lit(&line, "->> [");
    buf_append(&line, text);
    buf_append_char(&line, ']');
    emit(LOG_TRACE_LEVEL, &line);
}

void client_trace_payload(const Client *client, const char *arrow, Slice header, Slice payload) {
    const ClientOptions *options = client->clients->options;
    Buf line = {0}, body = {0};

    if (options->trace_headers_only) { /* without the empty line */
        header = slice_first(header, header.len > 4 ? header.len - 4 : 0);
        payload = (Slice){0};
    }
    if (header.len + payload.len == 0)
        return;
    buf_append(&body, header);
    buf_append(&body, payload);
    Slice shown = buf_slice(&body);
    append_prefix(&line, client);
    buf_printf(&line, "%s MSG_PAYLOAD: [", arrow);
    if (options->max_traced_bytes && shown.len > options->max_traced_bytes) {
        json_go_quote(&line, slice_first(shown, options->max_traced_bytes));
        buf_append_lit(&line, "...]");
    } else {
        json_go_quote(&line, shown);
        buf_append_char(&line, ']');
    }
    buf_done(&body);
    emit(LOG_TRACE_LEVEL, &line);
}

void client_trace_delsub(const Client *client, const Sub *sub) {
    Buf line = {0};
    append_prefix(&line, client);
    buf_printf(&line, "<-> [DELSUB %.*s]", SLICE_ARG(sub_sid(sub)));
    emit(LOG_TRACE_LEVEL, &line);
}
