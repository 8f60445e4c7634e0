#include "heavy_damage.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "clock_sim.h"
#include "disk_sim.h"
#include "file_damage.h"
#include "journal/offline.h"
#include "seed_sim.h"
#include "state_sim.h"
#include "store/format/super.h"
#include "stream/consumer/consumer.h"

enum { LIVES = 3, STEPS = 25, SEGMENTS_MAX = 1000 };
enum { TEXT_BYTES = 256, PAYLOAD_BYTES_MAX = 4000, WAIT_MS_MAX = 4000 };

/* What a step knows of the stream that it picked. */
typedef struct Target {
    unsigned among;
    char stream[TEXT_BYTES], consumer[TEXT_BYTES], subject[TEXT_BYTES];
    uint64_t seq;
} Target;

static void check_index(Stream *stream, void *cookie) {
    const StreamState *state = &stream->state;
    uint64_t count = 0, seq, first = msg_index_next(stream->index, 0);
    MsgScan scan;
    (void)cookie;
    msg_scan_up(&scan, stream->index, 0);
    while (msg_scan_next_up(&scan, &seq))
        count++;
    if (count != state->messages || (count && first != state->first_seq) ||
        (!count && state->last_seq && state->first_seq != state->last_seq + 1))
        seed_fail("%.*s says %" PRIu64 " messages from %" PRIu64 ", and has %" PRIu64
                  " from %" PRIu64,
                  SLICE_ARG(stream_name(stream)), state->messages, state->first_seq, count, first);
}

static void copy_text(char *to, Slice text) {
    (void)snprintf(to, TEXT_BYTES, "%.*s", SLICE_ARG(text));
}

static void consider(Stream *stream, void *cookie) {
    Target *target = cookie;
    const ConsumerSet *set = stream->serving;
    Slice subject;
    if (pick(++target->among))
        return;
    copy_text(target->stream, stream_name(stream));
    copy_text(target->consumer,
              set->all.len ? consumer_name(set->all.at[pick((unsigned)set->all.len)]) : LIT("N"));
    target->seq = stream->state.first_seq + pick_wide(stream->state.messages + 2);
    uint64_t seq = msg_index_next(stream->index, target->seq);
    bool has_subject = seq && stream_subject_of(stream, seq, &subject) == OK && subject.len;
    copy_text(target->subject, has_subject ? subject : LIT("none"));
}

