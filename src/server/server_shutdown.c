/* Signals, lame duck mode and the orderly shutdown. */
#include <signal.h>

#include "base/log.h"
#include "io/clock.h"
#include "io/service_manager.h"
#include "journal/raft/replica_shown.h"
#include "server/log_sink.h"
#include "server/server_private.h"

/* How long a shutdown waits for clients to take what is pending. */
#define SHUTDOWN_FLUSH_NS (5 * (uint64_t)NS_PER_S)

/* How long it waits for the checkpoint that spares the next start reading the log. */
#define SHUTDOWN_CHECKPOINT_NS (10 * (uint64_t)NS_PER_S)

/* Runs a turn after the monitoring connections were closed. */
static void quit(Task *task) {
    worker_quit(CONTAINER_OF(task, Server, last_turn)->main);
}

void server_quit(Server *server) {
    if (server->is_quitting)
        return;
    server->is_quitting = true;
    timer_cancel(server->main, &server->last_checkpoint_limit);
    if (server->store != NULL)
        journal_store_hurry(server->store);
    task_init(&server->last_turn, quit);
    worker_run_next_turn(server->main, &server->last_turn);
}

void server_give_up(Server *server) {
    server->exit_code = 1;
    server->is_stopping = true;
    server_quit(server);
}

static void on_last_checkpoint(CheckpointAsk *ask) {
    server_quit(CONTAINER_OF(ask, Server, last_checkpoint));
}

static void on_checkpoint_late(Timer *timer) {
    LOG_WARNING("No time for a last checkpoint:", "%s", "the next start reads the log instead");
    server_quit(CONTAINER_OF(timer, Server, last_checkpoint_limit));
}

static void on_all_closed(void *cookie) {
    Server *server = cookie;
    timer_init(&server->last_checkpoint_limit, on_checkpoint_late);
    if (server->store == NULL || server->is_in_haste) {
        server_quit(server);
        return;
    }
    timer_set(server->main, &server->last_checkpoint_limit,
              clock_mono_ns() + SHUTDOWN_CHECKPOINT_NS);
    server->last_checkpoint =
        (CheckpointAsk){.store = server->store, .home = server->main, .done = on_last_checkpoint};
    journal_store_checkpoint(&server->last_checkpoint);
}

/* A second signal: the server skips the checkpoint, which only speeds up the next start. */
static void skip_last_checkpoint(Server *server) {
    server->is_in_haste = true;
    if (server->last_checkpoint.done != NULL)
        server_quit(server);
}

static void say_goodbye(Gather *goodbye, Worker *here) {
    (void)goodbye;
    jetstream_end_pulls(here);
    if (here->jetstream != NULL)
        journal_note_shown(here->journal);
    if (here->leafnodes != NULL)
        leafnodes_close_all(here->leafnodes);
    if (here->cluster != NULL)
        cluster_close_all(here->cluster);
}

static void close_clients(Gather *goodbye) {
    Server *server = CONTAINER_OF(goodbye, Server, goodbye);
    if (server->main->cluster != NULL)
        cluster_close_all(server->main->cluster);
    clients_shutdown(server->main->clients, SHUTDOWN_FLUSH_NS, on_all_closed, server);
}

static void leave(void *cookie) {
    Server *server = cookie;
    if (!server->is_lame_duck) /* else LAMEDUCK has announced it */
        heartbeat_tell(server->heartbeat, LIT("SHUTDOWN"));
    if (server->main->leafnodes != NULL)
        leafnodes_shutdown(server->main->leafnodes);
    if (server->main->cluster != NULL)
        cluster_shut_down(server->main->cluster);
    server->goodbye = (Gather){.visit = say_goodbye, .finish = close_clients};
    gather_start(&server->goodbye, server->main);
}

static void stop_accepting(Server *server, CloseStage stage) {
    server_close_listeners(server, stage);
    if (server->main != NULL && server->main->leafnodes != NULL)
        leafnodes_stop_dialling(server->main->leafnodes);
}

