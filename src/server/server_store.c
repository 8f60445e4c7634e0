/* Opening JetStream's store takes as long as there is log to read: a thread of its own does it,
 * while the main thread answers /healthz and the listeners are open, though nobody is let in yet.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "catalog/catalog.h"
#include "config/store_dir.h"
#include "io/clock.h"
#include "io/path_check.h"
#include "io/process.h"
#include "io/service_manager.h"
#include "io/thread.h"
#include "server/server_duplicate.h"
#include "server/server_private.h"
#include "store/format/server_file.h"
#include "store/index_file/index_link.h"
#include "stream/call/remote_request.h"

static const uint64_t STORE_PATIENCE_NS = 2 * (uint64_t)NS_PER_S;

enum {
    TEMPORARY_PATIENCE_NS = 100 * NS_PER_MS,
    STORE_RETRY_NS = 10 * NS_PER_MS,
    /* With less memory, a start does not hold a second segment of the log. */
    READ_AHEAD_MEMORY_MIN = 1000 * 1000 * 1000,
};

const char *server_os_error(char reason[128]) {
    char text[128];
    (void)snprintf(reason, 128, "%s", strerror_r(errno, text, sizeof text));
    if (reason[0] >= 'A' && reason[0] <= 'Z')
        reason[0] = (char)(reason[0] | 0x20);
    return reason;
}

/* What is not configured follows from the machine: three quarters of what there is. */
static void derive_memory(JetStreamOptions *js) {
    if (js->max_memory < 0)
        js->max_memory = (int64_t)(process_heap_bytes_max() / 4 * 3);
}

void server_refresh_jetstream(Server *server, const Options *now) {
    JetStreamOptions *js = &server->jetstream_options, fresh = {0};
    wiring_jetstream_options(now, &server->facts, server->of_accounts, &fresh);
    cipher_options_forget(&fresh.journal.log.cipher); /* the store has it */
    js->max_memory = fresh.max_memory;
    js->max_file = fresh.max_file;
    js->limits = fresh.limits;
    js->batch = fresh.batch;
    js->tags = fresh.tags;
    js->tag_count = fresh.tag_count;
    js->max_consumers_default = fresh.max_consumers_default;
    js->is_deduplicated = fresh.is_deduplicated;
    js->has_strict_reservations = fresh.has_strict_reservations;
    js->s3_port = fresh.s3_port;
    js->is_redis_port_open = fresh.is_redis_port_open;
    js->heal_after_ns = fresh.heal_after_ns;
    js->even_leaders_after_ns = fresh.even_leaders_after_ns;
    js->keys_without_quorum = fresh.keys_without_quorum;
    js->min_replicas = fresh.min_replicas;
    js->max_cluster_level = fresh.max_cluster_level;
    index_links_keep_compatible(jetstream_allowed_level(js) < INTEGRITY_LEVEL);
    js->account_is_enabled = fresh.account_is_enabled;
    js->account_shares_api = fresh.account_shares_api;
    js->account_limits = fresh.account_limits;
    for (size_t i = 0; i < now->accounts.len; i++)
        js->account_is_enabled[i] &= now->jetstream.is_enabled;
    derive_memory(js);
    server_derive_storage_limit(server);
}

/* Retries while the store is locked: the process that holds the lock may be about to exit. */
static Status open_patiently(Server *server, uint64_t patience_ns) {
    JetStreamOptions *js = &server->jetstream_options;
    uint64_t until = clock_mono_ns() + patience_ns;
    const int64_t check_bytes = server->options->jetstream.index_check_bytes;
    js->journal.index_check_bytes = check_bytes < 0 ? 0 : check_bytes ? (uint64_t)check_bytes : 1;
    js->journal.watches_index_files = true;
    js->journal.measure_memory = memory_use;
    js->journal.log.is_read_ahead = process_heap_bytes_max() >= READ_AHEAD_MEMORY_MIN;
    server_hold_unsent_log(server, &js->journal.log);
    for (;;) {
        Status status = jetstream_open(js, server->all, &server->store);
        if (status != ERR_BUSY || clock_mono_ns() >= until)
            return status;
        thread_sleep(STORE_RETRY_NS);
    }
}

static void use_store_dir(Server *server, Buf *path) {
    char *before = server->store_dir;
    server->jetstream_options.journal.log.dir = server->store_dir = slice_to_text(buf_slice(path));
    mem_free(before);
}

/* Several servers have the same one by default: a later one gets one beside it. With a port of
 * its own a server finds that one again. */
static Status open_temporary(Server *server) {
    char *shared = slice_to_text(slice_of_text(server->store_dir));
    bool has_port = server->options->port > 0;
    Buf of_port = {0}, of_process = {0};
    store_dir_of_port(shared, (uint16_t)server->options->port, &of_port);
    store_dir_of_process(shared, &of_process);

    bool had_own = has_port && path_state(buf_text(&of_port)) != PATH_ABSENT;
    if (had_own)
        use_store_dir(server, &of_port);
    Status status = open_patiently(server, has_port ? TEMPORARY_PATIENCE_NS : 0);
    if (status == ERR_BUSY && has_port && !had_own) {
        use_store_dir(server, &of_port);
        status = open_patiently(server, 0);
    }
    if (status == ERR_BUSY) {
        use_store_dir(server, &of_process);
        status = open_patiently(server, 0);
    }
    int why = errno;
    if (strcmp(shared, server->store_dir) != 0)
        LOG_WARNING("Storage directory is or was in use by another server:", "%s; using %s", shared,
                    server->store_dir);
    buf_done(&of_port);
    buf_done(&of_process);
    mem_free(shared);
    errno = why;
    return status;
}

