#include "jetstream/extension/txn.h"

#include <assert.h>
#include <string.h>

#include "base/mem.h"
#include "catalog/catalog.h"
#include "catalog/route/call_route.h"
#include "io/clock.h"
#include "jetstream/extension/txn_cluster.h"
#include "journal/outcomes.h"
#include "journal/store_space.h"
#include "stream/call/call.h"
#include "stream/call/restriction.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/usage.h"

struct Txn {
    Link link; /* in Txns.waiting */
    JetStream *js;
    ApiCall *call;
    Arena *arena;
    TxnRequest request;
    TxnPart **parts;
    size_t part_count;
    size_t pending; /* parts that are away */
    bool is_storing;
    Status refused;
};

/* Before the members of each part. */
typedef struct PartHead {
    uint32_t group, zero;
    uint64_t len;
} PartHead;
static_assert(sizeof(PartHead) == 16, "on disk");

struct Txns {
    List waiting;
    size_t waiting_count;
    Txn *running;
    Timer timer; /* while room is short */
    JetStream *js;
};

static void start_next(JetStream *js);

/* --- end --- */

static void txn_free(Txn *txn) {
    for (size_t i = 0; i < txn->part_count; i++) {
        buf_done(&txn->parts[i]->error_text);
        buf_done(&txn->parts[i]->members);
        shared_unref(txn->parts[i]->owner);
        mem_free(txn->parts[i]);
    }
    arena_free(txn->arena);
    mem_free(txn);
}

static void answer_done(Txn *txn) {
    for (size_t i = 0; i < txn->part_count; i++)
        for (size_t k = 0; k < txn->parts[i]->op_count; k++)
            txn->request.ops[txn->parts[i]->ops[k].number].seq = txn->parts[i]->ops[k].seq;
    txn_answer(txn->call, &txn->request);
}

static const TxnPart *failed_part(const Txn *txn) {
    for (size_t i = 0; i < txn->part_count; i++)
        if (txn->parts[i]->error_code)
            return txn->parts[i];
    return NULL;
}

static void answer(Txn *txn) {
    const TxnPart *failed = failed_part(txn);
    if (txn->is_storing) {
        answer_done(txn);
    } else if (failed) {
        ApiError error = {.code = (uint16_t)failed->error_code,
                          .http = (uint16_t)failed->error_http,
                          .text = buf_slice(&failed->error_text)};
        txn_refuse(txn->call, failed->failed_number, error, &failed->current_seq);
    } else if (txn->refused == ERR_LEAD_LOST) {
        api_drop(txn->call);
    } else {
        api_reply_error(txn->call, api_error_of_status(api_arena(txn->call), txn->refused));
    }
}

static void finish(Txn *txn) {
    JetStream *js = txn->js;
    catalog_txns(js->catalog)->running = NULL;
    journal_resume(js->journal, catalog_group(js->catalog));
    answer(txn);
    txn_free(txn);
    start_next(js);
}

static void on_ended(TxnPart *part) {
    if (--part->txn->pending == 0)
        finish(part->txn);
}

static void let_all_go(Txn *txn) {
    txn->pending = txn->part_count;
    for (size_t i = 0; i < txn->part_count; i++) {
        txn->parts[i]->back = on_ended;
        txn_part_let_go(txn->parts[i]);
    }
}

/* --- the entry --- */

static void note_outcomes(const Txn *txn, uint64_t index) {
    for (size_t i = 0; i < txn->part_count; i++) {
        const TxnPart *part = txn->parts[i];
        const Record batch = {.payload = buf_slice(&part->members)};
        const EntryOutcome outcome = {.index = index,
                                      .base = part->last_seq,
                                      .sequences = batch_count_members(&batch),
                                      .group = part->group,
                                      .kind = OUTCOME_TRANSACTION,
                                      .verdict = VERDICT_ACCEPTED};
        if (outcome.sequences && !part->is_memory)
            journal_note_outcome(txn->js->journal, &outcome);
    }
}

static void append_entry(Txn *txn) {
    JetStream *js = txn->js;
    const uint64_t index = catalog_group(js->catalog)->index_last + 1;
    Buf payload = {0};
    bool is_delete = true;
    for (size_t i = 0; i < txn->part_count; i++) {
        TxnPart *part = txn->parts[i];
        PartHead head = {.group = part->group, .len = part->members.len};
        if (!head.len)
            continue;
        is_delete &= part->is_delete;
        buf_append_bytes(&payload, &head, sizeof head);
        part->members_at = payload.len;
        buf_append(&payload, buf_slice(&part->members));
    }
    Record draft = {
        .type = RECORD_TRANSACTION, .time_ns = clock_wall_ns(), .payload = buf_slice(&payload)};
    ProposalContext context = {.pointer = txn};
    journal_append_past_pause(js->journal, catalog_group(js->catalog), &draft, &context, is_delete);
    if (catalog_group(js->catalog)->index_last == index) /* else it was refused */
        note_outcomes(txn, index);
    buf_done(&payload);
}

