#include "stream/archive/restore.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/nuid.h"
#include "io/clock.h"
#include "proto/timefmt.h"
#include "stream/archive/restore_private.h"
#include "stream/call/advisory.h"
#include "stream/consumer/consumer_restored.h"
#include "stream/write/stream_write.h"

static const uint64_t IDLE_NS = 5ull * 1000000000;

static const ApiEndpoint end_endpoint = {
    .flags = API_QUIET | API_UNAUDITED,
    .type = LIT("stream_create_response"),
    .run = catalog_on_restored,
};

static void on_piece(Port *port, Sub *sub, const Message *message);
static const PortOps port_ops = {.kind = PORT_API, .deliver = on_piece};

static void advise(Restore *restore, bool is_complete) {
    Buf tail = {0}, fields = {0};
    Slice name = stream_name(restore->stream);

    buf_append_lit(&tail, "ADVISORY.STREAM.RESTORE_");
    buf_append(&tail, is_complete ? LIT("COMPLETE.") : LIT("CREATE."));
    buf_append(&tail, name);
    if (api_advisory_is_wanted(restore->js, restore->account, buf_slice(&tail))) {
        buf_append_lit(&fields, ",\"stream\":");
        json_write_string(&fields, name);
        if (is_complete) {
            buf_append_lit(&fields, ",\"start\":\"");
            time_write(&fields, restore->start_ns);
            buf_append_lit(&fields, "\",\"end\":\"");
            time_write(&fields, clock_wall_ns());
            buf_printf(&fields, "\",\"bytes\":%llu", (unsigned long long)restore->bytes);
        }
        buf_append_lit(&fields, ",\"client\":");
        buf_append(&fields, buf_slice(&restore->client));
        api_advisory(restore->js, restore->account, buf_slice(&tail),
                     is_complete ? LIT("restore_complete") : LIT("restore_create"),
                     buf_slice(&fields));
    }
    buf_done(&tail);
    buf_done(&fields);
}

void restore_fail(Restore *restore, Slice why) {
    if (restore->is_failed)
        return;
    restore->is_failed = true;
    buf_append(&restore->why, why);
}

/* Tells the catalog. Takes call, which gets an answer from there only if the archive is whole. */
static void decide(Restore *restore, bool is_whole, ApiCall *call) {
    RestoreVerdict verdict = {restore->created_ns, restore->stream->group.id, is_whole};

    restore->is_decided = true;
    if (restore->sub)
        sub_remove(restore->sub);
    restore->sub = NULL;
    timer_cancel(restore->stream->group.home, &restore->idle);
    if (!call)
        call = api_call_make(restore->js->api, restore->account, &end_endpoint, (Slice){0},
                             stream_name(restore->stream), (Slice){0}, (Slice){0});
    ApiCall *told = api_call_make(restore->js->api, restore->account, &end_endpoint, call->subject,
                                  call->stream, is_whole ? call->reply : (Slice){0},
                                  slice_from(&verdict, sizeof verdict));
    api_drop(call);
    api_continue(told, restore->js->home->all[0], end_endpoint.run);
}

static ApiError error_of(const Restore *restore, Arena *arena) {
    if (!restore->exceeds_account)
        return api_error_with(arena, JSStreamRestoreErrF, buf_slice(&restore->why));
    return api_error(restore->stream->config->storage == STORAGE_MEMORY
                         ? JSMemoryResourcesExceededErr
                         : JSStorageResourcesExceededErr);
}

static void answer_failure(Restore *restore, ApiCall *call) {
    ApiCall *answer = api_call_make(restore->js->api, restore->account, &end_endpoint,
                                    call->subject, call->stream, call->reply, (Slice){0});

    LOG_WARNING("restore failed",
                "account=%.*s stream=%.*s why=%.*s "
                "next=\"the stream was not created; correct the cause and restore again\"",
                SLICE_ARG(account_name(restore->stream->account)),
                SLICE_ARG(stream_name(restore->stream)), SLICE_ARG(buf_slice(&restore->why)));
    api_reply_error(answer, error_of(restore, api_arena(answer)));
}

static void answer_pieces(Restore *restore) {
    Slice rest = buf_slice(&restore->replies), reply;

    while (rest.len && slice_cut(&rest, 0, &reply))
        if (reply.len)
            api_send(restore->js->api, restore->account, reply, (Slice){0}, (Slice){0});
    buf_clear(&restore->replies);
}

static Status next_item(Restore *restore, ArchiveItem *item) {
    if (restore->local)
        return restore->local->next(restore->local, item);
    return archive_reader_next(restore->reader, item);
}

/* The client gets no answer meanwhile, so it sends no more. on_idle goes on. */
static bool waits_for_room(Restore *restore) {
    Worker *home = restore->stream->group.home;

    if ((!restore->replies.len && !restore->end_call) || !stream_waits_for_room(restore->stream))
        return false;
    timer_set(home, &restore->idle, stream_room_due_ns(restore->stream));
    return true;
}

