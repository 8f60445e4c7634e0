#include "stream/source/mirror_direct.h"

#include "base/hash.h"
#include "base/mem.h"
#include "stream/call/call.h"
#include "stream/message/get_options.h"
#include "stream/message/stream_read.h"
#include "stream/source/source_origin.h"

struct MirrorDirect {
    Port port; /* first */
    Stream *stream;
    Sub *sub;
    Sub *cluster_sub; /* NULL: the clients of its cluster ask the origin */
};

/* A mirror that has caught up answers for a far origin until it lacks more messages than this. */
enum { CURRENT_LAG_MAX = 1024 };

static const Slice api_prefix = LIT("$JS.API.DIRECT.GET.");

/* The catalog knows it before the mirror's next request for a consumer does. The mirror goes on
 * listening, or gets that are on their way to it would have no answer. */
static bool is_origin_deleted(const Stream *mirror) {
    const SourceOrigin *source =
        mirror->sources && mirror->sources->len ? mirror->sources->at[0] : NULL;
    return source && (source->lacks_origin ||
                      (!source_has_own_api(source) &&
                       !jetstream_find(mirror->js, mirror->account, mirror->config->mirror.name)));
}

static void on_deliver(Port *port, Sub *sub, const Message *message) {
    MirrorDirect *direct = CONTAINER_OF(port, MirrorDirect, port);
    Stream *stream = direct->stream;
    Api *api = stream->js->api;
    (void)sub;
    if (!api || !slice_starts_with(message->subject, api_prefix))
        return;
    if (is_origin_deleted(stream)) {
        api_send_no_responders(api, stream->account, message);
        return;
    }
    Slice names = slice_from_at(message->subject, api_prefix.len);
    Slice rest = slice_from_at(names, slice_find(names, '.') + 1);
    api->direct_get(api, stream, rest, message);
}

static const PortOps port_ops = {.kind = PORT_API, .deliver = on_deliver};

static void write_subject(Slice origin, Buf *out) {
    buf_append_lit(out, "$JSC.DG.");
    buf_append(out, origin);
}

/* A cluster's name need not be a valid subject. */
static void write_cluster_subject(const JetStream *js, Slice origin, Buf *out) {
    const Slice cluster = js->options->cluster_name;

    write_subject(origin, out);
    buf_printf(out, ".%llx", (unsigned long long)hash_checksum(cluster.ptr, cluster.len));
}

/* Others would say "not found" of messages that the origin has. */
static bool copies_all(const StreamConfig *config) {
    const SourceConfig *source = &config->mirror;
    return !source->has_external && !source->transform_count && !source->filter_subject.len &&
           !source->opt_start_seq && !source->has_opt_start_time && !config->has_subject_transform;
}

void mirror_direct_note_lag(Stream *mirror, uint64_t lag) {
    MirrorDirect *direct = mirror->mirror_direct;
    Buf subject = {0};

    if (!direct || !jetstream_has_gateway(mirror->js))
        return;
    if (direct->cluster_sub && lag > CURRENT_LAG_MAX) {
        sub_remove(direct->cluster_sub);
        direct->cluster_sub = NULL;
    } else if (!direct->cluster_sub && lag == 0 && copies_all(mirror->config)) {
        write_cluster_subject(mirror->js, mirror->config->mirror.name, &subject);
        direct->cluster_sub = sub_add(mirror->account, &direct->port, buf_slice(&subject),
                                      LIT("_mirrors_"), (Slice){0}, false);
        buf_done(&subject);
    }
}

/* Its origin went back, so it has messages that the origin has lost or replaced. */
static bool has_stopped(const Stream *mirror) {
    const Sources *sources = mirror->sources;
    return sources && sources->len &&
           (sources->at[0]->is_ahead || source_has_diverged(sources->at[0]));
}