static bool writes(const Txn *txn) {
    for (size_t i = 0; i < txn->part_count; i++)
        if (txn->parts[i]->members.len)
            return true;
    return false;
}

/* Each part fits by itself; whether all of them do is known only here. */
static void check_sum(Txn *txn) {
    uint64_t bytes[2] = {0};
    for (size_t i = 0; i < txn->part_count; i++)
        bytes[txn->parts[i]->is_memory] += txn->parts[i]->bytes;
    for (size_t i = 0; i < txn->part_count; i++) {
        TxnPart *part = txn->parts[i];
        ApiError error = API_OK;
        if (part->bytes)
            error = usage_check_bytes(txn->js, account_index(txn->call->account), part->is_memory,
                                      bytes[part->is_memory]);
        if (!api_failed(error))
            continue;
        part->error_code = error.code;
        part->error_http = error.http;
        buf_append(&part->error_text, error.text);
        part->failed_number = part->ops[0].number;
        return;
    }
}

static void on_agreed(TxnPart *part) {
    Txn *txn = part->txn;
    if (--txn->pending)
        return;
    if (!failed_part(txn))
        check_sum(txn);
    if (failed_part(txn)) {
        let_all_go(txn);
    } else if (!writes(txn)) {
        txn->is_storing = true;
        let_all_go(txn);
    } else {
        append_entry(txn);
    }
}

void txn_refused(Txn *txn, Status why) {
    if (why == ERR_CLOSED)
        return; /* the server stops; freed with the catalog */
    txn->refused = why;
    let_all_go(txn);
}

void txn_apply(JetStream *js, const Record *record, LogPosition place, Shared *owner,
               const ProposalContext *context) {
    if (!context) {
        txn_replay(js, record, place, owner);
        return;
    }
    Txn *txn = context->pointer;
    txn->is_storing = true;
    txn->pending = txn->part_count + 1;
    size_t count = txn->part_count;
    for (size_t i = 0; i < count; i++) {
        TxnPart *part = txn->parts[i];
        part->back = on_ended;
        part->index = record->index;
        part->place = place;
        part->owner = shared_ref(owner);
        part->stored = part->members.len
                           ? slice_from(record->payload.ptr + part->members_at, part->members.len)
                           : (Slice){0};
        txn_part_store(part);
    }
    if (--txn->pending == 0)
        finish(txn);
}

typedef void EachPart(Stream *stream, uint64_t index, Slice members, LogPosition place,
                      Shared *owner);

static void each_part(JetStream *js, const Record *record, LogPosition place, Shared *owner,
                      EachPart *each) {
    Slice rest = record->payload;
    PartHead head;
    while (rest.len >= sizeof head) {
        memcpy(&head, rest.ptr, sizeof head);
        rest = slice_from_at(rest, sizeof head);
        if (head.len > rest.len)
            return;
        size_t at = record->payload.len - rest.len;
        JetStream *home = jetstream_home_of(js->home, head.group)->jetstream;
        Stream *stream = map64_get(&home->streams, head.group);
        if (stream) /* else it was deleted later */
            each(stream, record->index, slice_first(rest, head.len), place + at, owner);
        rest = slice_from_at(rest, head.len);
    }
}

void txn_replay(JetStream *js, const Record *record, LogPosition place, Shared *owner) {
    each_part(js, record, place, owner, stream_txn_replay);
}

void txn_lost(JetStream *js, const Record *record, LogPosition place) {
    each_part(js, record, place, NULL, stream_txn_lost);
}

/* --- start --- */

static TxnPart *part_of(Txn *txn, uint32_t group, Slice name) {
    for (size_t i = 0; i < txn->part_count; i++)
        if (txn->parts[i]->group == group)
            return txn->parts[i];
    TxnPart *part = mem_zalloc(sizeof *part);
    *part = (TxnPart){.txn = txn,
                      .from = txn->js->home,
                      .author = txn->call->author,
                      .stream = name,
                      .group = group,
                      .home = jetstream_home_of(txn->js->home, group),
                      .ops = arena_alloc(txn->arena, txn->request.count * sizeof(TxnOp))};
    txn->parts[txn->part_count++] = part;
    return part;
}

/* The streams as the catalog knows them now. False: one is unknown; *out_number. */
static bool make_parts(Txn *txn, size_t *out_number) {
    Slice account = account_name(txn->call->account);
    txn->parts = arena_alloc(txn->arena, txn->request.count * sizeof(TxnPart *));
    for (size_t i = 0; i < txn->request.count; i++) {
        Slice name = txn->request.streams[i];
        const uint32_t group = catalog_group_of(txn->js->catalog, account, name);
        *out_number = i;
        if (!group)
            return false;
        TxnPart *part = part_of(txn, group, name);
        part->ops[part->op_count++] = txn->request.ops[i];
    }
    return true;
}