/* Takes what the reader has. True when it has no more. */
static bool take_items(Restore *restore) {
    ArchiveItem item;
    size_t taken = 0;

    while (!restore->is_failed && !restore->is_whole) {
        if (restore->refused) {
            restore_fail(restore, restore->refused == ERR_FULL
                                      ? LIT("insufficient storage resources available")
                                      : LIT("write error on the log"));
            return true;
        }
        if (stream_in_flight_bytes(restore->stream) > RESTORE_IN_FLIGHT_BYTES_MAX)
            return false; /* restore_completed goes on */
        if (waits_for_room(restore))
            return false;
        Status status = taken > RESTORE_BYTES_PER_TURN ? ERR_BUSY : next_item(restore, &item);
        if (status == ERR_BUSY) {
            worker_run_next_turn(restore->stream->group.home, &restore->task);
            return false;
        }
        if (status == ERR_AGAIN)
            return true;
        if (status != OK) {
            restore_fail(restore, restore->local ? slice_of_text(status_text(status))
                                                 : archive_reader_why(restore->reader));
            return true;
        }
        restore_take(restore, &item);
        taken += 64 + item.json.len + item.headers.len + item.payload.len;
    }
    return true;
}

static void refuse_consumer_count(Restore *restore) {
    Buf why = {0};

    buf_printf(&why,
               "%.*s: the archive has %zu consumers; raise max_consumers in the config that the "
               "restore sends (backup.json), or that of the account",
               SLICE_ARG(api_error(JSMaximumConsumersLimitErr).text),
               consumer_set_visible_count(restore->stream->consumers));
    restore_fail(restore, buf_slice(&why));
    buf_done(&why);
}

/* The end was asked for and all is taken. */
static void finish(Restore *restore) {
    ApiCall *call = restore->end_call;

    if (!restore->is_failed && !restore->is_whole)
        restore_fail(restore, archive_reader_why(restore->reader));
    if (!restore->is_failed &&
        (restore->stream->group.in_flight > 0 || !restore_drop_history(restore))) {
        timer_set(restore->stream->group.home, &restore->idle,
                  restore->stream->group.home->now_ns + 1000000);
        return; /* looked at again when more came back, or soon */
    }
    if (restore->refused)
        restore_fail(restore, LIT("write error on the log"));
    /* An update may have lowered the limit. nats-server starts with such a stream, so a takeover
     * takes it. */
    if (!restore->local && consumer_set_exceeds_limit(restore->stream->consumers))
        refuse_consumer_count(restore);
    restore->end_call = NULL;
    if (restore->is_failed)
        answer_failure(restore, call);
    decide(restore, !restore->is_failed, call);
}

static void run(Task *task) {
    Restore *restore = CONTAINER_OF(task, Restore, task);
    Worker *home = restore->stream->group.home;

    if (restore->is_decided || !take_items(restore))
        return;
    if (restore->replies.len) /* the client's time for the next piece begins with the answer */
        timer_set(home, &restore->idle, home->now_ns + IDLE_NS);
    answer_pieces(restore);
    if (restore->end_call)
        finish(restore);
}

static void on_idle(Timer *timer) {
    Restore *restore = CONTAINER_OF(timer, Restore, idle);

    if (restore->is_decided)
        return;
    if (restore->end_call) {
        run(&restore->task);
        return;
    }
    if (restore->stream->group.in_flight > 0 || restore->replies.len) { /* not theirs to hurry */
        timer_set(restore->stream->group.home, timer,
                  restore->stream->group.home->now_ns + IDLE_NS);
        run(&restore->task);
        return;
    }
    LOG_WARNING("restore abandoned: the client stopped sending",
                "account=%.*s stream=%.*s "
                "next=\"the stream was not created; restore it again\"",
                SLICE_ARG(account_name(restore->stream->account)),
                SLICE_ARG(stream_name(restore->stream)));
    decide(restore, false, NULL);
}

static void on_piece(Port *port, Sub *sub, const Message *message) {
    Restore *restore = CONTAINER_OF(port, Restore, port);
    Worker *home = restore->stream->group.home;

    if (restore->is_decided || restore->end_call)
        return;
    timer_set(home, &restore->idle, home->now_ns + IDLE_NS);
    worker_run_next_turn(home, &restore->task);
    if (message->payload.len == 0) {
        restore->end_call =
            api_call_make(restore->js->api, restore->account, &end_endpoint, sub_subject(sub),
                          stream_name(restore->stream), message->reply, (Slice){0});
        return;
    }
    if (message->reply.len == 0) { /* no flow control: as nats-server, without a word */
        decide(restore, false, NULL);
        return;
    }
    restore->bytes += message->payload.len;
    buf_append(&restore->replies, message->reply);
    buf_append_char(&restore->replies, 0);
    if (restore->is_failed || restore->is_whole)
        return;
    archive_reader_feed(restore->reader, message->payload);
    if (archive_reader_held(restore->reader) + restore->replies.len > RESTORE_HELD_BYTES_MAX)
        restore_fail(restore, LIT("chunks were sent without waiting for answers"));
}

