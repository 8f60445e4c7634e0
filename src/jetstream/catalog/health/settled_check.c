#include "jetstream/catalog/health/settled_check.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "jetstream/catalog/health/diagnosis_text.h"
#include "jetstream/catalog/health/health.h"
#include "jetstream/catalog/route/remote_ask.h"
#include "jetstream/catalog/survey.h"
#include "jetstream/index/packed.h"
#include "journal/raft/replica.h"

/* question  u64 its number | packed: account (len, bytes) | stream (len, bytes)
 * answer    u64 number | the reason as text; nothing: all is settled */

/* ---- a server that is asked ---- */

typedef struct Examination {
    RemoteAsk deadline; /* of read */
    JournalRead read;
    Mail mail; /* round the workers */
    Health health;
    uint64_t number;
    Buf asker, filter; /* without an asker, this server has asked */
} Examination;

static void examination_free(Examination *exam) {
    health_done(&exam->health);
    buf_done(&exam->asker);
    buf_done(&exam->filter);
    mem_free(exam);
}

static void write_reason(Buf *out, const JetStream *js, const Health *health) {
    const UnhealthyStream *first = &health->streams[0];

    if (health_is_good(health) && journal_health(js->journal) == OK)
        return;
    buf_printf(out, "%.*s reports: ", SLICE_ARG(js->options->server_name));
    if (health->meta_trouble)
        buf_printf(out, "%s", health->meta_trouble);
    else if (health->stream_count)
        buf_printf(out, "stream '%.*s > %.*s': %s", SLICE_ARG(first->account),
                   SLICE_ARG(first->stream), first->why);
    else
        buf_append_lit(out, "its disk is full or has failed");
}

static void send_answer(Worker *here, Mail *mail) {
    Examination *exam = CONTAINER_OF(mail, Examination, mail);
    const JetStream *js = here->jetstream;
    Buf answer = {0};

    buf_append_bytes(&answer, &exam->number, sizeof exam->number);
    write_reason(&answer, js, &exam->health);
    if (exam->asker.len)
        js->remote_ops->tell(js->remote_ops->cookie, buf_slice(&exam->asker), CATALOG_ANSWER,
                             buf_slice(&answer));
    else
        remote_ask_on_answer(js->catalog, exam->number,
                             slice_from_at(buf_slice(&answer), sizeof exam->number));
    buf_done(&answer);
    examination_free(exam);
}

static void visit(Worker *here, Mail *mail) {
    const unsigned next = (here->index + 1) % here->count;

    health_visit(&CONTAINER_OF(mail, Examination, mail)->health, here->jetstream);
    mail->arrive = next ? visit : send_answer;
    worker_post(here, here->all[next], mail);
}

static void on_confirmed(JournalRead *read) {
    const RemoteAsk *deadline = &CONTAINER_OF(read, Examination, read)->deadline;
    remote_ask_on_answer(deadline->catalog, deadline->id, (Slice){0});
}

static void on_wait_ended(RemoteAsk *deadline) {
    Examination *exam = CONTAINER_OF(deadline, Examination, deadline);
    Worker *home = deadline->catalog->js->home;

    list_remove(&exam->read.link);
    if (deadline->waiting) /* the asker has given up too */
        examination_free(exam);
    else
        worker_post(home, home, &exam->mail);
}

void settled_check_on_question(Catalog *catalog, Slice server, Slice question) {
    if (question.len < sizeof(uint64_t) || !catalog->members)
        return;
    Examination *exam = mem_alloc(sizeof *exam);
    *exam = (Examination){.deadline.end = on_wait_ended,
                          .read.ready = on_confirmed,
                          .mail.arrive = visit,
                          .health.scope = HEALTH_SETTLED,
                          .number = bytes_get_u64(question.ptr)};
    buf_append(&exam->asker, server);
    buf_append(&exam->filter, slice_from_at(question, sizeof exam->number));
    Slice filter = buf_slice(&exam->filter);
    if (!packed_read_slice(&filter, &exam->health.account) ||
        !packed_read_slice(&filter, &exam->health.stream)) {
        examination_free(exam);
        return;
    }
    link_init(&exam->read.link);
    (void)remote_ask_await(&exam->deadline, catalog, 1, REMOTE_ASK_WAIT_NS);
    journal_confirm(catalog->js->journal, &catalog->group, &exam->read);
}

/* ---- the server that asks ---- */

typedef struct Poll Poll;

typedef struct Question {
    RemoteAsk ask;
    Poll *poll;
    const RemoteServer *server;
} Question;

struct Poll {
    SettledCheck *check;
    size_t open;
    Question questions[];
};

