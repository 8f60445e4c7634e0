#include "admin/bucket/bucket_access.h"

#include <errno.h>

#include "admin/admin_connect.h"
#include "base/utf8.h"
#include "cli/printable.h"
#include "io/clock.h"
#include "proto/bucket.h"
#include "proto/subject.h"

enum {
    RETRY_PAUSE_MS = 250,
    RETRY_S_MAX = 60, /* without any progress; then the command stops */
    CODE_TOO_MANY_REQUESTS = 10167,

    /* A stream counts these bytes for each message, as nats-server does. */
    FILE_OVERHEAD = 30,
    FILE_HEADERS_OVERHEAD = 4,
    MEMORY_OVERHEAD = 16,
};

static void print_error(const Arguments *arguments, const char *program, const char *why) {
    print_safely(stderr, "%s: %s\n", program, why);
    if (flag_is_given(arguments, "json")) {
        json_auto_t *result = json_pack("{ss?}", "error", why);
        (void)json_dumpf(result, stdout, JSON_COMPACT);
        (void)putchar('\n');
    }
}

int bucket_run(const Arguments *arguments, const char *program, BucketWork *work) {
    Admin admin = admin_from_flags(arguments, program);

    admin.side.is_persistent = true;
    int code = admin_connect(&admin, ADMIN_APP) ? work(&admin.side, arguments) : EXIT_NOT_DONE;
    if (code != EXIT_NOT_DONE && (fflush(stdout) != 0 || ferror(stdout))) {
        side_fail(&admin.side, "the result could not be written: %s", strerror(errno));
        code = EXIT_NOT_DONE;
    }
    if (code == EXIT_NOT_DONE)
        print_error(arguments, program, buf_text(&admin.error));
    admin_close(&admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    return code;
}

/* As on the S3 port, a dot in the name of an object bucket stands for an underscore. */
bool bucket_is_named(Slice stream, Slice name) {
    if (slice_equal(stream, name))
        return true;
    if (bucket_is_kv_stream(stream))
        return slice_equal(slice_from_at(stream, strlen(KV_STREAM_PREFIX)), name);
    if (!bucket_is_object_stream(stream) || bucket_of_object_stream(stream).len != name.len)
        return false;
    for (size_t i = 0; i < name.len; i++)
        if (bucket_of_object_stream(stream).ptr[i] != (name.ptr[i] == '.' ? '_' : name.ptr[i]))
            return false;
    return true;
}

bool bucket_check_prefix(const Arguments *arguments) {
    const Slice prefix = flag_slice(arguments, "prefix");

    if (utf8_is_valid(prefix) && (!prefix.len || !strpbrk(prefix.ptr, "*> \t\r\n")))
        return true;
    (void)arguments_refuse(arguments, "--prefix takes the text that keys begin with, such as "
                                      "\"flags.\", without wildcards or blanks");
    return false;
}

Slice bucket_subject_stream(const json_t *config) {
    const json_t *mirror = json_object_get(config, "mirror");
    const json_t *transform = json_array_get(json_object_get(mirror, "subject_transforms"), 0);

    return slice_of_text(
        text_of(mirror && !text_of(transform, "dest")[0] ? mirror : config, "name"));
}

void bucket_write_key_start(Buf *out, const json_t *config) {
    const Slice name = slice_from_at(bucket_subject_stream(config), strlen(KV_STREAM_PREFIX));
    buf_printf(out, KV_SUBJECT_PREFIX "%.*s.", SLICE_ARG(name));
}

uint64_t bucket_message_bytes(const json_t *config, Slice subject, Slice headers, Slice value) {
    const uint64_t bytes = subject.len + headers.len + value.len;

    if (strcmp(text_of(config, "storage"), "memory") == 0)
        return bytes + MEMORY_OVERHEAD;
    return bytes + FILE_OVERHEAD + (headers.len ? FILE_HEADERS_OVERHEAD : 0);
}

/* The side's code is CODE_NO_STREAM only if no bucket of either kind has the name. */
static bool fail_as_absent(Side *side, const char *name) {
    if (succeeded(side_call(side, NULL, "STREAM.INFO.OBJ_%s", name))) {
        side->code = 0;
        return side_fail(side,
                         "%s is an object bucket, and this command is for key-value buckets. "
                         "Use an S3 tool or `nats object`",
                         name);
    }
    return side_fail(side, "the account of this login has no key-value bucket %s", name);
}

bool kv_bucket_open(KvBucket *bucket, Side *side, const char *name) {
    bucket->side = side;
    bucket->name = name;
    if (!subject_is_literal(slice_of_text(name)) || strchr(name, '.'))
        return side_fail(side, "\"%s\" cannot be the name of a key-value bucket", name);
    buf_printf(&bucket->stream, KV_STREAM_PREFIX "%s", name);
    bucket->info = side_call(side, NULL, "STREAM.INFO.%s", buf_text(&bucket->stream));
    if (!bucket->info && side->code == CODE_NO_STREAM)
        return fail_as_absent(side, name);
    if (!bucket->info)
        return false;
    bucket->config = json_object_get(bucket->info, "config");
    bucket_write_key_start(&bucket->key_start, bucket->config);
    return true;
}

void kv_bucket_done(KvBucket *bucket) {
    buf_done(&bucket->stream);
    buf_done(&bucket->key_start);
    json_decref(bucket->info);
}

bool bucket_error_passes(json_int_t code) {
    return code == 0 || code == CODE_UNAVAILABLE || code == CODE_TOO_MANY_REQUESTS;
}

bool bucket_may_repeat(Side *side, uint64_t since_ns) {
    const char *last = NULL;

    if (!bucket_error_passes(side->code))
        return false;
    /* The server does not answer what it does not permit. */
    if (natsConnection_GetLastError(side->connection, &last) == NATS_NOT_PERMITTED)
        return side_fail(side, "%s", last);
    if (natsConnection_IsClosed(side->connection))
        return side_fail(side, "the server has closed the connection: %s", last);
    if (clock_mono_ns() - since_ns > (uint64_t)RETRY_S_MAX * NS_PER_S) {
        buf_printf(side->error, ", for %d s. holdwater status tells why", RETRY_S_MAX);
        return false;
    }
    nats_Sleep(RETRY_PAUSE_MS);
    return true;
}
