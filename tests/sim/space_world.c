#include "space_world.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "clock_sim.h"
#include "cluster/cluster.h"
#include "cluster/jetstream_links.h"
#include "cluster/peer_port.h"
#include "disk_sim.h"
#include "io/loop.h"
#include "jetstream/start/jetstream.h"
#include "journal/journal_private.h"
#include "link_sim.h"
#include "machine_sim.h"
#include "offload_sim.h"
#include "rig/wrap.h"
#include "space_client.h"
#include "space_levels.h"
#include "space_mutants.h"
#include "store/format/block.h"
#include "store/log/log_hold.h"
#include "store/log/log_space.h"
#include "thread_sim.h"

enum { ACCOUNTS = 2, DOWN_MS_MAX = 1500 };

SpaceWorld world;

/* In the place of the cluster library's. */
size_t cluster_named_count(const Cluster *main) {
    return world.count;
}

ClusterDials cluster_dials(const Cluster *main) {
    ClusterDials dials = {.is_connecting = link_sim_is_connecting()};
    for (unsigned n = 0; n < world.count; n++)
        dials.failed += !world.servers[n].is_up;
    return dials;
}

/* ---- volumes ---- */

/* Both structs have only numbers of bytes. */
WRAP(SpaceBudget, space_budget, const SpaceFacts *facts) {
    union {
        SpaceFacts facts;
        uint64_t bytes[sizeof(SpaceFacts) / sizeof(uint64_t)];
    } large = {*facts};
    if (space_mutation == FORGET_MERGES)
        large.facts.unsaved_bytes = large.facts.merge_bytes = 0;
    if (space_mutation == FORGET_MARKERS)
        large.facts.state_bytes = large.facts.marker_bytes = 0;
    for (size_t i = 0; i < sizeof large / sizeof(uint64_t); i++)
        if (large.bytes[i] < INT64_MAX / world.scale)
            large.bytes[i] *= world.scale;
    union {
        SpaceBudget budget;
        uint64_t bytes[sizeof(SpaceBudget) / sizeof(uint64_t)];
    } small = {__real_space_budget(&large.facts)};
    for (size_t i = 0; i < sizeof small / sizeof(uint64_t); i++)
        small.bytes[i] /= world.scale;
    return small.budget;
}

static void set_capacity(const SpaceServer *server) {
    disk_sim_set_capacity(server->volume_bytes - server->foreign_bytes);
}

void server_occupy(unsigned n) {
    SpaceServer *server = &world.servers[n];
    machine_enter(n);
    if (disk_sim_used() < server->volume_bytes - server->foreign_bytes)
        server->foreign_bytes = server->volume_bytes - disk_sim_used();
    set_capacity(server);
}

static void let_another_program_write(const SpaceServer *server) {
    if (world.foreign_one_in && pick(world.foreign_one_in) == 0)
        server_occupy(machine_entered());
    set_capacity(server);
}

void server_leave_free(unsigned n, uint64_t free_bytes) {
    SpaceServer *server = &world.servers[n];
    const char *path;

    machine_enter(n);
    for (size_t i = 0; (path = disk_sim_name(i));)
        i += !strstr(path, "/spare.") || disk_remove(path) != OK;
    if (disk_sync_dir("/sim/log") != OK)
        seed_fail("the spares of n%u stay", n);
    server->volume_bytes = disk_sim_used() + free_bytes;
    seed_tell("n%u has a volume of %" PRIu64 " KiB, %" PRIu64 " are free\n", n,
              server->volume_bytes / KIB, free_bytes / KIB);
}

