#include "admin/restore/copy_advice.h"

#include <ctype.h>
#include <string.h>

#include "base/shell_word.h"
#include "proto/bucket.h"

/* The copy's name also names an access key, which has 64 bytes at most. */
constexpr size_t BUCKET_BYTES_MAX = 40;

/* With the time in it, the name is taken only by a copy of the same second. */
static void write_copy_name(Buf *out, const Arguments *given, const char *time) {
    const Slice bucket = slice_from_at(flag_slice(given, "stream"), strlen(KV_STREAM_PREFIX));

    buf_append_lit(out, "old-");
    for (size_t i = 0; i < bucket.len && i < BUCKET_BYTES_MAX; i++)
        buf_append_char(out, isalnum((unsigned char)bucket.ptr[i]) ? bucket.ptr[i] : '-');
    buf_append_char(out, '-');
    for (; *time && *time != '.'; time++)
        if (isdigit((unsigned char)*time) || *time == 'T')
            buf_append_char(out, *time == 'T' ? '-' : *time);
}

static void write_flag(Buf *out, const char *name, const char *value) {
    if (!value)
        return;
    buf_printf(out, " --%s ", name);
    shell_word_write(out, slice_of_text(value));
}

static bool has_login_in_url(const Arguments *given) {
    return flag_is_given(given, "to") && strchr(flag_text(given, "to"), '@');
}

/* Output ends up in logs. A password may have commas, so only the last server is kept. */
static void write_urls(Buf *out, const Arguments *given) {
    const char *urls = flag_text(given, "to");
    Buf last = {0};

    if (has_login_in_url(given)) {
        buf_printf(&last, "%s://%s", strstr(urls, "tls://") ? "tls" : "nats",
                   strrchr(urls, '@') + 1);
        urls = buf_text(&last);
    }
    write_flag(out, "to", urls);
    buf_done(&last);
}

static bool is_repeated(const GivenFlag *given) {
    static const char *const replaced[] = {"stream", "at", "keys", "to"};

    for (size_t i = 0; i < sizeof replaced / sizeof replaced[0]; i++)
        if (strcmp(given->flag->name, replaced[i]) == 0)
            return false;
    return given->value[0]; /* the flags without a value concern only the keys */
}

void copy_advice_write_command(Buf *out, const Arguments *given, const char *time) {
    buf_append_lit(out, "holdwater restore");
    for (size_t i = 0; i < given->words.len; i++) {
        buf_append_char(out, ' ');
        shell_word_write(out, slice_of_text(given->words.at[i]));
    }
    write_flag(out, "stream", flag_text(given, "stream"));
    buf_printf(out, " --at %s --as ", time);
    write_copy_name(out, given, time);
    for (size_t i = 0; i < given->flags.len; i++)
        if (is_repeated(&given->flags.at[i]))
            write_flag(out, given->flags.at[i].flag->name, given->flags.at[i].value);
    write_urls(out, given);
}

void copy_advice_write(Buf *out, const Arguments *given, const char *time) {
    Buf name = {0};

    write_copy_name(&name, given, time);
    const char *copy = buf_text(&name);
    buf_printf(out,
               "For the old contents of the keys that do not come back, restore a copy of the "
               "bucket%s:\n  ",
               has_login_in_url(given) ? ", with your login in the URL" : "");
    copy_advice_write_command(out, given, time);
    buf_printf(out,
               "\nNATS clients read it as the bucket %s. Redis clients read it with the REDIS_URL "
               "of a new access key:\n  holdwater key create %s --redis %s --out %s.env",
               copy, copy, copy, copy);
    write_flag(out, "operator-dir", flag_text(given, "operator-dir"));
    write_flag(out, "account", flag_text(given, "account"));
    buf_append_char(out, '\n');
    buf_done(&name);
}
