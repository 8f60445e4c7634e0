#include "stream/call/change_log.h"

#include "base/log.h"
#include "proto/json_lookup.h"
#include "proto/timefmt.h"
#include "stream/config/audit.h"
#include "stream/config/read_replicas.h"
#include "stream/config/s3_metadata.h"
#include "stream/config/sequence_jump.h"
#include "stream/config/settings.h"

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

void change_log_write_origin(Buf *out, int64_t time_ns, const ApiCall *call) {
    Sender sender = {0};

    buf_append_lit(out, " restore_at=");
    time_write(out, time_ns - 1);
    if (!call)
        return;
    if (call->client.len &&
        json_read(call->client, &sender_schema, JSON_LOOSE, api_arena(call), &sender, NULL) != OK)
        sender = (Sender){0};
    /* A server of an earlier release sends no author. */
    add_quoted(out, "user", call->author.len ? author_text(&call->author) : sender.user);
    add_quoted(out, "host", sender.host);
    add_quoted(out, "client", sender.name);
}

static void write_facts(Buf *out, const LoggedChange *change) {
    buf_printf(out, "account=%.*s stream=", SLICE_ARG(change->account));
    json_go_escape(out, change->stream);
    change_log_write_origin(out, change->time_ns, change->call);
}

void change_log_deletion(const LoggedChange *change) {
    Buf facts = {0};

    write_facts(&facts, change);
    LOG_INFO("stream deleted", "%s", buf_text(&facts));
    buf_done(&facts);
}

void change_log_purge(const LoggedChange *change, Slice filter, uint64_t messages) {
    Buf facts = {0};

    write_facts(&facts, change);
    add_quoted(&facts, "filter", filter);
    LOG_INFO("stream purged", "%s messages=%llu", buf_text(&facts), (unsigned long long)messages);
    buf_done(&facts);
}

void change_log_message_deletion(const LoggedChange *change, uint64_t seq) {
    Buf facts = {0};

    write_facts(&facts, change);
    LOG_INFO("message deleted", "%s seq=%llu", buf_text(&facts), (unsigned long long)seq);
    buf_done(&facts);
}

void change_log_version_deletion(const LoggedChange *change, Slice object, Slice version) {
    Buf facts = {0};

    write_facts(&facts, change);
    add_quoted(&facts, "object", object);
    LOG_INFO("object version deleted", "%s version=%.*s", buf_text(&facts), SLICE_ARG(version));
    buf_done(&facts);
}

void change_log_consumer_deletion(const LoggedChange *change, Slice consumer) {
    Buf facts = {0};

    write_facts(&facts, change);
    add_quoted(&facts, "consumer", consumer);
    LOG_INFO("consumer deleted", "%s", buf_text(&facts));
    buf_done(&facts);
}

/* ---- updates ---- */

static void add_name(Buf *names, Slice name) {
    buf_append(names, names->len ? LIT(",") : LIT(""));
    buf_append(names, name);
}

static void add_changed_fields(Buf *names, StreamConfig old, StreamConfig config) {
    Buf before = {0}, after = {0};
    Slice name, value;

    old.metadata_count = config.metadata_count = 0;
    stream_config_write(&before, &old, false);
    stream_config_write(&after, &config, false);
    for (size_t at = 0; json_next_member(buf_slice(&after), &at, &name, &value);)
        if (!slice_equal(value, json_member(buf_slice(&before), name)))
            add_name(names, name);
    for (size_t at = 0; json_next_member(buf_slice(&before), &at, &name, &value);)
        if (json_member(buf_slice(&after), name).len == 0)
            add_name(names, name);
    buf_done(&before);
    buf_done(&after);
}

/* Keys that a client chose are not named, so that they cannot crowd out the settings. */
static void add_changed_metadata(Buf *names, const StreamConfig *old, const StreamConfig *config) {
    static const Slice settings[] = {LIT(AUDIT_KEY),
                                     READ_REPLICAS_KEY,
                                     LIT(BACKUP_KEY),
                                     LIT(EVICT_KEY),
                                     LIT(KEEP_EDITS_KEY),
                                     LIT(SEQUENCE_JUMP_KEY),
                                     S3_POLICY_KEY,
                                     S3_LIFECYCLE_KEY,
                                     S3_VERSIONING_KEY,
                                     LIT(S3_METADATA_PREFIX "cors"),
                                     LIT(S3_METADATA_PREFIX "tags")};

    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
        if (!slice_equal(s3_metadata_get(old, settings[i]), s3_metadata_get(config, settings[i])))
            add_name(names, settings[i]);
}

void change_log_update(const LoggedChange *change, const StreamConfig *old,
                       const StreamConfig *config) {
    Buf facts = {0}, names = {0};

    /* That key changes only by itself, as a step of DeleteBucket. */
    if (stream_config_equal(old, config) || !slice_equal(s3_metadata_get(old, S3_DELETING_KEY),
                                                         s3_metadata_get(config, S3_DELETING_KEY)))
        return;
    add_changed_metadata(&names, old, config);
    add_changed_fields(&names, *old, *config);
    write_facts(&facts, change);
    LOG_INFO("stream updated", "%s changed=%s", buf_text(&facts),
             names.len ? buf_text(&names) : "metadata");
    buf_done(&names);
    buf_done(&facts);
}
