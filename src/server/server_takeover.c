/* The store directory may hold what nats-server has stored: its streams become ours before the
 * first start of our own store there. */
#include "base/log.h"
#include "server/server_private.h"
#include "store/format/path.h"
#include "store/tool/store_access.h"
#include "takeover/cluster_takeover.h"
#include "takeover/inventory.h"
#include "takeover/takeover_dir.h"

static void log_problems(const Takeover *takeover) {
    Buf problems = {0};
    Slice rest, line;
    (void)takeover_write_problems(takeover, &problems);
    rest = buf_slice(&problems);
    while (slice_cut(&rest, '\n', &line))
        if (line.len)
            LOG_ERR("not taken over:", "%.*s", SLICE_ARG(line));
    buf_done(&problems);
}

static void log_success(const Server *server, const Takeover *takeover) {
    TakeoverCounts counts = takeover_count(takeover);
    LOG_INFO("Took over the store of nats-server:",
             "%llu streams, %llu consumers, %llu messages, %llu bytes; its files stay as they are, "
             "and the new store is \"%s\"",
             (unsigned long long)counts.streams, (unsigned long long)counts.consumers,
             (unsigned long long)counts.messages, (unsigned long long)counts.bytes,
             server->store_dir);
}

static void log_refusal(const Takeover *takeover, Status status, uint64_t needed) {
    char reason[128];
    const char *dir = takeover->store.dir;
    if (status == ERR_CORRUPT) {
        FATAL(
            "Can't take over the store of nats-server:",
            "not all of it can be read, as said above; `takeover: partial` in the jetstream block "
            "takes the rest, `takeover: off` starts without, store directory \"%s\"",
            dir);
    } else if (status == ERR_FULL) {
        FATAL("Can't take over the store of nats-server:",
              "it has %llu bytes, and up to %llu must be free for a second copy, store directory "
              "\"%s\"",
              (unsigned long long)takeover->store.bytes, (unsigned long long)needed, dir);
    } else if (status == ERR_AGAIN) {
        FATAL("Can't take over the store of nats-server:",
              "it is still in use, store directory "
              "\"%s\"",
              dir);
    } else if (status == ERR_EXISTS) {
        FATAL("Can't take over the store of nats-server:",
              "an account is called as a folder of ours; use `holdwater import \"%s\" -sd` another "
              "directory",
              dir);
    } else if (status != ERR_CLOSED) {
        FATAL("Can't take over the store of nats-server:", "%s, store directory \"%s\"",
              status == ERR_IO ? server_os_error(reason) : status_text(status), dir);
    }
}

/* A member only reads its store now. The rest needs the cluster. */
static Status prepare_member(Server *server, Takeover *takeover) {
    Buf inventory = {0};
    uint64_t needed = 0;
    inventory_take(takeover, &inventory);
    Status status = takeover->status;
    if (status == OK)
        status = takeover_dir_begin_cluster(takeover, server->store_dir, &needed);
    log_problems(takeover);
    if (status == OK)
        server->takeover = cluster_takeover_new_member(takeover, buf_slice(&inventory));
    else
        log_refusal(takeover, status, needed);
    buf_done(&inventory);
    return status;
}

static Status take_over(Server *server, Takeover *takeover, const TakeoverFindings *found) {
    uint64_t needed;
    LOG_INFO("Taking over the store of nats-server:", "%zu streams, %llu bytes, from \"%s\"",
             takeover->streams.len, (unsigned long long)takeover->store.bytes, takeover->store.dir);
    takeover->options = &server->jetstream_options;
    takeover->is_partial =
        server->options->jetstream.takeover == TAKEOVER_PARTIAL || found->is_import_partial;
    takeover->progress = &server->recovery;
    takeover->is_stopped = &server->is_store_unwanted;
    if (takeover->store.meta && server->jetstream_links)
        return prepare_member(server, takeover);
    if (found->is_begun) {
        FATAL(
            "Can't take over the store of nats-server:",
            "this server has begun to do so with its cluster. Put the cluster block back, or make "
            "a store for a single server with `holdwater import \"%s\" -sd` another directory",
            takeover->store.dir);
        return ERR_EXISTS;
    }
    Status status = takeover_dir_run(takeover, server->store_dir, &needed);
    if (status == ERR_BUSY) /* the holder of the lock takes over; opening waits for it */
        return OK;
    log_problems(takeover);
    if (status == OK)
        log_success(server, takeover);
    else
        log_refusal(takeover, status, needed);
    return status;
}

