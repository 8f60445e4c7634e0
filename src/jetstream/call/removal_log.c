#include "jetstream/call/removal_log.h"

#include "base/log.h"
#include "proto/timefmt.h"

enum { QUOTED_BYTES_MAX = 128 }; /* the rest of a client's text is left out */

typedef struct Sender {
    Slice user, host, name;
} Sender;

static const JsonField sender_rows[] = {
    JSON_ROW(Sender, user, "user", JSON_STRING),
    JSON_ROW(Sender, host, "host", JSON_STRING),
    JSON_ROW(Sender, name, "name", JSON_STRING),
};
static const JsonSchema sender_schema = JSON_SCHEMA("ClientInfo", sender_rows);

static void add_quoted(Buf *out, const char *name, Slice text) {
    if (!text.len)
        return;
    buf_printf(out, " %s=", name);
    json_go_quote(out, slice_first(text, QUOTED_BYTES_MAX));
}

static void write_facts(Buf *out, const LoggedRemoval *removal) {
    const ApiCall *call = removal->call;
    Sender sender = {0};

    buf_printf(out, "account=%.*s stream=", SLICE_ARG(removal->account));
    json_go_escape(out, removal->stream);
    buf_append_lit(out, " restore_at=");
    time_write(out, removal->time_ns - 1);
    if (!call || !call->client.len ||
        json_read(call->client, &sender_schema, JSON_LOOSE, api_arena(call), &sender, NULL) != OK)
        return;
    add_quoted(out, "user", sender.user);
    add_quoted(out, "host", sender.host);
    add_quoted(out, "client", sender.name);
}

void removal_log_deletion(const LoggedRemoval *removal) {
    Buf facts = {0};

    write_facts(&facts, removal);
    LOG_INFO("stream deleted", "%s", buf_text(&facts));
    buf_done(&facts);
}

void removal_log_purge(const LoggedRemoval *removal, Slice filter, uint64_t messages) {
    Buf facts = {0};

    write_facts(&facts, removal);
    add_quoted(&facts, "filter", filter);
    LOG_INFO("stream purged", "%s messages=%llu", buf_text(&facts), (unsigned long long)messages);
    buf_done(&facts);
}
