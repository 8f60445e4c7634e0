#include "cluster_world.h"

#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "catalog/catalog_private.h"
#include "clock_sim.h"
#include "cluster/cluster.h"
#include "cluster/jetstream_links.h"
#include "cluster/peer_port.h"
#include "cluster_ambush.h"
#include "cluster_clients.h"
#include "cluster_damage.h"
#include "cluster_faults.h"
#include "cluster_mutants.h"
#include "cluster_object_clients.h"
#include "cluster_redis_calls.h"
#include "cluster_redis_rivals.h"
#include "cluster_regions.h"
#include "cluster_transfers.h"
#include "cluster_watch.h"
#include "cluster_watchers.h"
#include "disk_sim.h"
#include "index_sim.h"
#include "io/loop.h"
#include "jetstream/start/jetstream.h"
#include "journal/group_share.h"
#include "journal/journal_private.h"
#include "link_sim.h"
#include "machine_sim.h"
#include "offload_sim.h"

enum { ACCOUNTS = 2, SEGMENT_BYTES = 64 * 1024, CACHE_BYTES_SMALL = 4096, BLOB_BYTES_MIN = 2500 };
enum { CLOCK_PER_1000_MAX = 1005 };

World world;

/* In the place of the cluster library's: each server's configuration names all of its cluster. */
size_t cluster_named_count(const Cluster *main) {
    return regions_count_servers_beside(machine_entered());
}

ClusterDials cluster_dials(const Cluster *main) {
    if (cluster_mutation == IGNORE_HANDSHAKES)
        return (ClusterDials){.failed = world.count};
    ClusterDials dials = {.is_connecting = link_sim_is_connecting()};
    for (unsigned n = 0; n < world.count; n++)
        dials.failed += !world.servers[n].is_up;
    return dials;
}

/* ---- a server's life ---- */

static void on_message(Port *port, Sub *sub, const Message *message) {
    if (disk_sim_is_stopped()) /* the process is dead already */
        return;
    if (!transfers_on_message(message) && !rivals_on_message(message))
        clients_on_message(message);
}

static void on_watched(Port *port, Sub *sub, const Message *message) {
    if (!disk_sim_is_stopped())
        watchers_on_message(sub, message);
}

static void on_unheard(Port *port, Slice subject, Slice reply) {
    on_message(port, NULL, &(Message){.subject = reply, .headers = LIT("NATS/1.0 503\r\n\r\n")});
}

static void set_options(SimServer *server) {
    static JetStreamAccountLimits limits[ACCOUNTS] = {{-1, -1, -1, -1, -1, -1, -1, false, true}};
    server->enabled[0] = !server->starts_without_account && !server->has_lost_account;
    server->options = (JetStreamOptions){
        .is_enabled = true,
        .is_stepped = true,
        .journal = {.log = {.dir = "/sim",
                            .sync_interval_ns = world.sync_interval_ns,
                            .segment_bytes =
                                world.has_large_payloads ? 4 * SEGMENT_BYTES : SEGMENT_BYTES,
                            .offload = server->offload},
                    .checkpoint_bytes = world.checkpoint_bytes,
                    .cache_bytes = pick(3) || world.has_large_caches ? 0 : CACHE_BYTES_SMALL,
                    .clean_ns = 300 * NS_PER_MS,
                    .is_cleaned = !world.is_never_cleaned},
        .is_deduplicated = true,
        .blob_bytes_min = BLOB_BYTES_MIN,
        .max_cluster_level = world.max_cluster_level,
        .max_memory = -1,
        .max_file = -1,
        .server_name = slice_of_text(server->name),
        .server_id = slice_of_text(server->name),
        .cluster_name = world.is_alone ? (Slice){0} : LIT("C"),
        .version = LIT("2.15.1"),
        .limits = {.max_stream_bytes = -1, .is_strict = true},
        .max_consumers_default = -1,
        .account_is_enabled = server->enabled,
        .account_limits = limits,
        .links = world.is_alone ? NULL : jetstream_links_of(server->links),
    };
    if (world.is_encrypted)
        server->options.journal.log.cipher = (CipherOptions){CIPHER_CHACHA, LIT("key"), {0}};
}

