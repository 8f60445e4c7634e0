/* A mirror copies the bulk of a stream while its clients work. It does not follow deletes and
 * purges: these are repeated when the old stream is fenced. */
#include <stdio.h>
#include <string.h>

#include "admin/move/move.h"
#include "io/clock.h"

/* A mirror that gains nothing for so long is given up. */
#define STALL_NS ((uint64_t)60 * NS_PER_S)
/* This shorter limit holds when the mirror says that it has no lag: the old stream's newest
 * messages may be deleted. */
#define IDLE_NS     ((uint64_t)3 * NS_PER_S)
#define PROGRESS_NS ((uint64_t)5 * NS_PER_S)

enum {
    CLOSE_BEHIND = 1000,          /* messages that may be left for the time of the fence */
    DELETED_LISTED_MAX = 2000000, /* gaps of a stream that are compared one by one */
    COMPARISONS = 10,             /* messages expire on both sides, not at the same moment */
};

bool mirror_can_copy(const json_t *config) {
    return strcmp(text_of(config, "retention"), "limits") == 0 && !config_is_derived(config) &&
           !config_is_versioned(config) && !json_is_true(json_object_get(config, "sealed")) &&
           !json_is_true(json_object_get(config, "allow_msg_counter")) &&
           !json_is_true(json_object_get(config, "allow_msg_schedules"));
}

bool mirror_would_lose(const Move *move) {
    json_auto_t *info =
        side_call(move->from, json_pack("{sb}", "hw_chunks", true), "STREAM.INFO.%s", move->name);

    if (!info) /* nats-server refuses the field, or ignores it */
        return move->from->code != CODE_INVALID_JSON;
    if (json_object_get(info, "hw_jump")) /* and a cluster of nats-server would fill the gap */
        return true;
    if (!json_object_get(info, "hw_leases")) /* release 0.2.0 does not count them */
        return json_object_get(info, "hw_chunks") != NULL;
    return number_of(info, "hw_touched") > 0 || number_of(info, "hw_leases") > 0;
}

static json_t *mirror_config(const Move *move) {
    static const char *const later[] = {"subjects",
                                        "first_seq",
                                        "deny_delete",
                                        "deny_purge",
                                        "allow_atomic",
                                        "allow_batched",
                                        "subject_delete_marker_ttl"};
    json_t *config = json_deep_copy(move->staged);

    for (size_t i = 0; i < sizeof later / sizeof later[0]; i++)
        json_object_del(config, later[i]);
    json_object_set_new(config, "mirror",
                        json_pack("{sss{ss++}}", "name", move->name, "external", "api", "$JS.",
                                  move->options->old_domain, ".API"));
    return config;
}

/* Until it lacks at most slack sequences, or has all that there is. */
static bool catch_up(const Move *move, json_int_t slack) {
    uint64_t gained_ns = clock_mono_ns(), told_ns = gained_ns;

    for (json_int_t before = 0;; nats_Sleep(SIDE_POLL_MS)) {
        json_auto_t *from = move_info(move, move->from);
        json_auto_t *to = from ? move_info(move, move->to) : NULL;
        if (!to)
            return false;
        const json_t *mirror = json_object_get(to, "mirror");
        json_int_t have = state_of(to, "last_seq"), want = state_of(from, "last_seq");
        bool is_connected = number_of(mirror, "active") >= 0;
        uint64_t now_ns = clock_mono_ns();
        gained_ns = have > before ? now_ns : gained_ns;
        before = have;
        if (is_connected && (want - have <= slack ||
                             (number_of(mirror, "lag") == 0 && now_ns - gained_ns > IDLE_NS)))
            return true;
        if (now_ns - gained_ns > STALL_NS)
            return side_fail(move->to, "the mirror stands still at sequence %lld of %lld %s", have,
                             want, text_of(json_object_get(mirror, "error"), "description"));
        if (now_ns - told_ns > PROGRESS_NS) {
            (void)printf("%s: mirrored up to sequence %lld of %lld\n", move->name, have, want);
            told_ns = now_ns;
        }
    }
}

bool mirror_begin(const Move *move) {
    return succeeded(side_call(move->to, mirror_config(move), "STREAM.CREATE.%s", move->name)) &&
           catch_up(move, CLOSE_BEHIND);
}

static json_t *info_with_gaps(const Move *move, Side *side) {
    return side_call(side, json_pack("{sb}", "deleted_details", true), "STREAM.INFO.%s",
                     move->name);
}

/* Both lists ascend. False: not all were repeated. */
static bool repeat_deletes(const Move *move) {
    json_auto_t *from = info_with_gaps(move, move->from);
    json_auto_t *to = info_with_gaps(move, move->to);
    const json_t *wanted = json_object_get(json_object_get(from, "state"), "deleted"),
                 *done = json_object_get(json_object_get(to, "state"), "deleted");

    for (size_t i = 0, k = 0; to != NULL && i < json_array_size(wanted); i++) {
        json_int_t seq = json_integer_value(json_array_get(wanted, i));
        while (k < json_array_size(done) && json_integer_value(json_array_get(done, k)) < seq)
            k++;
        if (json_integer_value(json_array_get(done, k)) != seq &&
            !succeeded(side_call(move->to, json_pack("{sIsb}", "seq", seq, "no_erase", true),
                                 "STREAM.MSG.DELETE.%s", move->name)))
            return false; /* the next comparison tells */
    }
    return from != NULL && to != NULL;
}

/* A deleted message that the mirror still has may push an older one out of its subject. The counts
 * of both sides are then equal, and their messages are not. */
static bool can_differ_unseen(const Move *move) {
    return number_of(move->original, "max_msgs_per_subject") > 1;
}

bool mirror_finish(const Move *move) {
    bool is_in_doubt = can_differ_unseen(move);

    if (mirror_would_lose(move))
        return side_fail(move->from,
                         "it may have touched keys, leases or a jump, which a mirror lacks");
    if (!catch_up(move, 0))
        return false;
    for (int i = 0; i < COMPARISONS; i++) {
        json_auto_t *from = move_info(move, move->from);
        json_auto_t *to = from ? move_info(move, move->to) : NULL;
        if (!to)
            return false;
        json_int_t first = state_of(from, "first_seq");
        if (state_of(from, "last_seq") != state_of(to, "last_seq"))
            break;
        bool can_list = state_of(from, "num_deleted") <= DELETED_LISTED_MAX;
        if (first > state_of(to, "first_seq"))
            json_decref(side_call(move->to, json_pack("{sI}", "seq", first), "STREAM.PURGE.%s",
                                  move->name));
        else if (first == state_of(to, "first_seq") &&
                 state_of(from, "messages") == state_of(to, "messages") &&
                 !(is_in_doubt && can_list))
            return true;
        else if (can_list && repeat_deletes(move))
            is_in_doubt = false;
    }
    return side_fail(move->to, "the mirror differs from the old stream");
}
