/* Checks mirrors and sources of a stream that is created or updated. */
#include "base/map.h"
#include "base/vec.h"
#include "proto/subject.h"
#include "proto/transform.h"
#include "stream/config/pattern_clash.h"
#include "stream/config/stream_config_private.h"
#include "stream/index/subject_table.h"

/* Checks of what a stream copies from. What is local is held against the origin, if there is one;
 * an origin that does not exist yet is no error. */

/* Mirrors and sources have the same rules and errors of their own. */
typedef struct Words {
    unsigned name, filter_and_transforms, bad_src, bad_dest, overlap, size, consumer;
} Words;

static const Words mirror_words = {
    JSMirrorInvalidStreamName,         JSMirrorMultipleFiltersNotAllowed,
    JSMirrorInvalidSubjectFilter,      JSMirrorInvalidTransformDestination,
    JSMirrorOverlappingSubjectFilters, JSMirrorMaxMessageSizeTooBigErr,
    JSMirrorDurableConsumerCfgInvalid,
};
static const Words source_words = {
    JSSourceInvalidStreamName,         JSSourceMultipleFiltersNotAllowed,
    JSSourceInvalidSubjectFilter,      JSSourceInvalidTransformDestination,
    JSSourceOverlappingSubjectFilters, JSSourceMaxMessageSizeTooBigErr,
    JSSourceDurableConsumerCfgInvalid,
};

static const StreamConfig *find_origin(const Check *check, const SourceConfig *source) {
    if (source->has_external || !check->limits->find)
        return NULL;
    return check->limits->find(check->limits->cookie, source->name);
}

static bool is_literal(Slice subject) {
    return subject_is_valid(subject) && !subject_has_wildcard(subject);
}

/* An empty src meets nothing, as in nats-server. */
static PatternClash find_clash(const Check *check, const SourceConfig *source, bool may_cross) {
    Slice *patterns = arena_alloc(check->arena, source->transform_count * sizeof *patterns);

    for (size_t i = 0; i < source->transform_count; i++)
        patterns[i] = source->transforms[i].src;
    return patterns_find_clash(patterns, source->transform_count, may_cross);
}

static ApiError check_transform(const Check *check, const SubjectTransformConfig *wanted,
                                const Words *words) {
    Transform *transform = NULL;
    Buf why = {0};
    ApiError error = API_OK;

    if (wanted->src.len && !subject_is_valid(wanted->src))
        return config_refuse(check, words->bad_src, "invalid subject %.*s", SLICE_ARG(wanted->src));
    if (transform_new(wanted->src, wanted->dest, false, &why, &transform) != OK)
        error = config_refuse(check, words->bad_dest, "%s", buf_text(&why));
    else
        transform_free(transform);
    buf_done(&why);
    return error;
}

/* A mirror's transforms may not meet at all, a source's may cross. Which of several faults is named
 * depends on the order: a mirror's are looked at one after the other, a source's first for
 * themselves and then together. */
static ApiError check_transforms(const Check *check, const SourceConfig *source,
                                 const Words *words) {
    if (source->transform_count == 0)
        return API_OK;
    bool is_mirror = words == &mirror_words;
    size_t clashing = find_clash(check, source, !is_mirror).with_later;

    for (size_t i = 0; i < source->transform_count; i++) {
        ApiError error = check_transform(check, &source->transforms[i], words);
        if (api_failed(error))
            return error;
        if (is_mirror && i == clashing)
            return api_error(words->overlap);
    }
    return clashing != SIZE_MAX ? api_error(words->overlap) : API_OK;
}

/* The source names an existing consumer, which has its own start position and filter. */
static bool consumer_is_good(const SourceConfig *source) {
    return asset_name_is_valid(source->consumer_name) && is_literal(source->consumer_deliver) &&
           !source->opt_start_seq && !source->has_opt_start_time && !source->filter_subject.len;
}