/* No change of the catalog is in flight, and none comes. */
static void on_catalog_held(JournalGroup *group, void *cookie) {
    Txn *txn = cookie;
    size_t number = 0;
    (void)group;
    if (!make_parts(txn, &number)) {
        ApiCall *call = txn->call;
        JetStream *js = txn->js;
        catalog_txns(js->catalog)->running = NULL;
        journal_resume(js->journal, catalog_group(js->catalog));
        txn_refuse(call, number, api_error(JSStreamNotFoundErr), NULL);
        txn_free(txn);
        start_next(js);
        return;
    }
    txn->pending = txn->part_count;
    for (size_t i = 0; i < txn->part_count; i++) {
        txn->parts[i]->back = on_agreed;
        txn_part_hold(txn->parts[i]);
    }
}

static void start_next(JetStream *js) {
    Txns *txns = catalog_txns(js->catalog);
    if (txns->running || list_is_empty(&txns->waiting) || txns_wait_for_room(txns))
        return;
    if (journal_delays_messages(js->journal, catalog_group(js->catalog), 0)) {
        timer_set(js->home, &txns->timer, js->home->now_ns + (uint64_t)SPACE_POLL_MS * NS_PER_MS);
        return;
    }
    Link *link = list_pop_front(&txns->waiting);
    txns->waiting_count--;
    txns->running = CONTAINER_OF(link, Txn, link);
    journal_pause(js->journal, catalog_group(js->catalog), on_catalog_held, txns->running);
}

bool txns_wait_for_room(const Txns *txns) {
    return timer_is_set(&txns->timer);
}

static void on_timer(Timer *timer) {
    start_next(CONTAINER_OF(timer, Txns, timer)->js);
}

Txns *txns_new(JetStream *js) {
    Txns *txns = mem_zalloc(sizeof *txns);
    txns->js = js;
    list_init(&txns->waiting);
    timer_init(&txns->timer, on_timer);
    return txns;
}

static void run_on_single_server(ApiCall *call) {
    JetStream *js = call->js;
    Txns *txns = catalog_txns(js->catalog);
    if (txns->waiting_count >= TXN_WAITING_MAX) {
        api_reply_error(call, api_error(JSStreamTooManyRequests));
        return;
    }
    Txn *txn = mem_zalloc(sizeof *txn);
    txn->arena = arena_new();
    txn->js = js;
    txn->call = call;
    link_init(&txn->link);
    if (!txn_request_read(call, txn->arena, &txn->request)) {
        txn_free(txn);
        return;
    }
    list_push_back(&txns->waiting, &txn->link);
    txns->waiting_count++;
    start_next(js);
}

static void on_catalog(ApiCall *call);
static const ApiEndpoint at_catalog = {
    .scope = API_CATALOG, .type = LIT("hw_transaction_response"), .run = on_catalog};

static void run_at_catalog(ApiCall *call) {
    call->endpoint = &at_catalog;
    if (call->js->catalog)
        api_run(call);
    else
        api_move(call, call->home->all[0]);
}

/* Only the meta leader knows that a stream does not exist. A call that names the stream goes there,
 * and comes back here once a quorum has confirmed its absence. */
static void run_in_cluster(ApiCall *call) {
    TxnRequest request;
    size_t unknown;
    if (!txn_request_read(call, api_arena(call), &request) ||
        txn_cluster_begin(call, &request, &unknown))
        return;
    const Slice name = request.streams[unknown];
    if (slice_equal(name, call->stream)) {
        txn_refuse(call, unknown, api_error(JSStreamNotFoundErr), NULL);
        return;
    }
    ApiCall *named = api_call_make(call->js->api, call->account, &at_catalog, call->subject, name,
                                   call->reply, call->body);
    named->hops = call->hops;
    named->author = call->author;
    if (restriction_is_confined(call->headers))
        named->headers = RESTRICT_TO_HERE_ALONE;
    api_drop(call);
    run_at_catalog(named);
}

static void on_catalog(ApiCall *call) {
    (catalog_has_members(call->js->catalog) ? run_in_cluster : run_on_single_server)(call);
}

void txn_on_request(ApiCall *call) {
    (jetstream_is_clustered(call->js) ? run_in_cluster : run_at_catalog)(call);
}

void txns_free(Txns *txns) {
    timer_cancel(txns->js->home, &txns->timer);
    if (txns->running) {
        api_drop(txns->running->call);
        txn_free(txns->running);
    }
    for (Link *link; (link = list_pop_front(&txns->waiting));) {
        Txn *txn = CONTAINER_OF(link, Txn, link);
        api_drop(txn->call);
        txn_free(txn);
    }
    mem_free(txns);
}
