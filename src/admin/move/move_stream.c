/* The steps of a move (move.h), and how it goes on after an interruption. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/move/move.h"
#include "cli/printable.h"
#include "io/clock.h"

/* Keys of metadata. A fenced old stream has its original config under the first; an unfinished new
 * one has the time of creation, which the server adopts, under the second. */
#define MOVED_KEY      "holdwater.moved"
#define UNFINISHED_KEY "holdwater.unfinished"

/* For the other replicas of a restored stream, and as much again for each GiB. */
#define REPLICATE_NS ((uint64_t)120 * NS_PER_S)

enum {
    QUIET_MS = 150,        /* a fenced stream that stores nothing for so long has stored all */
    QUIET_LOOKS_MAX = 200, /* then something else writes to it */
};

bool config_is_derived(const json_t *config) {
    return json_is_object(json_object_get(config, "mirror")) ||
           json_array_size(json_object_get(config, "sources")) > 0;
}

bool config_is_versioned(const json_t *config) {
    return text_of(json_object_get(config, "metadata"), "_holdwater.s3.versioning")[0] != 0;
}

json_t *move_info(const Move *move, Side *side) {
    return side_call(side, NULL, "STREAM.INFO.%s", move->name);
}

/* "": it has none. */
static const char *mark_of(const json_t *info, const char *key) {
    return text_of(json_object_get(json_object_get(info, "config"), "metadata"), key);
}

/* Deletes the unfinished stream of the new side. */
static bool discard(const Move *move) {
    json_auto_t *info = move_info(move, move->to);

    if (info && !mark_of(info, UNFINISHED_KEY)[0])
        return side_fail(move->to, "another stream has that name");
    return (info && succeeded(side_call(move->to, NULL, "STREAM.DELETE.%s", move->name))) ||
           move->to->code == CODE_NO_STREAM;
}

static bool update(const Move *move, Side *side, json_t *config) {
    return succeeded(side_call(side, json_incref(config), "STREAM.UPDATE.%s", move->name));
}

static bool takes_publishes(const Move *move) {
    return json_array_size(json_object_get(move->original, "subjects")) > 0;
}

/* A copy of config with a subject that nobody uses, and with that mark. */
static json_t *fenced(const Move *move, const json_t *config, const char *key, const char *value) {
    json_t *copy = json_deep_copy(config);

    if (takes_publishes(move)) {
        json_object_set_new(copy, "subjects", json_pack("[s++]", key, ".", move->name));
        json_object_del(copy, "republish"); /* these two must fit the subjects */
        json_object_del(copy, "subject_transform");
    }
    if (!json_is_object(json_object_get(copy, "metadata")))
        json_object_set_new(copy, "metadata", json_object());
    json_object_set_new(json_object_get(copy, "metadata"), key, json_string(value));
    return copy;
}

/* "": its server is in none. */
static const char *cluster_of(const json_t *info) {
    return text_of(json_object_get(info, "cluster"), "name");
}

static void set_cluster(json_t *config, json_t *name) {
    if (!json_is_object(json_object_get(config, "placement")))
        json_object_set_new(config, "placement", json_object());
    json_object_set(json_object_get(config, "placement"), "cluster", name);
}

/* A stream that was not pinned to its cluster is pinned only until the commit. */
static bool place(const Move *move, const json_t *from) {
    json_t *name = json_object_get(move->options->clusters, cluster_of(from));

    if (!move->options->clusters)
        return true;
    if (!name)
        return side_fail(move->from, "--clusters does not name its cluster \"%s\"",
                         cluster_of(from));
    set_cluster(move->staged, name);
    if (text_of(json_object_get(move->original, "placement"), "cluster")[0])
        set_cluster(move->target, name);
    return true;
}

#define READ_REPLICAS "holdwater.read_replicas"