void server_start(unsigned n) {
    static const Slice accounts[ACCOUNTS] = {LIT("$G"), LIT("$SYS")};
    static const PortOps port_ops = {
        .kind = PORT_CLIENT, .deliver = on_message, .on_unheard = on_unheard};
    static const PortOps watch_ops = {.kind = PORT_CLIENT, .deliver = on_watched};
    static const PeerFacts facts;
    SimServer *server = &world.servers[n];
    unsigned workers = 1 + pick(3);
    char inbox[16];

    machine_enter(n);
    seed_tell("n%u starts with %u workers\n", n, workers);
    server->is_failed |= server->has_corrupt_files;
    server->offload = offload_new(1);
    if (workers_new(workers, &server->all) != OK)
        seed_fail("no workers");
    Worker **all = server->all;
    link_sim_join(all, workers);
    for (unsigned i = 0; i <= workers; i++)
        rand_init(&all[i]->rand, pick_wide(UINT64_MAX));
    for (unsigned i = 0; i < workers; i++)
        (void)bus_new(all[i], accounts, ACCOUNTS);
    for (unsigned i = 0; i < workers; i++)
        server->peer_ports[i] = peer_ports_new(all[i]->cluster, all[i], &facts);
    server->links = jetstream_links_new(all, regions_count_servers_beside(n));
    set_options(server);
    regions_configure(n, &server->options, workers);
    Status status = jetstream_open(&server->options, all, &server->store);
    if (status == ERR_DENIED && server->has_corrupt_files) { /* all copies of its key are lost */
        fault_wipe(n);
        status = jetstream_open(&server->options, all, &server->store);
    }
    if (status != OK)
        seed_fail("the store of n%u does not open: %s", n, status_text(status));
    damage_on_start(n);
    bool is_crowded = pick(2); /* a few streams then behave as thousands do */
    for (unsigned i = 0; is_crowded && i < workers; i++) {
        all[i]->journal->ticks.window = 1;
        all[i]->journal->bulk.lag_bytes = 512; /* and small entries as uploads do */
    }
    if (is_crowded)
        disk_share_set_scale(journal_disk_share(all[0]->journal), 128);
    server->port = (Port){.ops = &port_ops, .home = all[pick(workers)], .id = 1};
    server->watch_port = (Port){.ops = &watch_ops, .home = server->port.home, .id = 2};
    (void)snprintf(inbox, sizeof inbox, "r.%u.>", n);
    for (unsigned i = 0; i < ACCOUNTS; i++)
        (void)sub_add(bus_account(server->port.home->bus, i), &server->port, slice_of_text(inbox),
                      (Slice){0}, (Slice){0}, false);
    if (n == 0) /* a push consumer needs a literal subscription */
        (void)sub_add(bus_account(server->port.home->bus, 0), &server->port, LIT("push.0.0"),
                      (Slice){0}, (Slice){0}, false);
    for (unsigned i = 0; i < workers; i++)
        loop_post_mail(all[i]->loop); /* as workers_start does */
    link_sim_begin();
    server->is_up = true;
    server->starts++;
    server->due = UINT32_MAX;
    server->sync_one_in = 1u << pick(4);
}

void server_end(unsigned n, ServerEnd how) {
    static const char *const words[] = {"is killed", "loses power", "stops"};
    SimServer *server = &world.servers[n];
    if (!server->is_up)
        return;
    machine_enter(n);
    how = how == END_POWER_CUT && world.keeps_unsynced ? END_KILL : how;
    seed_tell("n%u %s\n", n, words[how]);
    server->is_up = server->is_paused = server->is_disk_stalled = server->is_checkpointing = false;
    server->are_jobs_stalled = false;
    link_sim_silence();
    watchers_on_server_end(n);
    objects_on_server_end(n);
    pipelines_on_server_end(n);
    if (how != END_STOP)
        disk_sim_stop_now();
    offload_stop(server->offload);
    jetstream_close(server->all, server->store);
    jetstream_links_free(server->links);
    for (unsigned i = 0; i < server->all[0]->count; i++)
        peer_ports_free(server->peer_ports[i]);
    link_sim_leave();
    for (unsigned i = 0; i < server->all[0]->count; i++)
        bus_free(server->all[i]->bus);
    workers_free(server->all);
    if (how == END_POWER_CUT)
        disk_sim_power_cut();
    else
        disk_sim_kill();
    disk_sim_fail_for(0, 0);
}

/* ---- from outside ---- */

/* As in a turn: the worker takes its mail before any input. */
static void prepare_input(SimServer *server, Worker *worker) {
    worker->now_ns = clock_mono_ns();
    (void)loop_take_mail(worker->loop);
    server->due |= 1u << worker->index;
}

static void on_checkpoint(CheckpointAsk *ask) {
    CONTAINER_OF(ask, SimServer, checkpoint)->is_checkpointing = false;
}

void server_checkpoint(unsigned n) {
    SimServer *server = &world.servers[n];
    if (!server->is_up || server->is_checkpointing)
        return;
    machine_enter(n);
    seed_tell("n%u makes a checkpoint\n", n);
    server->is_checkpointing = true;
    server->checkpoint = (CheckpointAsk){
        .store = server->store, .home = server->all[server->all[0]->count], .done = on_checkpoint};
    journal_store_checkpoint(&server->checkpoint);
}