void mirror_direct_configure(Stream *stream) {
    const StreamConfig *config = stream->config;
    bool is_wanted = stream_is_served(stream) && config->has_mirror && config->mirror_direct &&
                     !source_config_is_too_long(&config->mirror) && !has_stopped(stream);
    if (!is_wanted || !copies_all(config))
        mirror_direct_note_lag(stream, UINT64_MAX);
    if (!is_wanted) {
        if (stream->mirror_direct)
            sub_remove(stream->mirror_direct->sub);
        mirror_direct_free(stream->mirror_direct);
        stream->mirror_direct = NULL;
        return;
    }
    if (stream->mirror_direct)
        return;
    MirrorDirect *direct = mem_zalloc(sizeof *direct);
    Buf subject = {0};
    direct->port = (Port){.ops = &port_ops, .home = stream->group.home};
    direct->stream = stream;
    write_subject(config->mirror.name, &subject);
    direct->sub = sub_add(stream->account, &direct->port, buf_slice(&subject), LIT("_mirrors_"),
                          (Slice){0}, false);
    stream->mirror_direct = direct;
    buf_done(&subject);
}

void mirror_direct_free(MirrorDirect *direct) {
    mem_free(direct);
}

/* Only the origin knows its last write. A get as of a time waits for the mirror's own writes. */
static bool needs_origin(const Message *message) {
    GetOptions options;
    Slice bad;
    return get_options_parse(message->headers, &options, &bad) == OK && options.is_linearizable &&
           !options.has_as_of_time;
}

/* Takes subject. */
static bool pass(Account *account, Buf *subject, const Message *message) {
    bool is_taken = bus_has_interest(account, buf_slice(subject)) &&
                    bus_publish(account, buf_slice(subject), message, NULL) > 0;
    buf_done(subject);
    return is_taken;
}

bool mirror_direct_pass(Account *account, Slice origin, const Message *message) {
    Buf subject = {0};

    if (origin.len == 0 || needs_origin(message))
        return false;
    write_subject(origin, &subject);
    return pass(account, &subject, message);
}

/* The origin may be there, so it answers all gets that ask for more than a plain one. */
bool mirror_direct_pass_in_cluster(const JetStream *js, Account *account, Slice origin,
                                   const Message *message) {
    GetOptions options;
    Slice bad;
    Buf subject = {0};

    if (get_options_parse(message->headers, &options, &bad) != OK || options.is_linearizable ||
        options.has_as_of_time)
        return false;
    write_cluster_subject(js, origin, &subject);
    return pass(account, &subject, message);
}

/* ---- the origin's list ---- */

enum { DIRECT_MIRRORS_MAX = 14 }; /* further ones get no share */

typedef struct DirectMirrors {
    uint32_t count, turn;
    uint32_t groups[DIRECT_MIRRORS_MAX];
} DirectMirrors;

typedef struct Offer {
    Mail mail;
    uint32_t origin, mirror;
} Offer;

uint32_t direct_mirrors_next(Stream *origin) {
    DirectMirrors *mirrors = origin->direct_mirrors;
    mirrors->turn = (mirrors->turn + 1) % (mirrors->count + 1);
    return mirrors->turn < mirrors->count ? mirrors->groups[mirrors->turn] : 0;
}

void direct_mirrors_remove(Stream *origin, uint32_t mirror) {
    DirectMirrors *mirrors = origin->direct_mirrors;
    for (uint32_t i = 0; mirrors && i < mirrors->count; i++)
        if (mirrors->groups[i] == mirror)
            mirrors->groups[i] = mirrors->groups[--mirrors->count];
}

static void on_offer(Worker *here, Mail *mail) {
    Offer *offer = CONTAINER_OF(mail, Offer, mail);
    Stream *origin = map64_get(&here->jetstream->streams, offer->origin);
    if (origin) {
        if (!origin->direct_mirrors)
            origin->direct_mirrors = mem_zalloc(sizeof(DirectMirrors));
        DirectMirrors *mirrors = origin->direct_mirrors;
        direct_mirrors_remove(origin, offer->mirror);
        if (mirrors->count < DIRECT_MIRRORS_MAX)
            mirrors->groups[mirrors->count++] = offer->mirror;
    }
    mem_free(offer);
}

void mirror_direct_offer(Stream *mirror) {
    const SourceConfig *source = &mirror->config->mirror;
    if (!mirror->mirror_direct || source->has_external || source->transform_count ||
        mirror->config->has_subject_transform)
        return;
    const StreamRef *origin = jetstream_find(mirror->js, mirror->account, source->name);
    if (!origin)
        return;
    Offer *offer = mem_alloc(sizeof *offer);
    *offer = (Offer){.mail.arrive = on_offer, .origin = origin->group, .mirror = mirror->group.id};
    worker_post(mirror->group.home, jetstream_home_of(mirror->group.home, origin->group),
                &offer->mail);
}