const char *server_describe(unsigned n) {
    static char text[256];
    const SpaceServer *server = &world.servers[n];
    JournalSpace space;

    if (!server->is_up)
        return "it is down";
    machine_enter(n);
    journal_store_space(server->store, &space);
    const SpaceBudget budget = store_space_budget(server->store->space);
    (void)snprintf(text, sizeof text,
                   "n%u in KiB: volume=%" PRIu64 " foreign=%" PRIu64 " files=%" PRIu64
                   " log=%" PRIu64 " live=%" PRIu64 " dead=%" PRIu64 " spares=%" PRIu64
                   " room=%" PRIu64 " publish=%" PRIu64 " moved=%" PRIu64,
                   n, server->volume_bytes / KIB, server->foreign_bytes / KIB,
                   disk_sim_used() / KIB, space.log_bytes / KIB, space.live_bytes / KIB,
                   space.dead_bytes / KIB, space.spare_bytes / KIB,
                   log_room(server->store->log) / KIB, budget.publish / KIB,
                   space.moved_bytes / KIB);
    return text;
}

/* ---- a server's life ---- */

static void on_message(Port *port, Sub *sub, const Message *message) {
    if (!disk_sim_is_stopped()) /* else the process is dead already */
        client_on_message(message);
}

static void on_unheard(Port *port, Slice subject, Slice reply) {
    on_message(port, NULL, &(Message){.subject = reply, .headers = LIT("NATS/1.0 503\r\n\r\n")});
}

static void set_options(SpaceServer *server) {
    static JetStreamAccountLimits limits[ACCOUNTS] = {{-1, -1, -1, -1, -1, -1, -1, false, true}};
    server->enabled[0] = true;
    server->options = (JetStreamOptions){
        .is_enabled = true,
        .journal = {.log = {.dir = "/sim",
                            .segment_bytes = world.segment_bytes,
                            .sync_interval_ns = world.sync_interval_ns,
                            .offload = server->offload},
                    .checkpoint_bytes = world.checkpoint_bytes,
                    .is_cleaned = world.is_cleaned},
        .is_deduplicated = true,
        .blob_bytes_min = world.blob_bytes_min,
        .max_memory = -1,
        .max_file = -1,
        .server_name = slice_of_text(server->name),
        .server_id = slice_of_text(server->name),
        .version = LIT("2.15.1"),
        .limits = {.max_stream_bytes = -1, .is_strict = true},
        .max_consumers_default = -1,
        .account_is_enabled = server->enabled,
        .account_limits = limits,
    };
    if (world.is_encrypted)
        server->options.journal.log.cipher = (CipherOptions){CIPHER_AES, LIT("key"), {0}};
}

static void join_cluster(SpaceServer *server) {
    static const PeerFacts facts;
    Worker **all = server->all;

    for (unsigned i = 0; i < all[0]->count; i++)
        server->peer_ports[i] = peer_ports_new(all[i]->cluster, all[i], &facts);
    server->links = jetstream_links_new(all, world.count);
    server->options.links = jetstream_links_of(server->links);
    server->options.cluster_name = LIT("C");
}

static void leave_cluster(SpaceServer *server) {
    jetstream_links_free(server->links);
    for (unsigned i = 0; i < server->all[0]->count; i++)
        peer_ports_free(server->peer_ports[i]);
    link_sim_leave();
}

void server_start(unsigned n) {
    static const Slice accounts[ACCOUNTS] = {LIT("$G"), LIT("$SYS")};
    static const PortOps port_ops = {
        .kind = PORT_CLIENT, .deliver = on_message, .on_unheard = on_unheard};
    SpaceServer *server = &world.servers[n];
    const unsigned workers = 1 + pick(2);

    ASSERT(!server->is_up);
    machine_enter(n);
    seed_tell("n%u starts with %u workers\n", n, workers);
    set_capacity(server);
    server->offload = offload_new(1);
    if (workers_new(workers, &server->all) != OK)
        seed_fail("no workers");
    Worker **all = server->all;
    if (world.count > 1)
        link_sim_join(all, workers);
    for (unsigned i = 0; i <= workers; i++)
        rand_init(&all[i]->rand, pick_wide(UINT64_MAX));
    for (unsigned i = 0; i < workers; i++)
        (void)bus_new(all[i], accounts, ACCOUNTS);
    set_options(server);
    if (world.count > 1)
        join_cluster(server);
    const Status status = jetstream_open(&server->options, all, &server->store);
    if (status != OK)
        seed_fail("the store of n%u does not open: %s", n, status_text(status));
    server->port = (Port){.ops = &port_ops, .home = all[pick(workers)], .id = 1};
    (void)sub_add(bus_account(server->port.home->bus, 0), &server->port, LIT("r.>"), (Slice){0},
                  (Slice){0}, false);
    for (unsigned i = 0; i < workers; i++)
        loop_post_mail(all[i]->loop); /* as workers_start does */
    if (world.count > 1)
        link_sim_begin();
    server->is_up = true;
    server->is_kept_down = false;
    server->due = UINT32_MAX;
    server->log_one_in = 1u << pick(3);
    server->helper_one_in = 1u << 2 * pick(3);
}

