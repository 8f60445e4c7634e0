/* The consumers of a stream that moves: they never deliver on both sides at once. */
#include <string.h>

#include "io/clock.h"
#include "move/move.h"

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

/* The config stays as it is, since clients compare it with theirs; a reset sets the position. */
static bool copy_one(const Move *move, const json_t *info) {
    const char *name = text_of(info, "name");
    const char *done = number_of(info, "num_ack_pending") > 0 ? "ack_floor" : "delivered";
    json_int_t next = number_of(json_object_get(info, done), "stream_seq") + 1;
    json_t *config = json_deep_copy(json_object_get(info, "config"));

    if (next < number_of(config, "opt_start_seq"))
        next = number_of(config, "opt_start_seq");
    if (!json_is_true(json_object_get(info, "paused")))
        json_object_set_new(config, "pause_until", json_string(PAUSE_UNTIL));
    if (move->options->replicas)
        json_object_del(config, "num_replicas");
    return succeeded(side_call(move->to,
                               json_pack("{ssso}", "stream_name", move->name, "config", config),
                               "CONSUMER.CREATE.%s.%s", move->name, name)) &&
           succeeded(side_call(move->to, json_pack("{sIsb}", "seq", next, "hw_force", true),
                               "CONSUMER.RESET.%s.%s", move->name, name));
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
bool consumers_check(const Move *move) {
    json_auto_t *infos = infos_of(move, move->to);

    for (size_t i = 0; i < json_array_size(infos); i++) {
        const json_t *info = json_array_get(infos, i), *config = json_object_get(info, "config");
        if (json_is_true(json_object_get(config, "sourcing")))
            return side_fail(
                move->from,
                "consumer %s feeds a mirror or source, which must be removed for the move",
                text_of(info, "name"));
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
