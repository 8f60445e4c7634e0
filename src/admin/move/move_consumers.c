/* The consumers of a stream that moves: they never deliver on both sides at once. */
#include <string.h>

#include "admin/move/move.h"
#include "io/clock.h"

/* By this time a pause is known to be a move's, and not the operator's. */
#define PAUSE_UNTIL "2200-01-01T00:00:00Z"
/* For deliveries to be acknowledged; the others are delivered again by the new side. */
#define DRAIN_NS ((uint64_t)2 * NS_PER_S)

/* Asked one by one: a list may leave out those that do not answer in time. */
static json_t *infos_of(const Move *move, Side *side) {
    json_auto_t *names = side_list(side, "consumers", "CONSUMER.NAMES", move->name);
    json_auto_t *infos = names ? json_array() : NULL;

    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        json_t *info = side_call(side, NULL, "CONSUMER.INFO.%s.%s", move->name, name ? name : "");
        if (info)
            json_array_append_new(infos, info);
        else if (side->code != CODE_NO_CONSUMER)
            return NULL;
    }
    return json_incref(infos);
}

/* Clients make the others anew by themselves: watchers, ordered consumers. */
static bool is_durable(const json_t *info) {
    const json_t *config = json_object_get(info, "config");
    return text_of(config, "durable_name")[0] || number_of(config, "inactive_threshold") == 0 ||
           strcmp(text_of(config, "ack_policy"), "none") != 0;
}

/* until NULL: it resumes. */
static bool pause_one(const Move *move, Side *side, const json_t *info, const char *until) {
    return succeeded(side_call(side, json_pack("{ss*}", "pause_until", until),
                               "CONSUMER.PAUSE.%s.%s", move->name, text_of(info, "name"))) ||
           side->code == CODE_NO_CONSUMER;
}

bool consumers_pause(const Move *move) {
    uint64_t until_ns = clock_mono_ns() + DRAIN_NS;

    for (bool is_busy = move->options->can_pause; is_busy && clock_mono_ns() < until_ns;) {
        json_auto_t *infos = infos_of(move, move->from);
        if (!infos)
            return false;
        is_busy = false;
        for (size_t i = 0; i < json_array_size(infos); i++) {
            const json_t *info = json_array_get(infos, i);
            bool runs = is_durable(info) && !json_is_true(json_object_get(info, "paused"));
            if (runs && !pause_one(move, move->from, info, PAUSE_UNTIL))
                return false;
            is_busy = is_busy || runs || number_of(info, "num_ack_pending") > 0;
        }
        if (is_busy)
            nats_Sleep(SIDE_POLL_MS);
    }
    return true;
}

/* The consumer of the new side goes on at seq. Returns how many messages it then has before it; -1:
 * the reset failed. */
static json_int_t reset(const Move *move, const json_t *info, json_int_t seq) {
    json_int_t least = number_of(json_object_get(info, "config"), "opt_start_seq");
    json_auto_t *answer =
        side_call(move->to, json_pack("{sIsb}", "seq", seq < least ? least : seq, "hw_force", true),
                  "CONSUMER.RESET.%s.%s", move->name, text_of(info, "name"));
    return answer ? number_of(answer, "num_pending") : -1;
}

static json_int_t stream_seq_of(const json_t *info, const char *position) {
    return number_of(json_object_get(info, position), "stream_seq");
}

/* A replicated consumer of nats-server has the ack floor 0 until its first message is acknowledged,
 * wherever it began. A reset would make a last_per_subject consumer skip messages. */
static bool hides_its_start(const json_t *info) {
    const char *policy = text_of(json_object_get(info, "config"), "deliver_policy");
    return number_of(info, "num_ack_pending") > 0 && stream_seq_of(info, "ack_floor") == 0 &&
           strcmp(policy, "all") != 0 && strcmp(policy, "last_per_subject") != 0;
}

/* Returns the sequence from which the consumer has as many messages up to its last delivery as it
 * can have delivered, or -1. Only the server knows which messages match, so a bisection asks it. */
static json_int_t count_back(const Move *move, const json_t *info) {
    const json_int_t next = stream_seq_of(info, "delivered") + 1;
    json_int_t delivered = number_of(json_object_get(info, "delivered"), "consumer_seq") -
                           number_of(info, "num_redelivered");
    json_int_t early = 1, late = next, undelivered = reset(move, info, next);

    while (undelivered >= 0 && late - early > 1) {
        json_int_t middle = early + (late - early) / 2, pending = reset(move, info, middle);
        json_int_t again = pending < 0 ? -1 : reset(move, info, next);
        if (again < 0 || again > undelivered) /* a mirror or source goes on storing */
            undelivered = again;
        if (pending - undelivered >= delivered)
            early = middle;
        else
            late = middle;
    }
    return undelivered < 0 ? -1 : early;
}

/* Returns a sequence before which the consumer cannot have begun, whatever filter it had; or -1.
 * The times of a mirror's messages do not tell when they came. */