static ApiError check_origin(const Check *check, const SourceConfig *source, const Words *words) {
    int64_t size = check->config->max_msg_size;
    const StreamConfig *origin = size > 0 ? find_origin(check, source) : NULL;

    if (origin && origin->max_msg_size > 0 && size < origin->max_msg_size)
        return api_error(words->size);
    return API_OK;
}

static ApiError check_one(const Check *check, const SourceConfig *source, const Words *words) {
    ApiError error = API_OK;

    if (source->filter_subject.len && source->transform_count)
        return api_error(words->filter_and_transforms);
    if (api_failed(error = check_transforms(check, source, words)))
        return error;
    if (source->has_consumer && !consumer_is_good(source))
        return api_error(words->consumer);
    return check_origin(check, source, words);
}

ApiError check_mirror(Check *check) {
    StreamConfig *config = check->config;
    const struct {
        bool is_asked;
        unsigned refusal;
    } excluded[] = {
        {config->first_seq > 0, JSMirrorWithFirstSeqErr},
        {config->subject_count > 0, JSMirrorWithSubjectsErr},
        {config->source_count > 0, JSMirrorWithSourcesErr},
        {config->allow_msg_counter, JSMirrorWithCountersErr},
        {config->allow_atomic, JSMirrorWithAtomicPublishErr},
        {config->allow_batched, JSMirrorWithBatchPublishErr},
        {config->allow_msg_schedules, JSMirrorWithMsgSchedulesErr},
    };

    if (!config->has_mirror)
        return API_OK;
    for (size_t i = 0; i < sizeof excluded / sizeof excluded[0]; i++)
        if (excluded[i].is_asked)
            return api_error(excluded[i].refusal);
    if (config->subject_delete_marker_ttl_ns)
        return INVALID("subject delete markers forbidden on mirrors");
    if (!config->mirror.has_external && !asset_name_is_valid(config->mirror.name))
        return api_error(JSMirrorInvalidStreamName);
    ApiError error = check_one(check, &config->mirror, &mirror_words);
    if (api_failed(error))
        return error;
    /* The origin decides whether its mirrors answer for it. */
    const StreamConfig *origin = find_origin(check, &config->mirror);
    if (!origin)
        return API_OK;
    if (check->is_pedantic && config->mirror_direct != origin->allow_direct)
        return PEDANTIC("origin stream has direct get set, mirror has it disabled");
    config->mirror_direct = origin->allow_direct;
    return API_OK;
}

/* The keys of the sources that are compared, two of each at most. */
typedef struct Seen {
    Arena *arena;
    Slice *keys;
    size_t count;
    SubjectTable table;
    Buf key;
} Seen;

/* Notes a key of source. False: seen has it already. */
static bool is_new(Seen *seen, const SourceConfig *source, bool with_subjects) {
    const size_t at = seen->count++;

    buf_clear(&seen->key);
    source_config_write_key(&seen->key, source, with_subjects);
    seen->keys[at] = arena_copy(seen->arena, buf_slice(&seen->key));
    return subject_table_add(&seen->table, at) == at;
}

/* The first source that repeats an earlier one. */
typedef struct Repeat {
    size_t position;
    unsigned refusal; /* 0: none does */
} Repeat;

static Repeat find_repeat(const StreamConfig *config) {
    Repeat repeat = {0};

    if (config->source_count < 2)
        return repeat;
    Seen seen = {.arena = arena_new()};
    seen.keys = arena_alloc(seen.arena, 2 * config->source_count * sizeof *seen.keys);
    subject_table_init(&seen.table, seen.keys, 2 * config->source_count);
    for (size_t i = 0; i < config->source_count && !repeat.refusal; i++) {
        if (!is_new(&seen, &config->sources[i], true))
            repeat = (Repeat){i, JSSourceDuplicateDetected};
        else if (config->sources[i].has_consumer && !is_new(&seen, &config->sources[i], false))
            repeat = (Repeat){i, JSSourceDurableConsumerDuplicateDetected};
    }
    subject_table_done(&seen.table);
    buf_done(&seen.key);
    arena_free(seen.arena);
    return repeat;
}