void server_shut_down(Server *server) {
    if (server->is_stopping)
        return;
    server->is_stopping = true;
    if (server->monitor.is_lame_duck)
        timer_cancel(server->main, &server->lame_duck_delay);
    atomic_count_set(&server->is_store_unwanted, 1);
    LOG_INFO("Initiating Shutdown...", "%s", "");
    if (server->store_fate == STORE_IN_USE) /* else the process goes on */
        service_manager_tell("STOPPING=1\nSTATUS=Stopping");
    stop_accepting(server, CLOSE_AT_SHUTDOWN);
    if (server->events != NULL)
        events_stop(server->events);
    if (server->heartbeat != NULL)
        heartbeat_stop(server->heartbeat);
    if (!server->is_ready) /* server_on_store ends it */
        return;
    hand_over_start(&server->hand_over, server->main, leave, server);
}

static void on_lame_duck_done(void *cookie) {
    server_shut_down(cookie);
}

static void send_clients_away(Timer *timer) {
    Server *server = CONTAINER_OF(timer, Server, lame_duck_delay);
    uint64_t grace = (uint64_t)server->options->lame_duck_grace_ns;

    if (server->is_stopping)
        return;
    server->is_lame_duck = true;
    LOG_INFO("Entering lame duck mode, stop accepting new clients", "%s", "");
    service_manager_tell("STOPPING=1\nSTATUS=Lame duck: clients leave one after the other");
    stop_accepting(server, CLOSE_AT_LAME_DUCK);
    heartbeat_tell(server->heartbeat, LIT("LAMEDUCK"));
    server_leave_cluster(server);
    hand_over_start(&server->hand_over, server->main, NULL, NULL);
    clients_lame_duck(server->main->clients, grace,
                      (uint64_t)server->options->lame_duck_duration_ns - grace, on_lame_duck_done,
                      server);
}

/* A load balancer sends new connections for a while after readiness has begun to fail. */
static void begin_lame_duck(Server *server) {
    const uint64_t delay_ns = (uint64_t)server->options->lame_duck_delay_ns;

    if (!server->is_ready)
        server_shut_down(server);
    if (server->monitor.is_lame_duck || server->is_stopping)
        return;
    server->monitor.is_lame_duck = true;
    server_tell_redis(server);
    timer_init(&server->lame_duck_delay, send_clients_away);
    if (delay_ns == 0) {
        send_clients_away(&server->lame_duck_delay);
        return;
    }
    LOG_INFO("No longer ready:", "%s", "the ports stay open until lame_duck_delay has passed");
    service_manager_tell("STOPPING=1\nSTATUS=Lame duck: the ports are still open");
    timer_set(server->main, &server->lame_duck_delay, clock_mono_ns() + delay_ns);
}

static void reopen_log(void) {
    char reason[128];
    Status status = log_sink_reopen();
    if (status == OK)
        LOG_INFO("File log re-opened", "%s", "");
    else if (status != ERR_UNSUPPORTED)
        LOG_ERR("Could not reopen the log file", "%s", server_os_error(reason));
}

void server_on_signal(void *cookie, int number) {
    static const struct {
        int number;
        const char *name;
    } names[] = {{SIGINT, "interrupt"},
                 {SIGTERM, "terminated"},
                 {SIGHUP, "hangup"},
                 {SIGUSR1, "user defined signal 1"},
                 {SIGUSR2, "user defined signal 2"}};
    Server *server = cookie;

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (names[i].number == number)
            LOG_INFO("Trapped", "\"%s\" signal", names[i].name);
    if (number == SIGINT || number == SIGTERM || number == SIGUSR2) /* cancels a restart */
        server->store_fate = STORE_IN_USE;
    if (server->is_stopping && (number == SIGINT || number == SIGTERM))
        skip_last_checkpoint(server);
    else if (number == SIGINT || (number == SIGTERM && !server->monitor.is_lame_duck))
        server_shut_down(server);
    else if (number == SIGUSR1)
        reopen_log();
    else if (number == SIGUSR2)
        begin_lame_duck(server);
    else if (number == SIGHUP)
        server_reload(server);
}
