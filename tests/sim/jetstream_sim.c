#include "jetstream_sim.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/rand.h"
#include "base/vec.h"
#include "catalog/catalog.h"
#include "clock_sim.h"
#include "index_sim.h"
#include "io/clock.h"
#include "jetstream/extension/txn.h"
#include "jetstream/start/jetstream.h"
#include "journal/journal_private.h"
#include "journal/maintenance/erase.h"
#include "journal/store_space.h"
#include "lead_sim.h"
#include "machine_sim.h"
#include "offload_sim.h"
#include "random_sim.h"
#include "state_sim.h"
#include "store/log/log.h"
#include "stream/message/stream_read.h"
#include "stream/write/publish_queue.h"
#include "stream/write/stream_parts.h"

enum { WORKERS_MAX = 4, TURNS_QUIET = 4, TURNS_MAX = 4000, ASKS = 4 };
/* A write waits for the cleaner for 30 s at most. */
enum { SPACE_POLLS_MAX = 31 * 1000 / SPACE_POLL_MS };

typedef VEC(SimMsg) SimMsgs;

typedef struct Sim {
    Worker **all;
    JournalStore *store;
    JetStreamOptions options;
    bool enabled[1];
    Port port;
    SimMsgs got, watched;
    Sub *watchers[SIM_WATCHERS], *binds[SIM_BINDS_MAX], *inboxes[SIM_INBOXES_MAX];
    size_t seen, seen_watched;
    unsigned workers;
    unsigned job_one_in; /* turns */
    unsigned turns_led;  /* until the lead is lost; 0 = it stays */
    unsigned inbox_count;
    bool has_lost_lead;
    bool is_open;
    Offload *offload;
    Rand rand;
    uint64_t seed; /* of the workers' own; another one at each start */
    CipherOptions cipher;
} Sim;

static Sim sims[MACHINES_MAX], *sim = sims; /* of the machine whose turn it is */

void sim_enter(unsigned machine) {
    sim = &sims[machine];
}

static void on_message(Port *port, Sub *sub, const Message *message) {
    (void)port;
    SimMsgs *to = &sim->got;
    unsigned watcher = 0;
    for (unsigned i = 0; i < SIM_WATCHERS; i++)
        if (sub == sim->watchers[i]) {
            to = &sim->watched;
            watcher = i;
        }
    vec_push(to, ((SimMsg){
                     .subject = slice_to_text(message->subject),
                     .reply = slice_to_text(message->reply),
                     .headers = slice_to_text(message->headers),
                     .payload = slice_to_text(message->payload),
                     .watcher = watcher,
                     .inbox = sub->cookie,
                 }));
}

static const PortOps port_ops = {.kind = PORT_CLIENT, .deliver = on_message};

static void forget(SimMsgs *msgs) {
    for (size_t i = 0; i < msgs->len; i++) {
        mem_free(msgs->at[i].subject);
        mem_free(msgs->at[i].reply);
        mem_free(msgs->at[i].headers);
        mem_free(msgs->at[i].payload);
    }
    msgs->len = 0;
}

void sim_seed(uint64_t seed) {
    static const unsigned one_in[] = {1, 4, 64};
    rand_init(&sim->rand, seed);
    sim->seed = seed << 32;
    random_sim_reset(seed);
    sim->job_one_in = one_in[rand_below(&sim->rand, 3)];
    /* Every fifth is encrypted. */
    sim->cipher = seed % 5 == 3
                      ? (CipherOptions){seed % 2 ? CIPHER_AES : CIPHER_CHACHA, LIT("key"), {0}}
                      : (CipherOptions){0};
}

static void close_workers(void) {
    for (unsigned i = 0; i < sim->workers; i++)
        bus_free(sim->all[i]->bus);
    workers_free(sim->all);
}

static void subscribe(const SimOptions *options) {
    static const Slice advisories[] = {LIT("$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.>"),
                                       LIT("$JS.EVENT.ADVISORY.CONSUMER.PAUSE.>")};
    static const Slice inboxes[] = {LIT("_INBOX.x"), LIT("_INBOX.p"), LIT("_INBOX.f.>")};
    static const Slice watched[SIM_WATCHERS] = {LIT("_INBOX.w0"), LIT("_INBOX.w1")};
    Account *account = bus_account(sim->all[0]->bus, 0);
    for (size_t i = 0; i < sizeof inboxes / sizeof inboxes[0]; i++)
        (void)sub_add(account, &sim->port, inboxes[i], (Slice){0}, (Slice){0}, false);
    for (size_t i = 0; options->has_advisories && i < sizeof advisories / sizeof advisories[0]; i++)
        (void)sub_add(account, &sim->port, advisories[i], (Slice){0}, (Slice){0}, false);
    for (unsigned i = 0; i < options->inboxes; i++)
        sim_hear(i, true);
    for (size_t i = 0; i < SIM_WATCHERS; i++)
        sim->watchers[i] = sub_add(account, &sim->port, watched[i], (Slice){0}, (Slice){0}, false);
}

static int by_group(const void *a, const void *b) {
    uint32_t x = (*(Stream *const *)a)->group.id, y = (*(Stream *const *)b)->group.id;
    return (x > y) - (x < y);
}