/* Like a placement, they name clusters of the old system. */
static void rename_read_replicas(const Move *move) {
    json_t *metadata = json_object_get(move->target, "metadata");
    Slice rest = slice_of_text(text_of(metadata, READ_REPLICAS));
    Buf names = {0};

    if (slice_equal_ignoring_case(slice_trim(rest), LIT("none")))
        return;
    for (Slice old; slice_cut(&rest, ',', &old);) {
        old = slice_trim(old);
        const char *name =
            json_string_value(json_object_getn(move->options->clusters, old.ptr, old.len));
        if (name)
            buf_printf(&names, "%s%s", names.len ? "," : "", name);
        else if (old.len)
            print_safely(
                stdout,
                "%s: it loses its read replica in cluster %.*s, which --clusters does not name\n",
                move->name, SLICE_ARG(old));
    }
    if (names.len)
        json_object_set_new(metadata, READ_REPLICAS, json_string(buf_text(&names)));
    else
        json_object_del(metadata, READ_REPLICAS);
    buf_done(&names);
}

static bool make_configs(Move *move, const json_t *from) {
    const char *saved = mark_of(from, MOVED_KEY);

    if (!json_object_get(from, "ts")) /* came with metadata, in the same release */
        return side_fail(move->from, "nats-server 2.10 or newer is needed");
    move->original = saved[0] ? json_loads(saved, JSON_ALLOW_NUL, NULL)
                              : json_deep_copy(json_object_get(from, "config"));
    if (!json_is_object(move->original))
        return side_fail(move->from,
                         "its config, or the metadata " MOVED_KEY ", is no JSON object");
    move->target = json_deep_copy(move->original);
    json_object_del(json_object_get(move->target, "placement"), "cluster");
    rename_read_replicas(move);
    if (move->options->replicas)
        json_object_set_new(move->target, "num_replicas", json_integer(move->options->replicas));
    move->staged = fenced(move, move->target, UNFINISHED_KEY, text_of(from, "created"));
    json_int_t limit = number_of(move->staged, "max_consumers");
    json_int_t consumers = state_of(from, "consumer_count");
    if (limit > 0 && limit < consumers) /* an update has lowered it */
        json_object_set_new(move->staged, "max_consumers", json_integer(consumers));
    return place(move, from);
}

/* Only release 0.3 or later counts, which brought versions and stored keys. */
static bool is_holdwater(Side *side) {
    enum { CODE_KEYS_NEED_SYSTEM_ACCOUNT = 19300 };

    return succeeded(side_probe(side, "$JS.API.HW.S3KEY.LIST")) ||
           side->code == CODE_KEYS_NEED_SYSTEM_ACCOUNT;
}

/* It has messages on both sides of one. Only a mirror counts the gap among the deleted. */
static bool spans_jump(const json_t *info) {
    const json_int_t deleted = state_of(info, "num_deleted"), messages = state_of(info, "messages");

    return deleted > UINT32_MAX ||
           (json_object_get(info, "hw_jump") && messages > 0 &&
            state_of(info, "last_seq") - state_of(info, "first_seq") >= messages + deleted);
}

/* nats-server would take the snapshot, and then work through each sequence of the gap. */
static bool can_keep_jump(const Move *move, const json_t *from) {
    return !spans_jump(from) || is_holdwater(move->to) ||
           side_fail(move->to, "the stream has messages from before and after a jump of its "
                               "sequences, on which nats-server hangs, and no Holdwater answers "
                               "$JS.API.HW.S3KEY.LIST here. Let its consumers drain the earlier "
                               "messages, or copy its values to a new bucket and move that one");
}