static void on_result(Worker *here, Mail *mail) {
    SettledCheck *check = CONTAINER_OF(mail, SettledCheck, mail);
    check->done(check);
}

static void post_result(Worker *here, SettledCheck *check) {
    check->mail.arrive = on_result;
    worker_post(here, check->home, &check->mail);
}

static void on_answer(RemoteAsk *ask, Slice answer) {
    Buf *reason = &CONTAINER_OF(ask, Question, ask)->poll->check->reason;

    if (reason->len == 0)
        buf_append(reason, answer);
}

static void on_question_ended(RemoteAsk *ask) {
    const Question *question = CONTAINER_OF(ask, Question, ask);
    Poll *poll = question->poll;

    if (ask->waiting && poll->check->reason.len == 0)
        buf_printf(&poll->check->reason,
                   "%.*s does not answer, or the meta leader does not confirm its catalog",
                   SLICE_ARG(remote_server_name(question->server)));
    if (--poll->open > 0)
        return;
    post_result(ask->catalog->js->home, poll->check);
    mem_free(poll);
}

static void ask_member(Catalog *catalog, Poll *poll, const Member *member) {
    const JetStream *js = catalog->js;
    const bool is_self = member->server->number == members_own_number(catalog->members);
    Question *question = &poll->questions[poll->open++];
    Buf body = {0};

    *question = (Question){{.answer = on_answer, .end = on_question_ended}, poll, member->server};
    if (!is_self && !jetstream_has_level(js, RECOVERY_LEVEL)) {
        survey_ping(&question->ask, catalog, member->server);
        return;
    }
    const uint64_t number = remote_ask_await(&question->ask, catalog, 1, REMOTE_ASK_WAIT_NS);
    buf_append_bytes(&body, &number, sizeof number);
    packed_write_slice(&body, poll->check->account);
    packed_write_slice(&body, poll->check->stream);
    if (is_self)
        settled_check_on_question(catalog, (Slice){0}, buf_slice(&body));
    else
        js->remote_ops->tell(js->remote_ops->cookie, member_name(member), CATALOG_ASK_SETTLED,
                             buf_slice(&body));
    buf_done(&body);
}

static void ask_members(Catalog *catalog, SettledCheck *check) {
    const uint32_t own = members_own_number(catalog->members);
    Poll *poll =
        mem_zalloc(sizeof *poll + members_last_number(catalog->members) * sizeof(Question));
    const Member *member;

    poll->check = check;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (!member_is_gone(member) || member->server->number == own)
            ask_member(catalog, poll, member);
    ASSERT(poll->open > 0);
}

static void write_known_fault(Buf *out, const Catalog *catalog, const Diagnosis *diagnosis) {
    if (diagnosis->meta == META_NOT_JOINED || !members_own_number(catalog->members))
        buf_append_lit(out, "this server is not a member of the cluster");
    else
        diagnosis_write_lines(out, diagnosis);
    /* Above these levels each server answers for itself; below them it may send no summary. */
    if (jetstream_has_level(catalog->js, RECOVERY_LEVEL) ||
        !jetstream_has_level(catalog->js, OPERATIONS_LEVEL))
        return;
    for (size_t i = 0; i < diagnosis->server_count && out->len == 0; i++)
        if (!diagnosis->servers[i].has_summary)
            buf_printf(out, "%.*s has not reported its replicas yet",
                       SLICE_ARG(diagnosis->servers[i].name));
}

static void begin(Worker *here, Mail *mail) {
    SettledCheck *check = CONTAINER_OF(mail, SettledCheck, mail);
    Catalog *catalog = here->jetstream ? here->jetstream->catalog : NULL;
    const DiagnosisQuery query = {check->account, check->stream, DIAGNOSIS_NAMED_STREAMS};
    Diagnosis *diagnosis = catalog ? diagnosis_new(catalog, query) : NULL;

    if (diagnosis)
        write_known_fault(&check->reason, catalog, diagnosis);
    if (diagnosis && check->reason.len == 0)
        ask_members(catalog, check);
    else
        post_result(here, check);
    diagnosis_free(diagnosis);
}

void settled_check_start(SettledCheck *check, Worker *home) {
    check->home = home;
    check->mail = (Mail){.arrive = begin};
    worker_post(home, home->all[0], &check->mail);
}

void settled_checks_end(Catalog *catalog) {
    for (Link *link = catalog->asks.next; link != &catalog->asks;) {
        const RemoteAsk *ask = CONTAINER_OF(link, RemoteAsk, link);
        link = link->next;
        if (ask->end == on_question_ended)
            remote_ask_on_answer(catalog, ask->id, LIT("this server is shutting down"));
    }
}