static json_int_t start_by_policy(const Move *move, const json_t *info) {
    const json_t *config = json_object_get(info, "config");
    bool is_new = strcmp(text_of(config, "deliver_policy"), "new") == 0 &&
                  !json_is_object(json_object_get(move->original, "mirror"));
    const char *since = is_new ? text_of(info, "created") : text_of(config, "opt_start_time");

    if (!since[0])
        return 1;
    json_auto_t *first = side_call(move->to, json_pack("{ss}", "start_time", since),
                                   "STREAM.MSG.GET.%s", move->name);
    if (first)
        return number_of(json_object_get(first, "message"), "seq");
    return move->to->code == CODE_NO_MESSAGE ? INT64_MAX : -1;
}

/* An update may have widened a filter that matches several subjects, and no info tells of it. */
static bool has_one_subject(const Move *move, const json_t *info) {
    const char *filter = text_of(json_object_get(info, "config"), "filter_subject");
    if (filter[0] && !strpbrk(filter, "*>"))
        return true;
    json_auto_t *stream = move_info(move, move->to);
    return stream && state_of(stream, "num_subjects") <= 1;
}

/* Counting back stops too soon behind a widened filter, and the policy relies on the clocks of two
 * servers. So the earlier one counts. */
static bool find_start(const Move *move, const json_t *info) {
    json_int_t start = count_back(move, info);

    if (start > 1 && !has_one_subject(move, info)) {
        json_int_t by_policy = start_by_policy(move, info);
        start = by_policy < start ? by_policy : start;
    }
    return start >= 0 && reset(move, info, start) >= 0;
}

/* The config stays as it is, since clients compare it with theirs; a reset sets the position. */
static bool copy_one(const Move *move, const json_t *info) {
    const char *done = number_of(info, "num_ack_pending") > 0 ? "ack_floor" : "delivered";
    json_t *config = json_deep_copy(json_object_get(info, "config"));

    if (!json_is_true(json_object_get(info, "paused")))
        json_object_set_new(config, "pause_until", json_string(PAUSE_UNTIL));
    if (move->options->replicas)
        json_object_del(config, "num_replicas");
    if (!succeeded(side_call(move->to,
                             json_pack("{ssso}", "stream_name", move->name, "config", config),
                             "CONSUMER.CREATE.%s.%s", move->name, text_of(info, "name"))))
        return false;
    return hides_its_start(info) ? find_start(move, info)
                                 : reset(move, info, stream_seq_of(info, done) + 1) >= 0;
}

/* A reset makes a last_per_subject consumer skip all but the last message of each subject again. */
bool consumers_can_copy(const Move *move) {
    if (number_of(move->original, "max_msgs_per_subject") == 1)
        return true;
    json_auto_t *infos = infos_of(move, move->from);

    for (size_t i = 0; i < json_array_size(infos); i++) {
        const json_t *info = json_array_get(infos, i), *config = json_object_get(info, "config");
        if (is_durable(info) && strcmp(text_of(config, "deliver_policy"), "last_per_subject") == 0)
            return false;
    }
    return infos != NULL;
}

bool consumers_copy(const Move *move) {
    json_auto_t *infos = infos_of(move, move->from);

    for (size_t i = 0; i < json_array_size(infos); i++)
        if (is_durable(json_array_get(infos, i)) && !copy_one(move, json_array_get(infos, i)))
            return false;
    return infos != NULL;
}

/* A server makes these for a mirror or source of a work queue or interest stream, under a name that
 * another server would not use: nobody would acknowledge, and messages would stay for ever. */
static bool check_one(const Move *move, const json_t *info) {
    return !json_is_true(json_object_get(json_object_get(info, "config"), "sourcing")) ||
           side_fail(move->from,
                     "consumer %s feeds a mirror or source, which must be removed for the move",
                     text_of(info, "name"));
}

bool consumers_check(const Move *move) {
    json_auto_t *infos = infos_of(move, move->to);

    for (size_t i = 0; i < json_array_size(infos); i++)
        if (!check_one(move, json_array_get(infos, i)))
            return false;
    return infos != NULL;
}

bool consumers_complete(const Move *move) {
    json_auto_t *infos = infos_of(move, move->from);

    for (size_t i = 0; i < json_array_size(infos); i++) {
        const json_t *info = json_array_get(infos, i);
        if (!is_durable(info))
            continue;
        json_auto_t *restored =
            side_call(move->to, NULL, "CONSUMER.INFO.%s.%s", move->name, text_of(info, "name"));
        if (!restored &&
            (move->to->code != CODE_NO_CONSUMER || !check_one(move, info) || !copy_one(move, info)))
            return false;
        if (restored && hides_its_start(info) && stream_seq_of(restored, "delivered") == 0 &&
            !find_start(move, info))
            return false;
    }
    return infos != NULL;
}

bool consumers_resume(const Move *move, Side *side) {
    json_auto_t *infos = infos_of(move, side);

    for (size_t i = 0; i < json_array_size(infos); i++) {
        const json_t *info = json_array_get(infos, i);
        const char *until = text_of(json_object_get(info, "config"), "pause_until");
        if (strcmp(until, PAUSE_UNTIL) == 0 && !pause_one(move, side, info, NULL))
            return false;
    }
    return infos != NULL;
}