/* Returns when publishes that the stream had accepted before are stored. */
static bool fence(const Move *move) {
    char *saved = json_dumps(move->original, JSON_COMPACT);
    json_auto_t *config = fenced(move, move->original, MOVED_KEY, saved);
    json_int_t before = -1;

    free(saved);
    if (takes_publishes(move)) /* so that its last sequence stands still */
        json_object_del(config, "sources");
    json_object_del(config, "subject_delete_marker_ttl");
    if (!update(move, move->from, config))
        return false;
    for (int i = 0; i < QUIET_LOOKS_MAX; i++, nats_Sleep(QUIET_MS)) {
        json_auto_t *info = move_info(move, move->from);
        if (!info || !takes_publishes(move) || state_of(info, "last_seq") == before)
            return info != NULL && can_keep_jump(move, info); /* it may span one by now */
        before = state_of(info, "last_seq");
    }
    return side_fail(move->from, "it goes on storing messages without its subjects");
}

/* Writes shall not be acknowledged by fewer replicas than the config promises. */
bool move_await_replicas(const Move *move) {
    for (uint64_t begin_ns = clock_mono_ns();; nats_Sleep(SIDE_POLL_MS)) {
        json_auto_t *info = move_info(move, move->to);
        const json_t *cluster = json_object_get(info, "cluster");
        json_int_t count = (json_int_t)json_array_size(json_object_get(cluster, "replicas")) + 1;
        if (!info)
            return false;
        if (count >= number_of(json_object_get(info, "config"), "num_replicas") &&
            !json_object_get(cluster, "desired"))
            return true;
        uint64_t gibibytes = (uint64_t)state_of(info, "bytes") >> 30;
        if (clock_mono_ns() - begin_ns > REPLICATE_NS * (1 + gibibytes))
            return side_fail(move->to, "its replicas do not catch up");
    }
}

/* The new side may have removed messages that the old one has yet to remove. */
static bool may_have_fewer(const json_t *config, const json_t *from, const json_t *to) {
    return (number_of(config, "max_age") > 0 &&
            state_of(to, "first_seq") > state_of(from, "first_seq")) ||
           strcmp(text_of(config, "retention"), "interest") == 0 || config_is_derived(config) ||
           json_is_true(json_object_get(config, "allow_msg_ttl")) ||
           json_is_true(json_object_get(config, "allow_msg_schedules"));
}

/* The last look before the commit. */
static bool has_all(const Move *move) {
    json_auto_t *from = move_info(move, move->from);
    json_auto_t *to = from ? move_info(move, move->to) : NULL;

    if (!to)
        return false;
    if (takes_publishes(move) && state_of(to, "last_seq") < state_of(from, "last_seq"))
        return side_fail(move->from, "it stored messages while it was copied");
    if (!may_have_fewer(move->original, from, to) &&
        state_of(to, "messages") < state_of(from, "messages"))
        return side_fail(move->to, "only %lld of %lld messages have arrived",
                         state_of(to, "messages"), state_of(from, "messages"));
    return true;
}

static bool copy_fenced(const Move *move, bool is_mirrored) {
    if (is_mirrored && mirror_finish(move))
        return consumers_copy(move);
    if (is_mirrored)
        print_safely(stdout, "%s: %s; it goes as a snapshot\n", move->name,
                     buf_text(move->to->error));
    return discard(move) && copy_snapshot(move) && consumers_check(move) &&
           move_await_replicas(move) && consumers_complete(move);
}

/* Keeps the error that led to it, and adds how it went. Returns false. */
static bool roll_back(const Move *move) {
    Buf *error = move->from->error, text = {0};

    buf_append(&text, buf_slice(error));
    if (update(move, move->from, move->original) && consumers_resume(move, move->from)) {
        buf_append_lit(&text, "; the old side serves it as before");
        (void)discard(move); /* or the next run does */
    } else {
        buf_printf(&text, "; it may be fenced until this command is run again (%s)",
                   buf_text(error));
    }
    buf_done(error);
    *error = text;
    return false;
}

static bool commit(const Move *move) {
    if (update(move, move->to, move->target))
        return true;
    if (move->to->code != 0 && move->to->code != CODE_UNAVAILABLE && !move->to->is_repeated)
        return roll_back(move);
    buf_append_lit(move->to->error, "; the outcome is unknown: run this command again");
    return false;
}

