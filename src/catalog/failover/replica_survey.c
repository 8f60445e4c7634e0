/* question  u64 number | GroupRange
 * answer    u64 number | u32 count | count x SurveyedReplica | SharedCommit up to the end */
#include "catalog/failover/replica_survey.h"

#include "base/bytes.h"
#include "io/round.h"
#include "journal/raft/replica_renew.h"
#include "journal/raft/replica_status.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/batch/txn_state.h"

typedef struct __attribute__((packed)) Question {
    uint64_t number;
    GroupRange range;
} Question;

static void findings_done(SurveyFindings *found) {
    vec_done(&found->replicas);
    vec_done(&found->commits);
}

/* ---- the server that is asked ---- */

typedef struct Visit {
    Round round;
    Question question;
    Buf asker;              /* empty: this server */
    uint32_t server, group; /* this one; the one that is being described */
    SurveyFindings found;
} Visit;

static void add_commit(void *cookie, uint32_t partner, Fence commit) {
    Visit *visit = cookie;
    const GroupRange range = visit->question.range;

    if (group_range_has(range, visit->group) || group_range_has(range, partner))
        vec_push(&visit->found.commits, ((SharedCommit){visit->group, partner, commit.committed_id,
                                                        (int64_t)commit.serial}));
}

static void describe(Visit *visit, const Stream *stream) {
    const JournalGroup *group = &stream->group;
    const size_t commits = visit->found.commits.len;
    ReplicaStatus status;
    TxnChain chain;

    visit->group = group->id;
    if (stream->is_started)
        txn_state_each_shared(stream, add_commit, visit);
    if (!group_range_has(visit->question.range, group->id) && commits == visit->found.commits.len)
        return;
    const LastEntry last = journal_last_entry(group);
    const uint64_t commit =
        journal_replica_status(group, &status) ? status.applied + status.lag : 0;
    const SurveyedReplica replica = {
        .group = group->id,
        .server = visit->server,
        .last_term = last.term,
        .last_index = last.index,
        .last_seq = stream->state.last_seq,
        .last_time_ns = stream->state.last_time_ns,
        .lag = commit > last.index ? commit - last.index : 0,
        .held_by = txn_state_held_chain(stream, &chain) ? chain.id : 0,
        .is_overdue = stream->hold == HOLD_OVERDUE,
        .leads = stream->is_started,
        .is_damaged = journal_damage(group) != REPLICA_WHOLE,
    };
    vec_push(&visit->found.replicas, replica);
}

static void answer(Catalog *catalog, const Visit *visit) {
    const RemoteOps *remote = catalog->js->remote_ops;
    const SurveyFindings *found = &visit->found;
    Buf body = {0};

    if (visit->asker.len)
        bytes_append_u64(&body, visit->question.number);
    bytes_append_u32(&body, (uint32_t)found->replicas.len);
    for (size_t i = 0; i < found->replicas.len; i++)
        buf_append_bytes(&body, &found->replicas.at[i], sizeof(SurveyedReplica));
    for (size_t i = 0; i < found->commits.len; i++)
        buf_append_bytes(&body, &found->commits.at[i], sizeof(SharedCommit));
    if (visit->asker.len)
        remote->tell(remote->cookie, buf_slice(&visit->asker), CATALOG_ANSWER, buf_slice(&body));
    else
        remote_ask_on_answer(catalog, LIT(""), visit->question.number, buf_slice(&body));
    buf_done(&body);
}

static void visit_worker(Round *round, Worker *here) {
    const JetStream *js = here->jetstream;
    uint64_t group;
    void *stream;

    for (size_t at = 0; js && map64_next(&js->streams, &at, &group, &stream);)
        if (js->membership != MEMBERSHIP_REJOINING || /* else a voter may be outdated */
            stream_is_read_replica(stream))
            describe(CONTAINER_OF(round, Visit, round), stream);
}

static void on_visited(Round *round) {
    Visit *visit = CONTAINER_OF(round, Visit, round);
    const JetStream *js = round->home->jetstream;

    if (js && js->catalog)
        answer(js->catalog, visit);
    findings_done(&visit->found);
    buf_done(&visit->asker);
    mem_free(visit);
}

void replica_survey_on_question(Catalog *catalog, Slice server, Slice body) {
    if (body.len < sizeof(Question))
        return;
    Visit *visit = mem_alloc(sizeof *visit);
    *visit = (Visit){.server = members_own_number(catalog->members)};
    memcpy(&visit->question, body.ptr, sizeof visit->question);
    buf_append(&visit->asker, server);
    round_begin_visits(&visit->round, catalog->js->home, visit_worker, on_visited);
}

/* ---- the server that asks ---- */

static bool on_answer(RemoteAsk *ask, const RemoteServer *from, Slice body) {
    SurveyFindings *found = &CONTAINER_OF(ask, ReplicaSurvey, ask)->found;
    SurveyedReplica replica;
    SharedCommit commit;
    uint32_t count;

    if (!bytes_cut_u32(&body, &count) || count > body.len / sizeof replica ||
        (body.len - count * sizeof replica) % sizeof commit != 0)
        return false;
    for (; count > 0; count--, body = slice_from_at(body, sizeof replica)) {
        memcpy(&replica, body.ptr, sizeof replica);
        vec_push(&found->replicas, replica);
    }
    for (; body.len >= sizeof commit; body = slice_from_at(body, sizeof commit)) {
        memcpy(&commit, body.ptr, sizeof commit);
        vec_push(&found->commits, commit);
    }
    return true;
}

static bool is_asked(const Catalog *catalog, const Member *member) {
    const uint32_t server = member->server->number;
    return server != members_own_number(catalog->members) && !member_is_gone(member) &&
           catalog_is_online(catalog, server);
}

/* Servers may have come or gone since the question. */
static bool is_complete(const RemoteAsk *ask) {
    const Member *member;

    for (size_t i = 0; (member = members_at(ask->catalog->members, i)) != NULL; i++)
        if (is_asked(ask->catalog, member) != remote_ask_has_answered(ask, member->server))
            return false;
    return ask->waiting == 0;
}

static void on_end(RemoteAsk *ask) {
    ReplicaSurvey *survey = CONTAINER_OF(ask, ReplicaSurvey, ask);
    SurveyFindings found = survey->found; /* end may free the survey */

    survey->end(survey, is_complete(ask));
    findings_done(&found);
}

void replica_survey_start(ReplicaSurvey *survey, Catalog *catalog) {
    const RemoteOps *remote = catalog->js->remote_ops;
    const Member *member;

    survey->ask = (RemoteAsk){.answer = on_answer, .end = on_end};
    remote_ask_add(&survey->ask, NULL);
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (is_asked(catalog, member))
            remote_ask_add(&survey->ask, member->server);
    const Question question = {remote_ask_await(&survey->ask, catalog, REMOTE_ASK_WAIT_NS),
                               survey->range};
    const Slice body = slice_from(&question, sizeof question);
    for (size_t i = 1; i < survey->ask.servers.len; i++)
        remote->tell(remote->cookie, remote_server_name(survey->ask.servers.at[i]),
                     CATALOG_ASK_REPLICAS, body);
    replica_survey_on_question(catalog, LIT(""), body);
}

const SurveyedReplica *replica_survey_leader(const ReplicaSurvey *survey, uint32_t group) {
    for (size_t i = 0; i < survey->found.replicas.len; i++)
        if (survey->found.replicas.at[i].group == group && survey->found.replicas.at[i].leads)
            return &survey->found.replicas.at[i];
    return NULL;
}
