#include "catalog/health/settled_check.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "catalog/health/diagnosis_text.h"
#include "catalog/health/own_report.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/route/remote_ask.h"
#include "io/round.h"
#include "journal/raft/replica.h"
#include "stream/index/packed.h"

/* question  u64 its number | packed: account (len, bytes) | stream (len, bytes) |
 *           1 if it is for findings; earlier releases neither send nor read that
 * answer    u64 number | the reason as text; nothing: all is settled */

/* ---- a server that is asked ---- */

typedef struct Examination {
    RemoteAsk deadline; /* of read */
    JournalRead read;
    Mail shared; /* this server has sent its summary */
    Round round;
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

void settled_check_write_reason(Buf *out, Slice server, const Health *health, Status journal) {
    const UnhealthyStream *first = &health->streams[0];

    if (health_is_good(health) && journal == OK)
        return;
    buf_printf(out, "%.*s reports: ", SLICE_ARG(server));
    if (health->meta_trouble)
        buf_printf(out, "%s", health->meta_trouble);
    else if (health->stream_count)
        buf_printf(out, "stream '%.*s > %.*s': %s", SLICE_ARG(first->account),
                   SLICE_ARG(first->stream), first->why);
    else
        buf_append_lit(out, "its disk is full or has failed");
}

static void send_answer(Round *round) {
    Examination *exam = CONTAINER_OF(round, Examination, round);
    const JetStream *js = round->home->jetstream;
    Buf answer = {0};

    buf_append_bytes(&answer, &exam->number, sizeof exam->number);
    settled_check_write_reason(&answer, js->options->server_name, &exam->health,
                               journal_health(js->journal));
    if (exam->asker.len)
        js->remote_ops->tell(js->remote_ops->cookie, buf_slice(&exam->asker), CATALOG_ANSWER,
                             buf_slice(&answer));
    else
        remote_ask_on_answer(js->catalog, LIT(""), exam->number,
                             slice_from_at(buf_slice(&answer), sizeof exam->number));
    buf_done(&answer);
    examination_free(exam);
}

static void visit(Round *round, Worker *here) {
    health_visit(&CONTAINER_OF(round, Examination, round)->health, here->jetstream);
}

static void on_confirmed(JournalRead *read) {
    const RemoteAsk *deadline = &CONTAINER_OF(read, Examination, read)->deadline;
    remote_ask_on_answer(deadline->catalog, LIT(""), deadline->id, (Slice){0});
}

static void on_shared(Worker *here, Mail *mail) {
    round_begin_visits(&CONTAINER_OF(mail, Examination, shared)->round, here, visit, send_answer);
}

static void on_wait_ended(RemoteAsk *deadline) {
    Examination *exam = CONTAINER_OF(deadline, Examination, deadline);
    const Catalog *catalog = deadline->catalog;
    OwnReport *report = catalog->cluster ? catalog->cluster->own_report : NULL;

    list_remove(&exam->read.link);
    if (deadline->waiting) /* the asker has given up too */
        examination_free(exam);
    else if (exam->health.scope == HEALTH_BUSY && report)
        own_report_share(report, &exam->shared);
    else
        on_shared(catalog->js->home, &exam->shared);
}

void settled_check_on_question(Catalog *catalog, Slice server, Slice question) {
    if (question.len < sizeof(uint64_t) || !catalog->members)
        return;
    Examination *exam = mem_alloc(sizeof *exam);
    *exam = (Examination){.deadline.end = on_wait_ended,
                          .read.ready = on_confirmed,
                          .shared.arrive = on_shared,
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
    uint64_t is_for_findings;
    if (packed_read_u64(&filter, &is_for_findings) && is_for_findings)
        exam->health.scope = HEALTH_BUSY;
    link_init(&exam->read.link);
    remote_ask_add(&exam->deadline, NULL);
    (void)remote_ask_await(&exam->deadline, catalog, REMOTE_ASK_WAIT_NS);
    journal_confirm(catalog->js->journal, &catalog->group, &exam->read);
}

/* ---- the server that asks ---- */

typedef struct Poll {
    RemoteAsk ask;
    SettledCheck *check;
} Poll;

static void on_result(Worker *here, Mail *mail) {
    SettledCheck *check = CONTAINER_OF(mail, SettledCheck, mail);
    check->done(check);
}

static void post_result(Worker *here, SettledCheck *check) {
    check->mail.arrive = on_result;
    worker_post(here, check->home, &check->mail);
}

static void note_reason(RemoteAsk *ask, Slice text) {
    Buf *reason = &CONTAINER_OF(ask, Poll, ask)->check->reason;

    if (reason->len == 0)
        buf_append(reason, text);
}

static bool on_answer(RemoteAsk *ask, const RemoteServer *from, Slice answer) {
    note_reason(ask, answer);
    return true;
}

static void on_poll_ended(RemoteAsk *ask) {
    Poll *poll = CONTAINER_OF(ask, Poll, ask);
    const JetStream *js = ask->catalog->js;

    if (ask->waiting && poll->check->reason.len == 0) {
        const RemoteServer *silent = ask->servers.at[0];
        const Slice name = silent ? remote_server_name(silent) : js->options->server_name;
        buf_printf(&poll->check->reason,
                   "%.*s does not answer, or the meta leader does not confirm its catalog",
                   SLICE_ARG(name));
    }
    post_result(js->home, poll->check);
    mem_free(poll);
}

static void ask_members(Catalog *catalog, SettledCheck *check) {
    const RemoteOps *remote = catalog->js->remote_ops;
    const uint32_t own = members_own_number(catalog->members);
    Poll *poll = mem_alloc(sizeof *poll);
    const Member *member;
    Buf body = {0};

    *poll = (Poll){{.answer = on_answer, .end = on_poll_ended}, check};
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (!member_is_gone(member) || member->server->number == own)
            remote_ask_add(&poll->ask, members_remote(catalog->members, member->server->number));
    ASSERT(poll->ask.servers.len > 0);
    const uint64_t number = remote_ask_await(&poll->ask, catalog, REMOTE_ASK_WAIT_NS);
    bytes_append_u64(&body, number);
    packed_write_slice(&body, check->account);
    packed_write_slice(&body, check->stream);
    if (check->is_for_findings)
        packed_write_u64(&body, 1);
    for (size_t i = 0; i < poll->ask.servers.len; i++) {
        const RemoteServer *server = poll->ask.servers.at[i];
        if (!server)
            settled_check_on_question(catalog, (Slice){0}, buf_slice(&body));
        else
            remote->tell(remote->cookie, remote_server_name(server), CATALOG_ASK_SETTLED,
                         buf_slice(&body));
    }
    buf_done(&body);
}

static void write_known_fault(Buf *out, const Catalog *catalog, const Diagnosis *diagnosis) {
    if (diagnosis->meta == META_NOT_JOINED || !members_own_number(catalog->members))
        buf_append_lit(out, "this server is not a member of the cluster");
    else
        diagnosis_write_lines(out, diagnosis);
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
        RemoteAsk *ask = CONTAINER_OF(link, RemoteAsk, link);
        link = link->next;
        if (ask->end == on_poll_ended) {
            note_reason(ask, LIT("this server is shutting down"));
            remote_ask_end(ask);
        }
    }
}