void sim_each_stream(void (*each)(Stream *stream, void *cookie), void *cookie) {
    VEC(Stream *) all = {0};
    uint64_t group;
    void *stream;
    for (unsigned i = 0; i < sim->workers; i++)
        for (size_t at = 0; map64_next(&sim->all[i]->jetstream->streams, &at, &group, &stream);)
            vec_push(&all, (Stream *)stream);
    if (all.len)
        qsort(all.at, all.len, sizeof *all.at, by_group);
    for (size_t i = 0; i < all.len; i++)
        each(all.at[i], cookie);
    vec_done(&all);
}

uint64_t sim_moved(void) {
    JournalSpace space;
    journal_store_space(sim->store, &space);
    return space.moved_records;
}

uint64_t sim_framed(void) {
    JournalSpace space;
    if (!sim->is_open)
        return 0;
    journal_store_space(sim->store, &space);
    return space.frame_bytes;
}

bool sim_open(const SimOptions *options) {
    static const Slice names[] = {LIT("$G")};
    static JetStreamAccountLimits limits = {-1, -1, -1, -1, -1, -1, -1, false, true};

    sim->enabled[0] = true;
    sim->workers = options->workers ? options->workers : 2;
    if (sim->job_one_in == 0)
        sim->job_one_in = 1;
    if (sim->workers > WORKERS_MAX)
        abort();
    sim->offload = offload_new(1);
    sim->options = (JetStreamOptions){
        .is_enabled = true,
        .is_stepped = true,
        .are_streams_replicated = options->is_replicated,
        .journal =
            {
                .log =
                    {
                        .dir = "/sim",
                        .segment_bytes =
                            options->segment_bytes ? options->segment_bytes : 64 * 1024,
                        .cipher = sim->cipher,
                        .offload = sim->offload,
                    },
                .checkpoint_bytes =
                    options->checkpoint_bytes ? options->checkpoint_bytes : 128 * 1024,
                .clean_ns = options->clean_ns ? options->clean_ns : NS_PER_MS,
                .is_cleaned = true,
            },
        .is_deduplicated = true,
        .blob_bytes_min = options->blob_bytes_min,
        .max_memory = -1,
        .max_file = -1,
        .server_name = LIT("srv"),
        .server_id = LIT("ID"),
        .version = LIT("2.15.1"),
        .limits = {.max_stream_bytes = -1, .is_strict = true},
        .max_consumers_default = -1,
        .account_is_enabled = sim->enabled,
        .account_limits = &limits,
    };
    if (workers_new(sim->workers, &sim->all) != OK)
        abort();
    for (unsigned i = 0; i < sim->workers; i++)
        (void)bus_new(sim->all[i], names, 1);
    for (unsigned i = 0; i < sim->workers; i++)
        rand_init(&sim->all[i]->rand, ++sim->seed);
    sim->store = NULL;
    if (jetstream_open(&sim->options, sim->all, &sim->store) != OK) {
        offload_stop(sim->offload);
        close_workers();
        return false;
    }
    sim->is_open = true;
    sim->turns_led = 0;
    sim->inbox_count = options->inboxes;
    lead_sim_reset();
    state_sim_compare();
    sim->port = (Port){.ops = &port_ops, .home = sim->all[0]};
    subscribe(options);
    sim_run();
    return true;
}

void sim_close(void) {
    if (!sim->is_open)
        return;
    sim->is_open = sim->has_lost_lead = false;
    memset(sim->binds, 0, sizeof sim->binds); /* they go with the bus */
    memset(sim->inboxes, 0, sizeof sim->inboxes);
    offload_stop(sim->offload); /* what the jobs found is not looked at any more */
    jetstream_close(sim->all, sim->store);
    close_workers();
    sim_forget();
    forget(&sim->watched);
    sim->seen_watched = 0;
    vec_done(&sim->got);
    vec_done(&sim->watched);
}

bool sim_is_failed(void) {
    return log_is_failed(journal_log(sim->all[0]->journal));
}

bool sim_is_erasing(void) {
    return journal_store_is_erasing(sim->store);
}

/* A large expiry goes on with its next entry as soon as the clock has moved. */
static bool is_amid_expiry(const Stream *stream) {
    const Expiry *expiry = &stream->parts->expiry;
    return expiry->is_cut_short && timer_is_set(&expiry->timer) &&
           expiry->timer.due_ns <= clock_mono_ns() + (uint64_t)SPACE_POLL_MS * NS_PER_MS;
}

static bool has_waiting_writes(void) {
    uint64_t group;
    void *stream;
    for (unsigned i = 0; i < sim->workers; i++)
        for (size_t at = 0; map64_next(&sim->all[i]->jetstream->streams, &at, &group, &stream);)
            if (!publish_queue_is_empty(((Stream *)stream)->parts->intake.queue) ||
                is_amid_expiry(stream))
                return true;
    return txns_wait_for_room(catalog_txns(sim->all[0]->jetstream->catalog));
}

