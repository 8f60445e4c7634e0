#include "jetstream/catalog/alternates.h"

#include "base/mem.h"
#include "base/vec.h"
#include "jetstream/catalog/catalog_private.h"
#include "proto/json_members.h"

/* In JetStream.mirrors. */
typedef struct Mirrors {
    char *key;
    VEC(char *) names;
} Mirrors;

typedef struct MirrorMail {
    Mail mail;
    Buf key, name;
    bool is_there;
} MirrorMail;

static void write_key(Buf *out, Slice account, Slice origin) {
    buf_printf(out, "%.*s %.*s", SLICE_ARG(account), SLICE_ARG(origin));
}

static void mirrors_free(Mirrors *mirrors) {
    for (size_t i = 0; i < mirrors->names.len; i++)
        mem_free(mirrors->names.at[i]);
    vec_done(&mirrors->names);
    mem_free(mirrors->key);
    mem_free(mirrors);
}

static void add_mirror(Map *all, Slice key, Slice name) {
    Mirrors *mirrors = map_get(all, key);
    if (!mirrors) {
        mirrors = mem_zalloc(sizeof *mirrors);
        mirrors->key = slice_to_text(key);
        map_put(all, slice_from(mirrors->key, key.len), mirrors);
    }
    vec_push(&mirrors->names, slice_to_text(name));
}

static void remove_mirror(Map *all, Slice key, Slice name) {
    Mirrors *mirrors = map_get(all, key);
    for (size_t i = 0; mirrors && i < mirrors->names.len; i++) {
        if (!slice_equal(slice_of_text(mirrors->names.at[i]), name))
            continue;
        mem_free(mirrors->names.at[i]);
        vec_remove_ordered(&mirrors->names, i);
        if (mirrors->names.len == 0)
            mirrors_free(map_remove(all, key));
        return;
    }
}

static void arrived(Worker *here, Mail *mail) {
    MirrorMail *news = CONTAINER_OF(mail, MirrorMail, mail);

    if (news->is_there)
        add_mirror(&here->jetstream->mirrors, buf_slice(&news->key), buf_slice(&news->name));
    else
        remove_mirror(&here->jetstream->mirrors, buf_slice(&news->key), buf_slice(&news->name));
    buf_done(&news->key);
    buf_done(&news->name);
    mem_free(news);
}

void alternates_note(Catalog *catalog, Slice account, const StreamConfig *config, bool is_there) {
    Worker *here = catalog->js->home;

    if (!catalog->js->options->links || !config->has_mirror || config->mirror.has_external)
        return;
    for (unsigned i = 0; i < here->count; i++) {
        MirrorMail *news = mem_alloc(sizeof *news);
        *news = (MirrorMail){.mail.arrive = arrived, .is_there = is_there};
        write_key(&news->key, account, config->mirror.name);
        buf_append(&news->name, config->name);
        if (catalog->is_started)
            worker_post(here, here->all[i], &news->mail);
        else
            arrived(here->all[i], &news->mail);
    }
}

static void write_one(Buf *out, const JetStreamOptions *options, Slice name) {
    buf_append(out, out->len ? LIT(",{") : LIT("[{"));
    json_add_text(out, "name", name);
    json_add_text_unless_empty(out, "domain", options->domain);
    json_add_text(out, "cluster", options->cluster_name);
    buf_append_char(out, '}');
}

Slice alternates_of(const Stream *stream) {
    const JetStream *js = stream->js;
    Buf key = {0}, text = {0};

    if (js->mirrors.len == 0 || !jetstream_is_clustered(js))
        return (Slice){0};
    write_key(&key, account_name(stream->account), stream_name(stream));
    const Mirrors *mirrors = map_get(&js->mirrors, buf_slice(&key));
    buf_done(&key);
    if (!mirrors)
        return (Slice){0};
    write_one(&text, js->options, stream_name(stream));
    for (size_t i = 0; i < mirrors->names.len; i++)
        write_one(&text, js->options, slice_of_text(mirrors->names.at[i]));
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
