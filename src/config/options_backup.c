/* The backup block. No message repeats a text of it: a URL may hold a secret. */

#include "config/directive.h"
#include "config/s3_address.h"
#include "io/clock.h"
#include "io/path_check.h"
#include "proto/timefmt_period.h"

enum {
    MINUTE_S = 60,
    HOUR_S = 60 * MINUTE_S,
    DAY_S = 24 * HOUR_S,
    EVERY_DEFAULT_S = 15 * MINUTE_S,
    KEEP_DEFAULT_S = 14 * DAY_S,
    PERIOD_DAYS_MAX = 36500,
};

#define READ(name, handler, member)                                                                \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(BackupBlock, member), 0, 0, handler}

enum { UNSENT_LOG_DEFAULT_BYTES = 1024 * 1024 * 1024 };

static DirectiveHandler read_to, read_endpoint, read_region, read_every, read_keep;

static const Directive rows[] = {
    READ("to", read_to, to),
    READ("endpoint", read_endpoint, endpoint),
    READ("region", read_region, region),
    {"ca_file", DIRECTIVE_USER, offsetof(BackupBlock, ca_file)},
    {"access_key", DIRECTIVE_USER, offsetof(BackupBlock, access_key)},
    {"secret_key", DIRECTIVE_USER, offsetof(BackupBlock, secret_key)},
    {"credentials_file", DIRECTIVE_USER, offsetof(BackupBlock, credentials_file)},
    READ("every", read_every, every_ns),
    READ("keep", read_keep, keep_ns),
    {"max_unsent_log", DIRECTIVE_SIZE, offsetof(BackupBlock, unsent_log_bytes_max)},
};

/* ---- the target ---- */

static bool is_s3(Slice to) {
    return slice_starts_with(to, LIT("s3://"));
}

/* What stands between "://" and the next slash. */
static Slice authority_of(Slice url) {
    const Slice rest = slice_from_at(url, slice_find_slice(url, LIT("://")) + LIT("://").len);
    return slice_first(rest, slice_find(rest, '/'));
}

static bool read_filled(OptionsReader *reader, const ConfValue *value, Slice *out) {
    return !reader_is_left_empty(reader, value) && reader_text(reader, value, out);
}

static void read_to(OptionsReader *reader, const ConfValue *value, void *target) {
    Slice *to = target;
    Buf why = {0};

    if (!read_filled(reader, value, to))
        return;
    if (is_s3(*to) && !s3_address_is_word(authority_of(*to), ".-_"))
        reader_fail(reader, value,
                    "backup: \"to\" has no valid bucket name; write \"s3://bucket/prefix\", with "
                    "the host in \"endpoint\" and the login in \"access_key\" and \"secret_key\"");
    else if (!is_s3(*to) && path_check_local(*to, &why) != OK)
        reader_fail(reader, value,
                    "backup: \"to\" must be a folder or \"s3://bucket/prefix\"; the address of an "
                    "S3 service belongs in \"endpoint\"");
    buf_done(&why);
}

static void read_endpoint(OptionsReader *reader, const ConfValue *value, void *target) {
    Slice *url = target;
    if (read_filled(reader, value, url) &&
        !((slice_starts_with(*url, LIT("http://")) || slice_starts_with(*url, LIT("https://"))) &&
          s3_address_is_word(authority_of(*url), ".-_:[]") && slice_find(*url, '@') == url->len))
        reader_fail(reader, value,
                    "backup: \"endpoint\" must be a URL without a login, such as "
                    "\"https://s3.example.com:9000\"");
}

static void read_region(OptionsReader *reader, const ConfValue *value, void *target) {
    Slice *region = target;
    if (read_filled(reader, value, region) && !s3_address_is_word(*region, ".-_"))
        reader_fail(reader, value, "backup: \"region\" must be a name such as \"eu-west-1\"");
}

/* ---- periods ---- */

/* none: the word for 0. The language reads a bare 15m as a number and off as false, so the value
 * counts as it is written. */