/* True: an archive on this machine is read; call is answered when that is done. */
static bool begin_local(Restore *restore, ApiCall *call) {
    const LocalArchives *archives = restore->js->options->archives;
    if (archives)
        restore->local =
            archives->open(archives, account_name(restore->account), stream_name(restore->stream));
    if (!restore->local)
        return false;
    buf_append_lit(&restore->client, "{}");
    restore->end_call =
        call ? call
             : api_call_make(restore->js->api, restore->account, &end_endpoint, (Slice){0},
                             stream_name(restore->stream), (Slice){0}, (Slice){0});
    worker_run_next_turn(restore->stream->group.home, &restore->task);
    return true;
}

void restore_completed(Stream *stream) {
    if (stream->restore && stream_in_flight_bytes(stream) < RESTORE_IN_FLIGHT_FEW_BYTES)
        worker_run_next_turn(stream->group.home, &stream->restore->task);
}

void restore_refused(Stream *stream, Status why) {
    if (stream->restore)
        stream->restore->refused = why;
    restore_completed(stream);
}

void restore_begin(Stream *stream, ApiCall *call, LocalArchive *local) {
    Restore *restore = mem_zalloc(sizeof *restore);
    char nuid[NUID_LEN];
    Buf subject = {0}, out;

    restore->stream = stream;
    restore->js = stream->js;
    restore->account = stream->account;
    restore->port = (Port){.ops = &port_ops, .home = stream->group.home};
    restore->reader = archive_reader_new(stream_name(stream));
    restore->start_ns = clock_wall_ns();
    restore->state_last_ns = TIME_ZERO;
    timer_init(&restore->idle, on_idle);
    task_init(&restore->task, run);
    stream->restore = restore;
    restore->local = local;
    if (begin_local(restore, call))
        return;
    nuid_write(&stream->group.home->rand, nuid, sizeof nuid);
    buf_printf(&subject, "$JS.SNAPSHOT.RESTORE.%.*s.%.*s", SLICE_ARG(stream_name(stream)),
               (int)sizeof nuid, nuid);
    restore->sub = sub_add(stream->account, &restore->port, buf_slice(&subject), (Slice){0},
                           (Slice){0}, false);
    timer_set(stream->group.home, &restore->idle, stream->group.home->now_ns + IDLE_NS);
    if (call) {
        api_write_client(call, &restore->client);
    } else {
        buf_append_lit(&restore->client, "{\"acc\":");
        json_write_string(&restore->client, account_name(restore->account));
        buf_append_char(&restore->client, '}');
    }
    advise(restore, false);
    if (call) {
        api_begin(call, &out);
        buf_append_lit(&out, ",\"deliver_subject\":");
        json_write_string(&out, buf_slice(&subject));
        api_finish(call, &out);
    }
    buf_done(&subject);
}

void restore_end(Stream *stream) {
    api_advise_stream(stream->js, stream->account, stream_name(stream), LIT("create"));
    if (stream->restore)
        advise(stream->restore, true);
    restore_free(stream->restore);
    if (jetstream_is_clustered(stream->js)) /* a single nats-server sends none */
        consumers_advise_restored(stream);
}

/* Later pieces find no responder. */
static void answer_given_up(Restore *restore) {
    answer_pieces(restore);
    restore_fail(restore, LIT("the meta leader has given it up"));
    if (restore->end_call)
        answer_failure(restore, restore->end_call);
}

void restore_drop(Stream *stream, unsigned code, ApiCall *call) {
    if (stream->restore && !stream->restore->is_decided)
        answer_given_up(stream->restore);
    if (call && code) {
        Buf text = {0};
        Slice why = api_error(code).text;
        buf_printf(&text, "error adding stream: %.*s (%u)", SLICE_ARG(why), code);
        api_reply_error(call,
                        api_error_with(api_arena(call), JSStreamRestoreErrF, buf_slice(&text)));
        buf_done(&text);
    } else if (call) {
        api_drop(call);
    }
    if (stream->restore)
        advise(stream->restore, true);
    restore_free(stream->restore);
}

void restore_free(Restore *restore) {
    if (!restore)
        return;
    Stream *stream = restore->stream;
    stream->restore = NULL;
    timer_cancel(stream->group.home, &restore->idle);
    task_cancel(&restore->task);
    if (restore->end_call)
        api_drop(restore->end_call);
    if (restore->sub && stream->js->api) /* at the end it goes with the bus */
        sub_remove(restore->sub);
    if (restore->local && restore->local->end)
        restore->local->end(restore->local,
                            restore->is_decided ? buf_slice(&restore->why) : (Slice){0});
    archive_reader_free(restore->reader);
    map64_done(&restore->dues);
    jumps_done(&restore->archived.jumps);
    map_done_with_values(&restore->names);
    vec_done(&restore->expired);
    buf_done(&restore->expired_subjects);
    buf_done(&restore->replies);
    buf_done(&restore->why);
    buf_done(&restore->consumer);
    buf_done(&restore->client);
    mem_free(restore);
}