/* An answer may wait for them, unlike for a checkpoint. */
static bool has_index_reads(void) {
    for (unsigned i = 0; i < sim->workers; i++)
        if (!list_is_empty(&sim->all[i]->journal->index_reads))
            return true;
    return false;
}

static void run(bool is_to_the_end) {
    Log *log = journal_log(sim->all[0]->journal);
    index_sim_evict(sim->all, log_head(log));
    index_sim_fill_filters(sim->all);
    for (unsigned turn = 0, quiet = 0, polls = 0; turn < TURNS_MAX && quiet < TURNS_QUIET; turn++) {
        size_t before = sim->got.len + sim->watched.len;
        LogPosition head = log_head(log);
        const bool was_waiting = has_waiting_writes();
        for (unsigned i = 0; i < sim->workers; i++)
            worker_turn(sim->all[i], false);
        if (sim->turns_led && --sim->turns_led == 0) {
            lead_sim_lose();
            sim->has_lost_lead = true;
        }
        log_commit_now(log);
        bool is_due = quiet + 1 == TURNS_QUIET ? is_to_the_end || has_index_reads()
                                               : !rand_below(&sim->rand, sim->job_one_in);
        bool has_run = is_due && offload_sim_run(sim->offload);
        quiet = sim->got.len + sim->watched.len == before && log_head(log) == head && !has_run
                    ? quiet + 1
                    : 0;
        if (was_waiting && !has_waiting_writes()) /* a refusal may be on its way */
            quiet = 0;
        if (quiet == TURNS_QUIET && has_waiting_writes() && polls++ < SPACE_POLLS_MAX) {
            clock_sim_move_mono((uint64_t)SPACE_POLL_MS * NS_PER_MS);
            is_to_the_end = true;
            turn = quiet = 0;
        }
    }
}

void sim_run(void) {
    run(true);
}

void sim_run_some(void) {
    run(false);
}

void sim_lose_lead_after(unsigned turns) {
    sim->turns_led = turns;
}

bool sim_leads(void) {
    return !sim->has_lost_lead;
}

void sim_lead_again(void) {
    for (unsigned i = 0; i < SIM_BINDS_MAX; i++)
        sim_listen(i, false);
    for (unsigned i = 0; i < sim->inbox_count; i++)
        sim_hear(i, true);
    unsigned tries = 0;
    do {
        run(true);
        if (tries++ == TURNS_MAX)
            abort();
    } while (!lead_sim_take());
    sim_forget();
    forget(&sim->watched);
    sim->seen_watched = 0;
    sim->has_lost_lead = false;
    run(true);
}

void sim_tell(const char *subject, const char *reply, const char *headers, const char *payload) {
    Buf block = {0};
    if (headers[0])
        buf_printf(&block, "NATS/1.0\r\n%s\r\n", headers);
    Message message = {.subject = slice_of_text(subject),
                       .reply = slice_of_text(reply),
                       .headers = buf_slice(&block),
                       .payload = slice_of_text(payload)};
    sim->all[0]->now_ns = clock_mono_ns(); /* as in a turn */
    (void)bus_publish(bus_account(sim->all[0]->bus, 0), message.subject, &message, &sim->port);
    buf_done(&block);
}

const SimMsg *sim_ask(const char *subject, const char *headers, const char *payload) {
    sim_forget();
    sim_tell(subject, "_INBOX.x", headers, payload);
    sim_run_some();
    for (unsigned i = 0; i < ASKS && sim->got.len == 0; i++) /* mail goes round for long */
        sim_run();
    return sim_next();
}

const SimMsg *sim_next(void) {
    return sim->seen < sim->got.len ? &sim->got.at[sim->seen++] : NULL;
}

const SimMsg *sim_next_watched(void) {
    return sim->seen_watched < sim->watched.len ? &sim->watched.at[sim->seen_watched++] : NULL;
}

static void listen_to(Sub **sub, const char *subject, bool is_heard) {
    if (is_heard && !*sub)
        *sub = sub_add(bus_account(sim->all[0]->bus, 0), &sim->port, slice_of_text(subject),
                       (Slice){0}, (Slice){0}, false);
    else if (!is_heard && *sub)
        sub_remove(*sub);
    if (!is_heard)
        *sub = NULL;
}

void sim_listen(unsigned n, bool is_heard) {
    char subject[24];
    (void)snprintf(subject, sizeof subject, "bind.%u", n);
    listen_to(&sim->binds[n], subject, is_heard);
}

void sim_hear(unsigned n, bool is_heard) {
    char subject[24];
    (void)snprintf(subject, sizeof subject, "_INBOX.r.%u", n);
    listen_to(&sim->inboxes[n], subject, is_heard);
    if (is_heard)
        sim->inboxes[n]->cookie = (uint16_t)(n + 1);
}

void sim_forget(void) {
    forget(&sim->got);
    sim->seen = 0;
}

uint64_t number_after(const char *text, const char *key) {
    const char *at = text ? strstr(text, key) : NULL;
    return at ? strtoull(at + strlen(key), NULL, 10) : UINT64_MAX;
}

bool has_succeeded(const char *answer) {
    return answer && !strstr(answer, "\"error\"");
}