static void read_period(OptionsReader *reader, const ConfValue *value, const char *none,
                        int64_t *out_ns) {
    const Slice text = value->type == CONF_STRING                            ? value->text
                       : value->type == CONF_INT || value->type == CONF_BOOL ? value->written
                                                                             : (Slice){0};
    if (slice_equal_ignoring_case(text, slice_of_text(none)))
        *out_ns = 0;
    else if (period_parse(text, out_ns) != OK || *out_ns < NS_PER_S ||
             *out_ns / NS_PER_S > (int64_t)PERIOD_DAYS_MAX * DAY_S)
        reader_fail(reader, value,
                    "backup: \"%.*s\" must be a time with a unit, of one second or more, such as "
                    "\"15m\", \"6h\", \"14d\" or \"2w\"; or \"%s\"",
                    SLICE_ARG(value->key), none);
}

static void read_every(OptionsReader *reader, const ConfValue *value, void *target) {
    read_period(reader, value, "off", target);
}

static void read_keep(OptionsReader *reader, const ConfValue *value, void *target) {
    read_period(reader, value, "forever", target);
}

/* ---- the block ---- */

/* NULL: there is none. */
static const char *find_conflict(const BackupBlock *block) {
    if (block->to.len == 0)
        return "\"to\" is missing: name a folder or \"s3://bucket/prefix\"";
    if (!is_s3(block->to) && (block->endpoint.len || block->region.len || block->ca_file.len ||
                              block->access_key.len || block->credentials_file.len))
        return "the block has settings for S3, but \"to\" is a local folder: write "
               "\"s3://bucket/prefix\"";
    if (!block->access_key.len != !block->secret_key.len)
        return "\"access_key\" and \"secret_key\" must be set together";
    if (block->access_key.len && block->credentials_file.len)
        return "set either \"access_key\" and \"secret_key\", or \"credentials_file\"";
    return NULL;
}

void read_backup(OptionsReader *reader, const ConfValue *value, void *target) {
    const size_t errors_before = reader->errors->len;
    BackupBlock *block = target;

    if (value->type != CONF_MAP) {
        if (!value->was_used && !value_asks_nothing(value)) /* a variable may have this name */
            reader_fail(reader, value, "backup must be a block");
        return;
    }
    bool has_to = false;
    for (const ConfValue *one = value->list.first; one; one = one->next)
        has_to |= key_is(one, "to");
    if (value->was_used && !has_to)
        return;
    *block = (BackupBlock){.every_ns = (int64_t)EVERY_DEFAULT_S * NS_PER_S,
                           .keep_ns = (int64_t)KEEP_DEFAULT_S * NS_PER_S,
                           .unsent_log_bytes_max = UNSENT_LOG_DEFAULT_BYTES};
    directives_read(reader, DIRECTIVE_TABLE(rows), value, block);
    if (reader->errors->len > errors_before)
        return;
    const char *conflict = find_conflict(block);
    const char *unusable = s3_address_check(block->to, block->endpoint);
    if (conflict)
        reader_fail(reader, value, "backup: %s", conflict);
    else if (unusable) /* release 0.3 starts with it */
        buf_printf(&reader->options->oddities, "%.*s:%u:%u: every backup will fail: %s\n",
                   SLICE_ARG(value->file), value->line, value->column, unusable);
    else if (block->keep_ns && block->keep_ns < block->every_ns)
        buf_printf(
            &reader->options->oddities,
            "%.*s:%u:%u: backup: \"keep\" is shorter than \"every\", so only the last backup "
            "is kept\n",
            SLICE_ARG(value->file), value->line, value->column);
}

/* The server starts all the same: a wrong backup setting must not become an outage. */
void options_note_odd_backup(Options *options) {
    Buf *out = &options->oddities, why = {0};

    if (options->backup.to.len && !options->jetstream.is_enabled)
        buf_append_lit(out, "the backup block has no effect, since JetStream is not enabled\n");
    else if (options->backup.to.len && options->jetstream.backup_dir.len)
        buf_append_lit(out, "backup_dir has no effect, since the backup block names the target\n");
    else if (path_check_local(options->jetstream.backup_dir, &why) != OK)
        buf_printf(out, "every backup will fail: backup_dir %s\n", buf_text(&why));
    buf_done(&why);
}
