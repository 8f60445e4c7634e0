#include "catalog/alternates.h"

#include "base/mem.h"
#include "base/vec.h"
#include "catalog/catalog_private.h"
#include "proto/json_members.h"

typedef struct Mirror {
    char *name;
    uint32_t server; /* one of its cluster */
} Mirror;

/* In JetStream.mirrors. */
typedef struct Mirrors {
    char *key;
    VEC(Mirror) all;
} Mirrors;

typedef struct MirrorMail {
    Mail mail;
    Buf key, name;
    uint32_t server;
    bool is_there;
} MirrorMail;

static void write_key(Buf *out, Slice account, Slice origin) {
    buf_printf(out, "%.*s %.*s", SLICE_ARG(account), SLICE_ARG(origin));
}

static void mirrors_free(Mirrors *mirrors) {
    for (size_t i = 0; i < mirrors->all.len; i++)
        mem_free(mirrors->all.at[i].name);
    vec_done(&mirrors->all);
    mem_free(mirrors->key);
    mem_free(mirrors);
}

/* The length of the list: it is not there. */
static size_t find_mirror(const Mirrors *mirrors, Slice name) {
    size_t at = 0;
    while (at < mirrors->all.len && !slice_equal(slice_of_text(mirrors->all.at[at].name), name))
        at++;
    return at;
}

static void put_mirror(Map *all, Slice key, Slice name, uint32_t server) {
    Mirrors *mirrors = map_get(all, key);
    if (!mirrors) {
        mirrors = mem_zalloc(sizeof *mirrors);
        mirrors->key = slice_to_text(key);
        map_put(all, slice_from(mirrors->key, key.len), mirrors);
    }
    const size_t at = find_mirror(mirrors, name);
    if (at == mirrors->all.len)
        vec_push(&mirrors->all, ((Mirror){.name = slice_to_text(name)}));
    mirrors->all.at[at].server = server;
}

static void remove_mirror(Map *all, Slice key, Slice name) {
    Mirrors *mirrors = map_get(all, key);
    const size_t at = mirrors ? find_mirror(mirrors, name) : 0;

    if (!mirrors || at == mirrors->all.len)
        return;
    mem_free(mirrors->all.at[at].name);
    vec_remove_ordered(&mirrors->all, at);
    if (mirrors->all.len == 0)
        mirrors_free(map_remove(all, key));
}

static void arrived(Worker *here, Mail *mail) {
    MirrorMail *news = CONTAINER_OF(mail, MirrorMail, mail);

    if (news->is_there)
        put_mirror(&here->jetstream->mirrors, buf_slice(&news->key), buf_slice(&news->name),
                   news->server);
    else
        remove_mirror(&here->jetstream->mirrors, buf_slice(&news->key), buf_slice(&news->name));
    buf_done(&news->key);
    buf_done(&news->name);
    mem_free(news);
}

void alternates_note(Catalog *catalog, const Asset *asset, bool is_there) {
    const StreamConfig *config = asset->config;
    Worker *here = catalog->js->home;

    if (!config->has_mirror || config->mirror.has_external)
        return;
    for (unsigned i = 0; i < here->count; i++) {
        MirrorMail *news = mem_alloc(sizeof *news);
        *news = (MirrorMail){.mail.arrive = arrived,
                             .server = assignment_cluster_server(&asset->assignment),
                             .is_there = is_there};
        write_key(&news->key, asset_account(asset), config->mirror.name);
        buf_append(&news->name, config->name);
        if (catalog->is_started)
            worker_post(here, here->all[i], &news->mail);
        else
            arrived(here->all[i], &news->mail);
    }
}

static void write_one(Buf *out, const JetStreamOptions *options, Slice name, Slice cluster) {
    buf_append(out, out->len ? LIT(",{") : LIT("[{"));
    json_add_text(out, "name", name);
    json_add_text_unless_empty(out, "domain", options->domain);
    json_add_text(out, "cluster", cluster);
    buf_append_char(out, '}');
}

/* Writes those that are in that cluster, or those that are not. */
static void write_some(Buf *out, const Stream *stream, const Mirrors *mirrors, Slice cluster,
                       bool is_in) {
    const JetStream *js = stream->js;

    if (slice_equal(js->options->cluster_name, cluster) == is_in)
        write_one(out, js->options, stream_name(stream), js->options->cluster_name);
    for (size_t i = 0; i < mirrors->all.len; i++) {
        const Slice its = jetstream_cluster_of(js, mirrors->all.at[i].server);
        if (slice_equal(its, cluster) == is_in)
            write_one(out, js->options, slice_of_text(mirrors->all.at[i].name), its);
    }
}

static const Mirrors *mirrors_of(const Stream *stream) {
    Buf key = {0};

    if (stream->js->mirrors.len == 0)
        return NULL;
    write_key(&key, account_name(stream->account), stream_name(stream));
    const Mirrors *mirrors = map_get(&stream->js->mirrors, buf_slice(&key));
    buf_done(&key);
    return mirrors;
}

bool alternates_exist(const Stream *stream) {
    return mirrors_of(stream) != NULL;
}

Slice alternates_of(const Stream *stream, uint32_t origin) {
    const JetStream *js = stream->js;
    const Mirrors *mirrors = jetstream_is_clustered(js) ? mirrors_of(stream) : NULL;
    Buf text = {0};

    if (!mirrors)
        return (Slice){0};
    write_some(&text, stream, mirrors, jetstream_cluster_of(js, origin), true);
    write_some(&text, stream, mirrors, jetstream_cluster_of(js, origin), false);
    buf_append_char(&text, ']');
    Slice list = arena_copy(js->home->turn, buf_slice(&text));
    buf_done(&text);
    return list;
}

void alternates_done(JetStream *js) {
    Slice key;
    void *mirrors;

    for (size_t at = 0; map_next(&js->mirrors, &at, &key, &mirrors);)
        mirrors_free(mirrors);
    map_done(&js->mirrors);
}
