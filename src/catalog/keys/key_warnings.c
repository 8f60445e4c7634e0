#include "catalog/keys/key_warnings.h"

#include <string.h>

#include "base/limits.h"
#include "catalog/catalog_private.h"
#include "catalog/keys/key_users.h"
#include "catalog/keys/s3_ports.h"
#include "proto/bucket.h"
#include "proto/grants/bucket_grants.h"
#include "proto/grants/key_grants.h"
#include "proto/json_members.h"
#include "proto/subject.h"

/* NULL: it does not exist. A bucket's S3 name has "." for "_". */
static const StreamConfig *find_config(const Catalog *catalog, const StoredKey *key, Slice prefix,
                                       Slice name) {
    Buf stream = {0};

    buf_append(&stream, prefix);
    for (size_t i = 0; i < name.len; i++)
        buf_append_char(&stream, (char)(name.ptr[i] == '.' ? '_' : name.ptr[i]));
    const Asset *asset = stream.len <= LIMIT_NAME_BYTES
                             ? catalog_find(catalog, key->account, buf_slice(&stream))
                             : NULL;
    buf_done(&stream);
    return asset ? asset->config : NULL;
}

/* Appends the grant if nothing has its name, with the flag that was probably meant. */
static void write_if_missing(const Catalog *catalog, const StoredKey *key, const char *flag,
                             Slice name, Buf *out) {
    static const struct {
        const char *flag, *prefix;
    } kinds[] = {{"kv", KV_STREAM_PREFIX}, {"bucket", OBJECT_STREAM_PREFIX}, {"stream", ""}};
    const char *other = NULL;

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (!find_config(catalog, key, slice_of_text(kinds[i].prefix), name))
            continue;
        if (strcmp(kinds[i].flag, flag) == 0)
            return;
        other = kinds[i].flag;
    }
    buf_printf(out, " --%s %.*s", flag, SLICE_ARG(name));
    if (other)
        buf_printf(out, " (did you mean --%s %.*s?)", other, SLICE_ARG(name));
}

static void write_missing(const Catalog *catalog, const StoredKey *key, Buf *lines) {
    Buf names = {0};
    KeyGrant grant;

    if (!slice_equal(key->buckets, BUCKET_GRANTS_NONE))
        for (Slice rest = key->buckets, name, access; bucket_grants_cut(&rest, &name, &access);)
            write_if_missing(catalog, key, "bucket", name, &names);
    for (Slice rest = key->grants; key_grants_cut(&rest, &grant);)
        if (grant.access && grant.kind != KEY_GRANT_REDIS) /* The first write creates that. */
            write_if_missing(catalog, key, key_grant_word(grant.kind), grant.name, &names);
    if (names.len)
        buf_printf(lines, "These do not exist yet in account %.*s, so check their spelling:%s\n",
                   SLICE_ARG(key->account), buf_text(&names));
    buf_done(&names);
}

static void write_object_namesakes(const Catalog *catalog, const StoredKey *key, Buf *lines) {
    KeyGrant grant;

    for (Slice rest = key->grants; key_grants_cut(&rest, &grant);)
        if (grant.kind == KEY_GRANT_REDIS &&
            find_config(catalog, key, LIT(OBJECT_STREAM_PREFIX), grant.name) &&
            !find_config(catalog, key, LIT(KV_STREAM_PREFIX), grant.name))
            buf_printf(
                lines,
                "The bucket %.*s holds objects. The Redis database of that name will be "
                "another bucket, without its settings, unless you declare it with kind: kv.\n",
                SLICE_ARG(grant.name));
}

/* config: NULL if the stream does not exist, so that any subject may turn out to be one of its. */
static bool may_publish_to(const StoredKey *key, const StreamConfig *config) {
    KeyGrant grant;

    for (Slice rest = key->grants; key_grants_cut(&rest, &grant);) {
        if (grant.kind != KEY_GRANT_PUB)
            continue;
        if (!config)
            return true;
        for (size_t i = 0; i < config->subject_count; i++)
            if (subject_overlaps(config->subjects[i], grant.name))
                return true;
    }
    return false;
}

static void write_unpublishable(const Catalog *catalog, const StoredKey *key, Buf *lines) {
    KeyGrant grant;

    for (Slice rest = key->grants; key_grants_cut(&rest, &grant);) {
        if (grant.kind != KEY_GRANT_STREAM || !(grant.access & BUCKET_ACCESS_WRITE))
            continue;
        const StreamConfig *config = find_config(catalog, key, LIT(""), grant.name);
        if ((config && config->subject_count == 0) || may_publish_to(key, config))
            continue;
        buf_printf(lines,
                   "The key cannot publish to stream %.*s. Besides --stream %.*s, that needs --pub",
                   SLICE_ARG(grant.name), SLICE_ARG(grant.text));
        if (config) {
            buf_append_lit(lines, " '");
            json_go_escape(lines, config->subjects[0]);
            buf_append_char(lines, '\'');
        }
        buf_append_lit(lines, ".\n");
    }
}

void key_warnings_write(const Catalog *catalog, const StoredKey *granted, Buf *out) {
    VEC(Slice) list = {0};
    Buf lines = {0};

    if (granted) {
        if (key_users_have(catalog->js, granted->name))
            buf_append_lit(&lines,
                           "The key has the name of a user or of a configured key. A policy "
                           "must name it by its access key id, and authors and logs do not "
                           "tell the two apart.\n");
        write_missing(catalog, granted, &lines);
        write_object_namesakes(catalog, granted, &lines);
        write_unpublishable(catalog, granted, &lines);
    }
    s3_ports_write_warnings(catalog, &lines);
    for (Slice rest = buf_slice(&lines), line; rest.len && slice_cut(&rest, '\n', &line);)
        vec_push(&list, line);
    json_add_list(out, "warnings", list.at, list.len);
    vec_done(&list);
    buf_done(&lines);
}