ApiError check_sources(Check *check) {
    StreamConfig *config = check->config;
    ApiError error = API_OK;

    if (config->source_count && config->allow_msg_schedules)
        return api_error(JSSourceWithMsgSchedulesErr);
    const Repeat repeat = find_repeat(config);
    for (size_t i = 0; i < config->source_count && !api_failed(error); i++) {
        if (!asset_name_is_valid(config->sources[i].name))
            return api_error(JSSourceInvalidStreamName);
        if (repeat.refusal && repeat.position == i)
            return api_error(repeat.refusal);
        error = check_one(check, &config->sources[i], &source_words);
    }
    return error;
}

/* This bounds the pairs of a deliver prefix and a subject that are compared. A config with more is
 * refused. */
enum { COMPARED_BYTES_MAX = 64 * 1024 * 1024 };

/* The subjects of the local origins that end with ">": no other can overlap a longer self. */
typedef struct Tails {
    VEC(Slice) subjects;
    size_t compared_bytes;
} Tails;

static void add_tails(const Check *check, const SourceConfig *source, Map *seen, Tails *tails) {
    const StreamConfig *origin = find_origin(check, source);
    if (!origin || map_put(seen, source->name, seen))
        return;
    for (size_t i = 0; i < origin->subject_count; i++)
        if (slice_ends_with(origin->subjects[i], LIT(">")))
            vec_push(&tails->subjects, origin->subjects[i]);
}

/* A mirror has one origin, which is not local if it has a prefix. */
static Tails find_tails(const Check *check) {
    Tails tails = {0};
    Map seen = {0};
    for (size_t i = 0; i < check->config->source_count; i++)
        add_tails(check, &check->config->sources[i], &seen, &tails);
    map_done(&seen);
    return tails;
}

/* Messages that come under the prefix would look like ones of an origin that is here. */
static ApiError check_delivery(Check *check, Slice prefix, Tails *tails) {
    ApiError error = API_OK;
    Buf under = {0};

    if (!is_literal(prefix))
        return config_refuse(check, JSStreamInvalidExternalDeliverySubjErrF, "%.*s",
                             SLICE_ARG(prefix));
    for (size_t i = 0; i < tails->subjects.len && !api_failed(error); i++) {
        const Slice subject = tails->subjects.at[i];
        buf_clear(&under);
        buf_append(&under, prefix);
        buf_append_char(&under, '.');
        buf_append(&under, subject);
        tails->compared_bytes += under.len;
        if (subject_overlaps(subject, buf_slice(&under)))
            error = api_error_with_both(check->arena, JSStreamExternalDelPrefixOverlapsErrF, prefix,
                                        subject);
        else if (tails->compared_bytes > COMPARED_BYTES_MAX)
            error = INVALID("too many deliver prefixes beside the subjects of local sources");
    }
    buf_done(&under);
    return error;
}

static ApiError check_external(Check *check, const SourceConfig *source, Tails *tails) {
    if (source->external_deliver.len) {
        ApiError error = check_delivery(check, source->external_deliver, tails);
        if (api_failed(error))
            return error;
    }
    if (source->external_api.len == 0)
        return API_OK;
    if (!is_literal(source->external_api)) {
        Buf quoted = {0};
        json_go_quote(&quoted, source->external_api);
        ApiError error =
            INVALID("stream external api prefix %s must be a valid subject without wildcards",
                    buf_text(&quoted));
        buf_done(&quoted);
        return error;
    }
    if (subject_overlaps(source->external_api, LIT("$JS.API")))
        return api_error_with_both(check->arena, JSStreamExternalApiOverlapErrF,
                                   source->external_api, LIT("$JS.API"));
    return API_OK;
}