void server_enable_account(unsigned n, bool is_enabled) {
    SimServer *server = &world.servers[n];
    machine_enter(n);
    seed_tell("n%u reloads %s the account\n", n, is_enabled ? "with" : "without");
    server->enabled[0] = is_enabled;
    jetstream_on_accounts(server->all);
    server->due = UINT32_MAX;
}

Port *server_enter(unsigned n) {
    SimServer *server = &world.servers[n];
    machine_enter(n);
    prepare_input(server, server->port.home);
    return &server->port;
}

bool server_publish(unsigned n, bool is_system, const Message *message) {
    SimServer *server = &world.servers[n];
    if (!server->is_up || server->is_paused || server->has_no_clients)
        return false;
    machine_enter(n);
    prepare_input(server, server->port.home);
    return bus_publish(bus_account(server->port.home->bus, is_system), message->subject, message,
                       &server->port) > 0;
}

Sub *server_subscribe(unsigned n, const char *subject) {
    Port *port = &world.servers[n].watch_port;
    machine_enter(n);
    prepare_input(&world.servers[n], port->home);
    return sub_add(bus_account(port->home->bus, 0), port, slice_of_text(subject), (Slice){0},
                   (Slice){0}, false);
}

void server_unsubscribe(unsigned n, Sub *sub) {
    machine_enter(n);
    prepare_input(&world.servers[n], world.servers[n].watch_port.home);
    sub_remove(sub);
}

uint32_t server_group_of(unsigned n, const char *name) {
    const SimServer *server = &world.servers[n];
    uint32_t group = UINT32_MAX;
    for (unsigned i = 0; server->is_up && i < server->all[0]->count; i++) {
        Worker *worker = server->all[i];
        const StreamRef *ref =
            jetstream_find(worker->jetstream, bus_account(worker->bus, 0), slice_of_text(name));
        if (ref && ref->group < group)
            group = ref->group;
    }
    return group;
}

bool server_has_promised(unsigned n) {
    return world.servers[n].all[0]->jetstream->catalog->members != NULL;
}

bool server_is_removed(unsigned n) {
    return world.servers[n].is_up &&
           catalog_is_removed(world.servers[n].all[0]->jetstream->catalog);
}

bool server_has_hidden_streams(unsigned n) {
    return world.servers[n].is_up && world.servers[n].all[0]->jetstream->catalog->hidden.len > 0;
}

Stream *server_stream(unsigned n, const char *name) {
    const SimServer *server = &world.servers[n];
    uint64_t group;
    void *stream;
    machine_enter(n);
    for (unsigned i = 0; server->is_up && i < server->all[0]->count; i++)
        for (size_t at = 0; map64_next(&server->all[i]->jetstream->streams, &at, &group, &stream);)
            if (slice_equal(stream_name(stream), slice_of_text(name)) &&
                !((Stream *)stream)->is_hidden)
                return stream;
    return NULL;
}

unsigned server_that_leads(const char *name) {
    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = server_stream(n, name);
        if (stream && stream->is_started)
            return n;
    }
    return NOBODY;
}

/* ---- turns and time ---- */

static bool has_work(const SimServer *server, Worker *worker) {
    WorkerLoop *loop = worker->loop;
    if (server->due & 1u << worker->index || loop->is_restless || loop->dirty_count ||
        !list_is_empty(&loop->ready) || !list_is_empty(&loop->soon) ||
        timer_heap_next_ns(&loop->timers) <= clock_mono_ns() || link_sim_has_input(worker) ||
        !mailbox_sleep(loop->box))
        return true;
    mailbox_awake(loop->box);
    return false;
}

static bool is_write_due(SimServer *server, bool is_waited_for) {
    if (!server->disk_ms)
        return pick(server->sync_one_in) == 0;
    if (is_waited_for && !server->disk_due_ms)
        server->disk_due_ms = world.now_ms + server->disk_ms;
    if (!server->disk_due_ms || world.now_ms < server->disk_due_ms)
        return false;
    server->disk_due_ms = 0;
    return true;
}

/* The log's thread and the offload threads. True: they had work. */
static bool run_disk(SimServer *server) {
    unsigned waiting = 0;
    for (unsigned i = 0; i < server->all[0]->count; i++)
        waiting |= (unsigned)(server->all[i]->journal->submitted != 0) << i;
    bool has_jobs = !server->are_jobs_stalled && !offload_sim_is_empty(server->offload);
    if (is_write_due(server, waiting != 0)) {
        for (unsigned i = 0; i < server->all[0]->count; i++)
            if (waiting & 1u << i)
                prepare_input(server, server->all[i]);
        Log *log = journal_log(server->all[0]->journal);
        LogPosition head = log_head(log);
        uint64_t block = log_last_block(log);
        log_commit_now(log);
        if (log_position_segment(log_head(log)) != log_position_segment(head))
            head = log_position_of(log_position_segment(log_head(log)), 0);
        if (log_last_block(log) != block)
            server->last_block_at = head;
    }
    if (has_jobs && pick(2))
        (void)offload_sim_run(server->offload);
    return waiting || has_jobs;
}