static Status open_store(Server *server) {
    return server->is_store_temporary ? open_temporary(server)
                                      : open_patiently(server, STORE_PATIENCE_NS);
}

static void log_refusal(const Server *server, Status status) {
    char reason[128];
    const char *why =
        status == ERR_BUSY      ? "another server has it"
        : status == ERR_VERSION ? "it holds data of something else, or of a newer version"
        : status == ERR_DENIED  ? server->options->jetstream.key.len
                                      ? "it is encrypted, and not with the key that is given"
                                      : "it is encrypted, and no key is given"
        : status == ERR_UNSUPPORTED
            ? "OpenSSL of this machine does not allow its cipher; \"cipher: aes\" chooses another"
        : status == ERR_IO ? server_os_error(reason)
                           : status_text(status);
    LogLevel level = server->is_late_store ? LOG_ERROR : LOG_FATAL; /* or it goes on without */
    if (strcmp(why, "not a directory") == 0) /* in nats-server's words, which tools look for */
        LOG_AT(level, "Can't start JetStream:", "storage directory is not a directory: \"%s\"",
               server->store_dir);
    else
        LOG_AT(level, "Can't start JetStream:", "store directory \"%s\": %s", server->store_dir,
               why);
}

static void on_recovered(Worker *here, Mail *mail) {
    (void)here;
    Server *server = CONTAINER_OF(mail, Server, recovered);
    server_end_start_memory(server);
    if (server->store_status == OK) {
        server_derive_storage_limit(server);
        server_log_jetstream(server);
        LOG_INFO("Took", "%.3fms to start JetStream",
                 (double)(clock_mono_ns() - server->store_began_ns) / 1e6);
    }
    server_on_store(server);
}

/* A member's store keeps its names while it runs without its cluster. */
static void write_server_file(const Server *server) {
    const ServerFile file = {server->options->server_name, server->options->cluster.name,
                             slice_of_text(server->store_dir)};
    if (file.server.len == 0 ||
        (!server->jetstream_links && catalog_has_members(server->all[0]->jetstream->catalog)))
        return;
    Status status = server_file_write(server->store_dir, &file);
    if (status != OK)
        LOG_WARNING("Backups may not name this server:",
                    "the store's file SERVER cannot be written: %s", status_text(status));
}

/* The workers do not run yet: all that is theirs belongs to this thread. */
static void recover(void *cookie) {
    Server *server = cookie;
    server->store_status = server_take_over(server);
    if (server->store_status == OK) {
        server->store_status = open_store(server);
        if (server->store_status != OK)
            log_refusal(server, server->store_status); /* while errno is known */
    }
    if (server->store_status == OK) {
        write_server_file(server);
        server_start_takeover(server);
    }
    cipher_options_forget(&server->jetstream_options.journal.log.cipher);
    server->recovered.arrive = on_recovered;
    worker_post_now(server->main, &server->recovered);
}

Status server_begin_store(Server *server) {
    JetStreamOptions *js = &server->jetstream_options;
    Buf path = {0};
    char reason[128];

    if (!server->options->jetstream.is_enabled) {
        options_forget_keys(server->options);
        server_on_store(server);
        return server->exit_code ? ERR_IO : OK;
    }
    wiring_jetstream_options(server->options, &server->facts, server->arena, js);
    js->links = jetstream_links_of(server->jetstream_links);
    options_forget_keys(server->options); /* js has them until the store is open */
    js->journal.log.offload = server->offload;
    js->journal.log.readers = server->readers;
    if (server->recovery.try_lock)
        journal_progress_done(&server->recovery);
    server->recovery = (JournalProgress){0};
    journal_progress_init(&server->recovery);
    js->journal.progress = &server->recovery;
    derive_memory(js);
    mem_free(server->store_dir); /* of a store that a reload could not open */
    store_dir_choose(server->options, server->line->is_nats_server, &path,
                     &server->is_store_temporary);
    Status status = server_find_store(server, buf_text(&path));
    js->journal.log.dir = server->store_dir;
    buf_done(&path);
    if (status == OK)
        status = server_check_duplicate(server);
    if (status != OK)
        return status;

    LOG_INFO("Starting JetStream", "%s", "");
    service_manager_tell("STATUS=Reading the store");
    if (server->is_store_temporary)
        LOG_WARNING("Temporary storage directory used, data could be lost on system reboot", "%s",
                    "");
    server->store_began_ns = clock_mono_ns();
    worker_enter(server->main); /* A takeover runs workers of its own meanwhile. */
    status = thread_start("recovery", recover, server, &server->recovering);
    if (status != OK)
        FATAL("Could not make threads", "%s", server_os_error(reason));
    else
        server_watch_start_memory(server);
    return status;
}

void server_end_store(Server *server) {
    thread_join(server->recovering);
    server->recovering = NULL;
}