ApiError check_externals(Check *check) {
    StreamConfig *config = check->config;
    ApiError error = API_OK;
    bool has_external = config->has_mirror;

    for (size_t i = 0; i < config->source_count; i++)
        has_external |= config->sources[i].has_external;
    if (!has_external)
        return API_OK;
    Tails tails = find_tails(check);
    if (config->has_mirror && config->mirror.has_external)
        error = check_external(check, &config->mirror, &tails);
    for (size_t i = 0; !api_failed(error) && i < config->source_count; i++)
        if (config->sources[i].has_external)
            error = check_external(check, &config->sources[i], &tails);
    vec_done(&tails.subjects);
    return error;
}

ApiError check_filters(Check *check) {
    const StreamConfig *config = check->config;
    Slice filter = config->mirror.filter_subject;

    if (config->has_mirror && filter.len && !subject_is_valid(filter))
        return config_refuse(check, JSStreamCreateErrF,
                             "subject filter '%.*s' for the mirror invalid subject",
                             SLICE_ARG(filter));
    for (size_t i = 0; i < config->source_count; i++) {
        filter = config->sources[i].filter_subject;
        if (filter.len && !subject_is_valid(filter))
            return config_refuse(check, JSStreamCreateErrF,
                                 "subject filter '%.*s' for the source: invalid subject",
                                 SLICE_ARG(filter));
    }
    return API_OK;
}

/* Cycles. As nats-server looks for them, breadth first: a stream that was looked at may not be a
 * source of a later one, which also refuses some configs without a real cycle. */

typedef struct Walk {
    const Check *check;
    VEC(const StreamConfig *) streams; /* each once; those up to next were looked at */
    size_t next;
    Map places; /* name -> its place in streams, plus one */
} Walk;

static bool was_visited(const Walk *walk, Slice name) {
    if (walk->next == 0) /* spares a hash for each source of the checked config */
        return slice_equal(name, walk->streams.at[0]->name);
    uintptr_t place = (uintptr_t)map_get(&walk->places, name);
    return place && place - 1 <= walk->next;
}

static void visit_later(Walk *walk, const StreamConfig *config) {
    if (!config || map_get(&walk->places, config->name))
        return;
    vec_push(&walk->streams, config);
    (void)map_put(&walk->places, config->name, (void *)(uintptr_t)walk->streams.len);
}

/* Whether a source that was looked at may bring messages with the subjects of config. */
static bool takes_from_visited(const Walk *walk, const StreamConfig *config) {
    VEC(Slice) patterns = {0};
    bool takes = false;
    for (size_t i = 0; i < config->source_count; i++) {
        const SourceConfig *source = &config->sources[i];
        if (source->has_external || !was_visited(walk, source->name))
            continue;
        takes |= source->filter_subject.len == 0;
        vec_push(&patterns, source->filter_subject);
    }
    const size_t filter_count = patterns.len;
    for (size_t i = 0; filter_count && i < config->subject_count; i++)
        vec_push(&patterns, config->subjects[i]);
    takes = takes || patterns_overlap_the_rest(patterns.at, filter_count, patterns.len);
    vec_done(&patterns);
    return takes;
}

/* True when config closes a cycle. */
static bool visit(Walk *walk, const StreamConfig *config) {
    if (takes_from_visited(walk, config))
        return true;
    for (size_t i = 0; i < config->source_count; i++)
        visit_later(walk, find_origin(walk->check, &config->sources[i]));
    if (!config->has_mirror || config->mirror.has_external)
        return false;
    visit_later(walk, find_origin(walk->check, &config->mirror));
    return was_visited(walk, config->mirror.name);
}

ApiError check_cycle(Check *check) {
    Walk walk = {.check = check};
    bool is_cycle = false;

    visit_later(&walk, check->config);
    for (; !is_cycle && walk.next < walk.streams.len; walk.next++)
        is_cycle = visit(&walk, walk.streams.at[walk.next]);
    vec_done(&walk.streams);
    map_done(&walk.places);
    return is_cycle ? INVALID("detected cycle") : API_OK;
}