void server_end(unsigned n, ServerEnd how) {
    static const char *const words[] = {"is killed", "loses power", "stops"};
    SpaceServer *server = &world.servers[n];

    if (!server->is_up)
        return;
    how = how == END_POWER_CUT && world.sync_interval_ns ? END_KILL : how;
    seed_tell("%s; it %s\n", server_describe(n), words[how]);
    machine_enter(n);
    server->is_up = false;
    server->start_ms = world.now_ms + pick(DOWN_MS_MAX);
    world.ends++;
    link_sim_silence();
    if (how != END_STOP)
        disk_sim_stop_now();
    offload_stop(server->offload);
    jetstream_close(server->all, server->store);
    if (world.count > 1)
        leave_cluster(server);
    for (unsigned i = 0; i < server->all[0]->count; i++)
        bus_free(server->all[i]->bus);
    workers_free(server->all);
    if (how == END_POWER_CUT)
        disk_sim_power_cut();
    else
        disk_sim_kill();
}

/* ---- from outside ---- */

/* As in a turn: the worker takes its mail before any input. */
static void prepare_input(SpaceServer *server, Worker *worker) {
    levels_before_input(worker);
    worker->now_ns = clock_mono_ns();
    (void)loop_take_mail(worker->loop);
    server->due |= 1u << worker->index;
}

void server_publish(unsigned n, const Message *message) {
    SpaceServer *server = &world.servers[n];
    machine_enter(n);
    prepare_input(server, server->port.home);
    Account *account = bus_account(server->port.home->bus, 0);
    if (bus_publish(account, message->subject, message, &server->port) == 0)
        on_unheard(&server->port, message->subject, message->reply);
}

Stream *server_stream(unsigned n, const char *name) {
    const SpaceServer *server = &world.servers[n];
    uint64_t group;
    void *stream;

    for (unsigned i = 0; server->is_up && i < server->all[0]->count; i++)
        for (size_t at = 0; map64_next(&server->all[i]->jetstream->streams, &at, &group, &stream);)
            if (slice_equal(stream_name(stream), slice_of_text(name)))
                return stream;
    return NULL;
}

/* ---- turns and time ---- */

static bool has_work(const SpaceServer *server, Worker *worker) {
    WorkerLoop *loop = worker->loop;
    if (server->due & 1u << worker->index || loop->is_restless || loop->dirty_count ||
        !list_is_empty(&loop->ready) || !list_is_empty(&loop->soon) ||
        timer_heap_next_ns(&loop->timers) <= clock_mono_ns() ||
        (world.count > 1 && link_sim_has_input(worker)) || !mailbox_sleep(loop->box))
        return true;
    mailbox_awake(loop->box);
    return false;
}

static bool run_workers(SpaceServer *server) {
    bool is_busy = false;
    for (unsigned i = 0; i <= server->all[0]->count; i++) {
        Worker *worker = server->all[i];
        if (!has_work(server, worker))
            continue;
        is_busy = true;
        if (pick(8) == 0)
            continue;
        prepare_input(server, worker);
        if (world.count > 1)
            (void)link_sim_run_worker(worker, NULL);
        worker_turn(worker, false);
        levels_after_turn(worker);
        server->due &= ~(1u << i);
    }
    return is_busy;
}