__attribute__((format(printf, 3, 4))) static void ask(const char *verb, const char *name,
                                                      const char *format, ...) {
    char subject[3 * TEXT_BYTES], body[2 * TEXT_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(body, sizeof body, format, args);
    va_end(args);
    (void)snprintf(subject, sizeof subject, "$JS.API.%s.%s", verb, name);
    seed_tell("%s %s\n", subject, body);
    if (!sim_ask(subject, "", body))
        seed_fail("no answer to %s %s", subject, body);
}

static void publish(const Target *target) {
    static char payload[PAYLOAD_BYTES_MAX + 1];
    unsigned len = pick(PAYLOAD_BYTES_MAX);
    memset(payload, 'x', len);
    payload[len] = 0;
    seed_tell("publish %s\n", target->subject);
    for (unsigned count = 1 + pick(4); count > 0; count--)
        (void)sim_ask(target->subject, pick(8) ? "" : "Nats-Rollup: sub\r\n", payload);
}

static void consume(const Target *target) {
    char name[2 * TEXT_BYTES], subject[3 * TEXT_BYTES];
    (void)snprintf(name, sizeof name, "%s.%s", target->stream, target->consumer);
    if (strcmp(target->consumer, "N") == 0)
        ask("CONSUMER.CREATE", name,
            "{\"stream_name\":\"%s\",\"config\":{\"durable_name\":\"N\",\"ack_policy\":"
            "\"explicit\",\"filter_subject\":\"%s\"}}",
            target->stream, pick(2) ? "" : target->subject);
    (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.MSG.NEXT.%s", name);
    for (unsigned count = pick(8); count > 0; count--) {
        const SimMsg *message = sim_ask(subject, "", "{\"batch\":1,\"no_wait\":true}");
        if (message && message->reply && *message->reply && pick(4))
            sim_tell(message->reply, "", "", pick(4) ? "+ACK" : "-NAK");
    }
    ask("CONSUMER.INFO", name, "{}");
}

static void step(void) {
    Target target = {0};
    sim_each_stream(consider, &target);
    if (!target.among)
        return;
    const char *name = target.stream;
    unsigned what = pick(20);
    if (what < 1)
        ask("STREAM.PURGE", name, "{\"%s\":%" PRIu64 "}", pick(2) ? "seq" : "keep", target.seq);
    else if (what < 2)
        ask("STREAM.PURGE", name, "{\"filter\":\"%s\",\"keep\":%u}", target.subject, pick(2));
    else if (what < 3)
        ask("STREAM.MSG.DELETE", name, "{\"seq\":%" PRIu64 "}", target.seq);
    else if (what < 5)
        ask("STREAM.MSG.GET", name, "{\"seq\":%" PRIu64 "}", target.seq);
    else if (what < 6)
        ask("STREAM.MSG.GET", name, "{\"last_by_subj\":\"%s\"}", target.subject);
    else if (what < 7)
        ask("STREAM.INFO", name, "{\"subjects_filter\":\">\",\"deleted_details\":true}");
    else if (what < 10)
        consume(&target);
    else if (what < 17)
        publish(&target);
    else
        clock_sim_move(pick(WAIT_MS_MAX) * (uint64_t)NS_PER_MS);
    sim_run();
}

/* A rolled-back SUPER and a log without its end look like an earlier day. */
static bool is_super_harmed;

static void lose_if_index_file(const char *path) {
    if (strstr(path, "/idx/"))
        file_lose(path);
}

static void damage_any(void) {
    Super before = {0}, after = {0};
    bool is_half;
    bool had_super = super_read("/sim", &before, &is_half) == OK;
    if (pick(6))
        files_damage(file_harm_somehow);
    else
        files_harm_all(lose_if_index_file);
    is_super_harmed = !had_super || super_read("/sim", &after, &is_half) != OK ||
                      after.generation != before.generation;
}

static void add_messages(Stream *stream, void *cookie) {
    const StreamConfig *config = stream->config;
    if (!stream->group.is_memory && config->max_age_ns <= 0 && !config->allow_msg_ttl)
        *(uint64_t *)cookie += 1 + stream->state.last_seq + stream->state.messages;
}

static uint64_t sum_of_messages(void) {
    uint64_t sum = 0;
    sim_each_stream(add_messages, &sum);
    return sum;
}

static void note_checkpoint_loss(Stream *stream, void *cookie) {
    *(bool *)cookie = journal_catalog_loss(stream->group.home->journal) == CATALOG_LACKS_CHECKPOINT;
}

static bool lacks_checkpoint(bool without_streams) {
    bool result = without_streams;
    sim_each_stream(note_checkpoint_loss, &result);
    return result;
}

/* False: SUPER is lost and the store is refused, as it has lost its key. damage may be NULL. */
static bool restart(SimOptions *options, void (*damage)(void)) {
    uint64_t sum = sum_of_messages();
    const bool had_checkpoint = !lacks_checkpoint(true);
    bool is_killed = pick(2);
    if (is_killed)
        disk_sim_stop_now();
    sim_close();
    disk_sim_kill();
    if (damage)
        damage();
    options->workers = 1 + pick(3);
    uint64_t lines = seed_lines();
    bool is_open = sim_open(options);
    if (is_open && damage == damage_any && !is_killed && !is_super_harmed &&
        sum_of_messages() < sum && seed_lines() == lines)
        seed_fail("messages are gone, and the store says nothing");
    if (is_open && !damage && had_checkpoint && lacks_checkpoint(false))
        seed_fail("a start without new damage lacks its checkpoint");
    Status super = is_open ? OK : super_read("/sim", &(Super){0}, &(bool){0});
    if (!is_open && (super == OK || super == ERR_VERSION))
        seed_fail("the store does not open");
    return is_open;
}

static void live(void) {
    for (unsigned i = 0; i < STEPS; i++) {
        sim_each_stream(check_index, NULL);
        step();
    }
}

static void accept_loss(void) {
    sim_tell("$JS.API.SERVER.ACCEPT_LOSS", "_INBOX.loss", "", "");
    sim_run();
    clock_sim_move(NS_PER_S);
    sim_run();
}

static void lose_bookkeeping(const char *path) {
    if (strstr(path, "/SUPER") || strstr(path, "/checkpoint."))
        file_lose(path);
}

static void leave_only_data(void) {
    files_harm_all(lose_bookkeeping);
}

/* 0: there is none. */
static unsigned first_segment(void) {
    for (unsigned number = 1; number < SEGMENTS_MAX; number++) {
        char path[TEXT_BYTES];
        uint64_t len;
        (void)snprintf(path, sizeof path, "/sim/log/%u.log", number);
        const char *bytes = disk_sim_bytes(path, &len);
        if (bytes && len && bytes[0])
            return number;
    }
    return 0;
}

/* Nobody knows then which records are live: a backup of a checkpoint may still tell. */
static void check_that_the_log_is_kept(SimOptions *options) {
    if (!restart(options, leave_only_data))
        seed_fail("the store does not open without SUPER and checkpoints");
    unsigned first = first_segment();
    for (unsigned life = 0; life < LIVES && first > 1; life++) {
        ask("STREAM.CREATE", "NEW", "{\"name\":\"NEW\",\"subjects\":[\"none\"],\"max_msgs\":3}");
        live();
        (void)restart(options, NULL);
        if (first_segment() != first)
            seed_fail("segment %u is given up without a checkpoint that knows it", first);
    }
    accept_loss();
    live();
    (void)restart(options, NULL);
    live();
}

static Super read_super(void) {
    Super super = {0};
    if (super_read("/sim", &super, &(bool){0}) != OK)
        seed_fail("an open store has no SUPER");
    return super;
}

/* After a total loss a new store has begun. It rightly refuses files of the old key. */
static bool has_new_key(const Super *before) {
    const Super now = read_super();
    return now.key.kind != CIPHER_NONE &&
           memcmp(now.store_id, before->store_id, STORE_ID_BYTES) != 0;
}

void heavy_damage_check(SimOptions *options) {
    state_sim_forget();
    if (pick(8) == 0) {
        check_that_the_log_is_kept(options);
        return;
    }
    files_back_up();
    live();
    for (unsigned life = 0; life < LIVES; life++) {
        const Super before = read_super();
        if (!restart(options, life == 0 || pick(2) ? damage_any : NULL))
            break;
        if (pick(4) == 0 || has_new_key(&before))
            files_back_up();
        if (pick(4))
            accept_loss();
        if (pick(4)) /* else the newest checkpoints are those of the start */
            live();
    }
    files_forget_backup();
}
