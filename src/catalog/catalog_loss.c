#include "catalog/catalog_loss.h"

#include "base/log.h"
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "io/clock.h"
#include "journal/offline.h"
#include "stream/lifecycle/stream_offline.h"

#define MEMBER_POLL_NS ((uint64_t)5 * NS_PER_S)

typedef struct LossState {
    JetStream *js;
    /* Recovery. */
    uint32_t saved_last; /* the checkpoint knows what became of the groups up to this one */
    Map64 replayed;      /* groups whose creation or deletion was replayed */
    uint64_t awaited;    /* a member: the highest group whose creation it lacks */
    Timer timer;         /* waits for that, or for the checkpoint */
    /* Acceptance. */
    uint64_t checkpoint, polls;
    List calls;
} LossState;

static void on_timer(Timer *timer);

static LossState *state_of(Catalog *catalog) {
    if (!catalog->loss) {
        catalog->loss = mem_alloc(sizeof *catalog->loss);
        *catalog->loss = (LossState){.js = catalog->js, .saved_last = catalog->group_last};
        timer_init(&catalog->loss->timer, on_timer);
        list_init(&catalog->loss->calls);
    }
    return catalog->loss;
}

void catalog_loss_free(Catalog *catalog) {
    LossState *state = catalog->loss;

    if (!state)
        return;
    timer_cancel(catalog->js->home, &state->timer);
    waits_end(&state->calls, WAIT_ABANDONED);
    map64_done(&state->replayed);
    mem_free(state);
    catalog->loss = NULL;
}

/* ---- finding it ---- */

void catalog_loss_note_group(Catalog *catalog, uint32_t group) {
    if (catalog->is_started)
        return;
    LossState *state = state_of(catalog);
    if (group)
        map64_put(&state->replayed, group, catalog);
}

static void report_lost_creation(Catalog *catalog, uint32_t group, const char *next) {
    LOG_ERR("a stream's creation is lost", "group=%u next=\"%s\"", group, next);
    catalog->js->losses++;
}

/* No new stream may inherit an id, and with it what the log says about the lost one. */
static void find_lost_creations(Catalog *catalog, uint32_t noted_max) {
    const LossState *state = state_of(catalog);
    Journal *journal = catalog->js->journal;
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(journal_unknown_groups(journal), &at, &group, &value);) {
        if (group > catalog->group_last)
            catalog->group_last = (uint32_t)group;
        if (group <= state->saved_last || map64_get(&state->replayed, group))
            continue;
        journal_note_catalog_loss(journal, CATALOG_LACKS_CREATION);
        report_lost_creation(catalog, (uint32_t)group,
                             "its messages stay in the log until the loss is accepted");
    }
    if (noted_max <= catalog->group_last)
        return;
    catalog->group_last = noted_max;
    report_lost_creation(catalog, noted_max,
                         "so are its messages; restore a backup, or create the stream again");
}

/* The floor stays for one more round, in which the last stream reaches its home. */
static void on_member_timer(Timer *timer) {
    LossState *state = CONTAINER_OF(timer, LossState, timer);
    JetStream *js = state->js;

    journal_keep_floor(js->journal, state->awaited != 0);
    if (state->awaited)
        timer_set(js->home, timer, clock_mono_ns() + MEMBER_POLL_NS);
    if (state->awaited <= js->catalog->group_last)
        state->awaited = 0;
}

static void await_lost_creations(Catalog *catalog) {
    LossState *state = state_of(catalog);
    const Journal *journal = catalog->js->journal;
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(journal_unknown_groups(journal), &at, &group, &value);)
        if (group > catalog->group_last && group > state->awaited &&
            journal_has_skipped(journal, group))
            state->awaited = group;
    timer_init(&state->timer, on_member_timer);
    on_member_timer(&state->timer);
}

void catalog_loss_check(Catalog *catalog, uint32_t noted_max) {
    if (!catalog->members)
        find_lost_creations(catalog, noted_max);
    else if (!journal_catalog_loss(catalog->js->journal))
        await_lost_creations(catalog);
    if (!state_of(catalog)->awaited)
        catalog_loss_free(catalog);
    const char *text = catalog_loss_text(catalog->js);
    if (text)
        LOG_ERR("streams are offline, and none can be created", "next=\"%s\"", text);
}

ApiError catalog_loss_error(const ApiCall *call) {
    const char *text = catalog_loss_text(call->js);
    return text ? api_error_with(call->home->turn, JSStreamOfflineReasonErrF, slice_of_text(text))
                : API_OK;
}

/* ---- accepting it: the call visits all workers before the checkpoint, and again after it ---- */

static void visit_next(ApiCall *call, void (*visit)(ApiCall *call), void (*then)(ApiCall *call)) {
    const unsigned next = (call->home->index + 1) % call->home->count;
    api_continue(call, call->home->all[next], next ? visit : then);
}

static void end_on_worker(ApiCall *call) {
    streams_end_acceptance(call->js);
    visit_next(call, end_on_worker, api_reply_success);
}

static void on_saved(Wait *wait, WaitEnd end) {
    (end == WAIT_READY ? end_on_worker : api_drop)(CONTAINER_OF(wait, ApiCall, wait));
}

static void on_timer(Timer *timer) {
    LossState *state = CONTAINER_OF(timer, LossState, timer);
    JetStream *js = state->js;

    if (!journal_has_checkpoint(js->journal, state->checkpoint)) {
        if (++state->polls % ACCEPTANCE_POLLS_PER_CHECKPOINT == 0)
            (void)journal_want_checkpoint(js->journal);
        timer_set(js->home, timer, js->home->now_ns + ACCEPTANCE_POLL_NS);
        return;
    }
    LOG_WARNING("loss accepted: the server continues with the streams that are left",
                "next=\"create or restore the missing streams\"");
    journal_end_catalog_loss(js->journal);
    waits_end(&state->calls, WAIT_READY);
}

static void await_checkpoint(ApiCall *call) {
    JetStream *js = call->js;
    LossState *state = state_of(js->catalog);

    if (!journal_catalog_loss(js->journal)) { /* another call was faster */
        end_on_worker(call);
        return;
    }
    if (!state->checkpoint) {
        journal_accept_catalog_loss(js->journal);
        state->checkpoint = journal_want_checkpoint(js->journal);
        timer_set(js->home, &state->timer, js->home->now_ns + ACCEPTANCE_POLL_NS);
    }
    call->wait.done = on_saved;
    wait_add(&state->calls, &call->wait);
}

static void begin_on_worker(ApiCall *call) {
    streams_begin_acceptance(call->js);
    visit_next(call, begin_on_worker, await_checkpoint);
}

/* Nobody knows whose streams are lost. So an ordinary account decides only if it is the global one
 * of a server without others. */
static bool may_accept(const ApiCall *call) {
    return account_index(call->account) == JETSTREAM_SYSTEM_ACCOUNT ||
           call->js->account_count <= JETSTREAM_SYSTEM_ACCOUNT + 1;
}

void catalog_on_accept_loss(ApiCall *call) {
    ApiError refusal = api_error(JSBadRequestErr);

    refusal.text = LIT("only the system account may accept the loss for a server with accounts");
    if (!may_accept(call))
        api_reply_error(call, refusal);
    else if (journal_catalog_loss(call->js->journal))
        api_continue(call, call->home->all[0], begin_on_worker);
    else
        api_reply_success(call);
}