static bool bring_over(const Move *move, bool is_mirrored, bool has_mirror) {
    if (is_mirrored && !((has_mirror || discard(move)) && mirror_begin(move)))
        return roll_back(move);
    if (!consumers_pause(move))
        return roll_back(move);
    uint64_t fenced_ns = clock_mono_ns();
    if (!fence(move) || !copy_fenced(move, is_mirrored) || !has_all(move))
        return roll_back(move);
    if (!commit(move))
        return false;
    const double paused_s = (double)(clock_mono_ns() - fenced_ns) / NS_PER_S;
    json_auto_t *info = move_info(move, move->to);
    print_safely(stdout, "%s: moved%s%s; it took no writes for %.1f s\n", move->name,
                 cluster_of(info)[0] ? " to cluster " : "", cluster_of(info), paused_s);
    if (mark_of(info, "_holdwater.s3.policy")[0])
        print_safely(stdout,
                     "%s: the old bucket keeps its policy, so what was public there stays so until "
                     "you delete it\n",
                     move->name);
    return consumers_resume(move, move->to);
}

/* Other servers would take the snapshot, and then let the chunks of old versions go. */
static bool can_keep_versions(const Move *move) {
    return is_holdwater(move->to) ||
           side_fail(move->to, "the bucket has S3 versioning, and no Holdwater of release 0.3 or "
                               "later answers $JS.API.HW.S3KEY.LIST here. Copy its current objects "
                               "to a bucket without versioning, and move that one");
}

/* to: NULL when there is no such stream. */
static bool go_on(const Move *move, const json_t *from, const json_t *to) {
    const MoveOptions *options = move->options;

    if (to != NULL && !mark_of(to, UNFINISHED_KEY)[0]) {
        if (!mark_of(from, MOVED_KEY)[0] || mark_of(to, MOVED_KEY)[0] ||
            (takes_publishes(move) && state_of(to, "last_seq") < state_of(from, "last_seq")))
            return side_fail(move->to, "another stream has that name");
        print_safely(stdout, "%s: was moved before\n", move->name);
        return options->is_dry || consumers_resume(move, move->to);
    }
    if (config_is_versioned(move->original) && !can_keep_versions(move))
        return false;
    if (!can_keep_jump(move, from))
        return false;
    /* Older servers make no snapshots of streams in memory. */
    bool is_mirrored =
        options->old_domain && mirror_can_copy(move->original) &&
        ((state_of(from, "bytes") >= options->mirror_bytes && consumers_can_copy(move)) ||
         strcmp(text_of(move->original, "storage"), "memory") == 0) &&
        !mirror_would_lose(move);
    print_safely(stdout, "%s: %lld messages, %lld bytes, %lld consumers, by %s\n", move->name,
                 state_of(from, "messages"), state_of(from, "bytes"),
                 state_of(from, "consumer_count"), is_mirrored ? "mirror" : "snapshot");
    const char *pinned = text_of(json_object_get(move->original, "placement"), "cluster");
    if (pinned[0] && !options->clusters)
        print_safely(stdout, "%s: without --clusters it loses its placement in cluster %s\n",
                     move->name, pinned);
    return options->is_dry || bring_over(move, is_mirrored, json_object_get(to, "mirror") != NULL);
}

bool move_stream(const MoveOptions *options, const char *name) {
    Move move = {.options = options, .from = options->from, .to = options->to, .name = name};
    json_auto_t *from = move_info(&move, move.from);
    json_auto_t *to = from ? move_info(&move, move.to) : NULL;
    bool is_known = from != NULL && (to != NULL || move.to->code == CODE_NO_STREAM);
    bool is_moved = is_known && make_configs(&move, from) && go_on(&move, from, to);

    json_decref(move.original);
    json_decref(move.target);
    json_decref(move.staged);
    return is_moved;
}