/* If a folder cannot be listed, nobody knows whose it is. */
static void warn_of_streams_beside(const NatsStore *store) {
    bool has_streams = false;
    for (size_t i = 0; i < store->streams.len; i++) {
        const NatsStreamDir *stream = &store->streams.at[i];
        if (stream->status == OK)
            has_streams = true;
        else
            LOG_WARNING("folder not searched for streams of nats-server", "path=%s why=%s",
                        stream->path, status_text(stream->status));
    }
    if (has_streams)
        LOG_WARNING("Streams of nats-server are not taken over:",
                    "\"%s\" has a store of Holdwater beside them; `holdwater import` takes them",
                    store->dir);
}

static void log_unlisted(const char *dir, Status status) {
    Buf why = {0};
    if (path_check(dir, PATH_READ, &why) == OK)
        buf_printf(&why, "cannot list \"%s\": %s", dir, status_text(status));
    FATAL("Can't look for streams of nats-server:", "%s", buf_text(&why));
    buf_done(&why);
}

static Status look_for_streams(Server *server, const char *dir, const TakeoverFindings *found) {
    CLEANUP(path_free) char *imported = path_join(server->store_dir, TAKEOVER_IMPORTED);
    Takeover takeover;
    const char *from = found->has_import ? imported : dir;
    Status status = takeover_begin(&takeover, from);
    if (status == OK && found->has_store && !found->is_begun)
        warn_of_streams_beside(&takeover.store);
    else if (status == OK)
        status = take_over(server, &takeover, found);
    else if (status != ERR_NOT_FOUND)
        log_unlisted(from, status);
    else if (found->is_begun)
        FATAL("Can't take over the store of nats-server:",
              "its files have gone from \"%s\" before the takeover was finished. Put them back, or "
              "start without them by `takeover: off` in the jetstream block",
              dir);
    else /* none, or no directory: opening the store says what is wrong with it */
        status = OK;
    takeover_done(&takeover);
    return status;
}

Status server_take_over(Server *server) {
    const TakeoverFindings *found = &server->takeover_findings;
    Status status = OK;
    cluster_takeover_free(server->takeover); /* of a store that a reload could not open */
    server->takeover = NULL;
    if (!found->was_taken &&
        (server->options->jetstream.takeover != TAKEOVER_OFF || found->has_import))
        status = look_for_streams(server, server->nats_dir, found);
    if (status == OK && server->jetstream_links && !server->takeover)
        server->takeover = cluster_takeover_new(found->was_cluster);
    return status;
}

Status server_find_store(Server *server, const char *dir) {
    char reason[128];
    server->nats_dir = arena_copy(server->arena, slice_of_text(dir)).ptr;
    Status status = takeover_dir_find(dir, &server->store_dir, &server->takeover_findings);
    const char *cause = server_os_error(reason);
    Buf why = {0};
    if (status == ERR_BUSY) { /* the holder of the lock takes over; opening waits for it */
        server->takeover_findings = (TakeoverFindings){.was_taken = true};
        status = OK;
    }
    if (store_access_check(server->store_dir, PATH_WRITE, &why) != OK) {
        status = ERR_IO;
        cause = buf_text(&why);
    }
    if (status != OK)
        LOG_AT(server->is_late_store ? LOG_ERROR : LOG_FATAL,
               "Can't start JetStream:", "store directory \"%s\": %s", server->store_dir, cause);
    buf_done(&why);
    return status;
}

void server_start_takeover(Server *server) {
    if (server->takeover)
        cluster_takeover_start(server->takeover, server->all[0]->jetstream,
                               server->peer_facts.want_account, server);
}