/* True: it had work. */
static bool run_server(unsigned n) {
    SimServer *server = &world.servers[n];
    bool is_busy = false;
    machine_enter(n);
    index_sim_evict(server->all, world.now_ms + n);
    for (unsigned i = 0; i <= server->all[0]->count && !disk_sim_is_stopped(); i++) {
        Worker *worker = server->all[i];
        if (!has_work(server, worker))
            continue;
        is_busy = true;
        if (pick(8) == 0)
            continue;
        prepare_input(server, worker);
        (void)link_sim_run_worker(worker, pick(4) ? NULL : &world.network);
        worker_turn(worker, false);
        server->due &= ~(1u << i);
        if (worker->journal)
            watch_worker(n, worker);
        if (ambush_is_due())
            break;
    }
    if (!server->is_disk_stalled && !ambush_is_due())
        is_busy |= run_disk(server);
    if (disk_sim_is_stopped())
        server_end(n, pick(2) ? END_KILL : END_POWER_CUT);
    return is_busy;
}

bool server_is_running(unsigned n) {
    return world.servers[n].is_up && !world.servers[n].is_paused;
}

/* Until the next timer, rounded up so that timers fire together. */
static uint64_t idle_ms(uint64_t ms_max) {
    enum { SLACK_MS = 20 };
    if (link_sim_next_ms() - world.now_ms < ms_max)
        ms_max = link_sim_next_ms() - world.now_ms;
    for (unsigned n = 0; n < world.count; n++) {
        machine_enter(n);
        for (unsigned i = 0; server_is_running(n) && i <= world.servers[n].all[0]->count; i++) {
            uint64_t due_ns = timer_heap_next_ns(&world.servers[n].all[i]->loop->timers);
            uint64_t ms = (due_ns - clock_mono_ns()) / NS_PER_MS + SLACK_MS;
            ms_max = ms < ms_max ? ms : ms_max;
        }
    }
    return ms_max;
}

void world_note_clock(void) {
    if (clock_wall_ns() > world.latest_ns)
        world.latest_ns = clock_wall_ns();
}

void world_step(uint64_t ms_max) {
    bool is_busy = false;
    watchers_tick();
    for (unsigned i = 0, first = pick(world.count); i < world.count && !ambush_is_due(); i++)
        if (server_is_running((first + i) % world.count))
            is_busy |= run_server((first + i) % world.count);
    uint64_t ms = is_busy ? 1 : idle_ms(ms_max);
    world.now_ms += ms;
    link_sim_set_time(world.now_ms);
    world.latest_ns += (int64_t)(ms * CLOCK_PER_1000_MAX * (NS_PER_MS / 1000));
    for (unsigned n = 0; n < world.count; n++) {
        machine_enter(n);
        clock_sim_move(ms * world.servers[n].clock_per_1000 * (NS_PER_MS / 1000));
        world_note_clock();
    }
}

void world_run(uint64_t ms) {
    for (uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms;)
        world_step(until_ms - world.now_ms);
}

static void on_log_line(LogLevel level, const char *event, const char *facts) {
    seed_tell("    n%u | %s %s\n", machine_entered(), event, facts);
    ambush_on_log_line(event);
    if (strstr(event, "begins empty")) /* the group uses its indexes anew; the ledger stays */
        watch_forget();
    damage_on_log_line(event, facts);
}

static void install(unsigned n) {
    SimServer *server = &world.servers[n];
    (void)snprintf(server->name, sizeof server->name, "n%u", n % 10);
    server->clock_per_1000 = CLOCK_PER_1000_MAX - 10 + pick(11);
    machine_enter(n);
    clock_sim_reset();
    clock_sim_set_wall((int64_t)(world.now_ms * NS_PER_MS) + pick(200 * NS_PER_MS));
    disk_sim_reset(pick_wide(UINT64_MAX), 0);
    server_start(n);
}

void world_grow(void) {
    install(world.count++);
}

void world_begin(unsigned count) {
    world.count = count;
    world.is_encrypted = pick(8) == 0 && !world.is_never_encrypted;
    if (!world.checkpoint_bytes)
        world.checkpoint_bytes = (uint64_t)CHECKPOINT_BYTES_MIN << 2 * pick(4);
    rand_init(&world.network, pick_wide(UINT64_MAX));
    log_init(on_log_line, LOG_INFO_LEVEL);
    cluster_mutants_init();
    for (unsigned n = 0; n < count; n++)
        install(n);
}