static bool run_threads(SpaceServer *server) {
    const bool is_busy = thread_sim_is_ready("log") || thread_sim_is_ready("log-helper") ||
                         (!world.are_jobs_held && !offload_sim_is_empty(server->offload));
    if (pick(server->log_one_in) == 0)
        thread_sim_run("log");
    let_another_program_write(server);
    if (pick(server->helper_one_in) == 0)
        thread_sim_run("log-helper");
    if (pick(2) && !world.are_jobs_held)
        (void)offload_sim_run(server->offload);
    let_another_program_write(server);
    return is_busy;
}

static void disturb(const SpaceServer *server) {
    Log *log = server->store->log;
    if (world.backup_one_in && pick(world.backup_one_in) == 0)
        log_hold_from(log, log_position_segment(log_head(log)), UINT64_MAX);
    if (world.fault_one_in && pick(world.fault_one_in) == 0)
        disk_sim_stop_after(1 + pick(12));
}

/* True: it had work. */
static bool run_server(unsigned n) {
    SpaceServer *server = &world.servers[n];

    if (!server->is_up && !server->is_kept_down && world.now_ms >= server->start_ms)
        server_start(n);
    if (!server->is_up)
        return false;
    machine_enter(n);
    const LogPosition head = log_head(server->store->log);
    bool is_busy = run_workers(server);
    is_busy |= run_threads(server);
    if (disk_sim_is_stopped())
        server_end(n, pick(2) ? END_KILL : END_POWER_CUT);
    else if (log_head(server->store->log) != head)
        disturb(server);
    return is_busy;
}

/* Until the next timer, rounded up so that timers fire together. */
static uint64_t idle_ms(uint64_t ms_max) {
    enum { SLACK_MS = 10 };
    for (unsigned n = 0; n < world.count; n++) {
        const SpaceServer *server = &world.servers[n];
        if (!server->is_up)
            continue;
        machine_enter(n);
        uint64_t due_ns = thread_sim_next_ns();
        for (unsigned i = 0; i <= server->all[0]->count; i++)
            if (timer_heap_next_ns(&server->all[i]->loop->timers) < due_ns)
                due_ns = timer_heap_next_ns(&server->all[i]->loop->timers);
        const uint64_t ms = (due_ns - clock_mono_ns()) / NS_PER_MS + SLACK_MS;
        ms_max = ms < ms_max ? ms : ms_max;
    }
    return ms_max;
}

void world_step(uint64_t ms_max) {
    bool is_busy = false;
    for (unsigned i = 0, first = pick(world.count); i < world.count; i++)
        is_busy |= run_server((first + i) % world.count);
    const uint64_t ms = is_busy ? 1 : idle_ms(ms_max);
    world.now_ms += ms;
    link_sim_set_time(world.now_ms);
    for (unsigned n = 0; n < world.count; n++) {
        machine_enter(n);
        clock_sim_move(ms * NS_PER_MS);
    }
}

void world_run(uint64_t ms) {
    for (const uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms;)
        world_step(until_ms - world.now_ms);
}

void world_checkpoint(void) {
    for (unsigned n = 0; n < world.count; n++) {
        SpaceServer *server = &world.servers[n];
        if (!server->is_up)
            continue;
        checkpointer_request(server->store->checkpointer, 2);
        server->due = UINT32_MAX;
        while (!checkpointer_is_idle(server->store->checkpointer))
            world_step(1);
    }
}

static void on_log_line(LogLevel level, const char *event, const char *facts) {
    seed_tell("    n%u | %s %s\n", machine_entered(), event, facts);
    world.unwritten += strstr(event, "not written") != NULL;
}

void world_begin(void) {
    log_init(on_log_line, LOG_INFO_LEVEL);
    disk_sim_set_cold_index(false);
    for (unsigned n = 0; n < world.count; n++) {
        (void)snprintf(world.servers[n].name, sizeof world.servers[n].name, "n%u", n % 10);
        machine_enter(n);
        clock_sim_reset();
        disk_sim_reset(pick_wide(UINT64_MAX), 0);
        server_start(n);
    }
}
