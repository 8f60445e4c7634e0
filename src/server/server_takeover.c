/* The store directory may hold what nats-server has stored: its streams become ours before the
 * first start of our own store there. */
#include "base/log.h"
#include "jetstream/takeover/takeover_dir.h"
#include "server/server_private.h"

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
             "%llu streams, %llu consumers, %llu messages, %llu bytes; its files in \"%s\" stay as "
             "they are",
             (unsigned long long)counts.streams, (unsigned long long)counts.consumers,
             (unsigned long long)counts.messages, (unsigned long long)counts.bytes,
             server->store_dir);
}

static void log_refusal(const Server *server, const Takeover *takeover, Status status,
                        uint64_t needed) {
    char reason[128];
    const char *dir = server->store_dir;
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

static Status take_over(Server *server, Takeover *takeover) {
    uint64_t needed;
    LOG_INFO("Taking over the store of nats-server:", "%zu streams, %llu bytes, from \"%s\"",
             takeover->streams.len, (unsigned long long)takeover->store.bytes, server->store_dir);
    takeover->options = &server->jetstream_options;
    takeover->is_partial = server->options->jetstream.takeover == TAKEOVER_PARTIAL;
    takeover->progress = &server->recovery;
    takeover->is_stopped = &server->is_store_unwanted;
    Status status = takeover_dir_run(takeover, server->store_dir, &needed);
    if (status == ERR_BUSY) /* the holder of the lock takes over; opening waits for it */
        return OK;
    log_problems(takeover);
    if (status == OK)
        log_success(server, takeover);
    else
        log_refusal(server, takeover, status, needed);
    return status;
}

/* Of a folder that cannot be listed, nobody knows whose it is. */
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

Status server_take_over(Server *server) {
    Takeover takeover;
    bool is_there, was_taken;
    if (server->options->jetstream.takeover == TAKEOVER_OFF)
        return OK;
    Status status = takeover_dir_look(server->store_dir, &is_there, &was_taken);
    if (status != OK || was_taken)
        return status == ERR_BUSY ? OK : status;
    status = takeover_begin(&takeover, server->store_dir);
    if (status == OK && is_there)
        warn_of_streams_beside(&takeover.store);
    else if (status == OK)
        status = take_over(server, &takeover);
    else /* none, or no directory: opening the store says what is wrong with it */
        status = OK;
    takeover_done(&takeover);
    return status;
}
