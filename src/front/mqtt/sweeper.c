#include "front/mqtt/sweeper.h"

#include "auth/callout.h"
#include "base/mem.h"
#include "front/client/client_private.h"
#include "front/mqtt/retained.h"
#include "front/mqtt/scan.h"
#include "front/mqtt/session.h"

struct Sweeper {
    Broker *broker;
    Job job;
    Scan scan;
    bool are_sessions_due, are_rights_due;
};

/* To the broker of the same account on another worker. id and seq: of an abandoned session. */
typedef struct SweepMail {
    Mail mail; /* first */
    Brokers *all;
    size_t account;
    uint64_t seq;
    size_t id_len;
    char id[];
} SweepMail;

static void post(const Broker *from, Worker *to, void (*arrive)(Worker *, Mail *), Slice id,
                 uint64_t seq) {
    SweepMail *sweep = mem_alloc(sizeof *sweep + id.len);
    *sweep = (SweepMail){.mail.arrive = arrive,
                         .all = from->brokers->all,
                         .account = account_index(from->requests.account),
                         .seq = seq,
                         .id_len = id.len};
    memcpy(sweep->id, id.ptr, id.len);
    worker_post(from->brokers->home, to, &sweep->mail);
}

static Broker *addressee(Worker *here, const SweepMail *sweep) {
    return broker_of(&sweep->all[here->index], bus_account(here->bus, sweep->account));
}

static bool has_failed(const Sweeper *sweeper, const Answer *answer) {
    if (answer->error.len)
        LOG_WARNING("MQTT could not sweep", "%s of account \"%.*s\": %.*s", sweeper->scan.stream,
                    SLICE_ARG(account_name(sweeper->broker->requests.account)),
                    SLICE_ARG(answer->error));
    return answer->error.len > 0;
}

static void abandoned_arrives(Worker *here, Mail *mail) {
    SweepMail *sweep = CONTAINER_OF(mail, SweepMail, mail);
    session_end_abandoned(addressee(here, sweep), slice_from(sweep->id, sweep->id_len), sweep->seq);
    mem_free(sweep);
}

static void on_session(void *cookie, const Answer *answer) {
    const Broker *broker = ((Sweeper *)cookie)->broker;
    Worker *home = broker->brokers->home;
    const bool is_alone = broker->brokers->facts->is_alone; /* then it may have no lasting name */
    SessionRecord record = {0};
    Slice id, origin;

    if (!has_failed(cookie, answer) && answer->time_ns < broker->brokers->start_ns &&
        session_record_parse(&record, answer->payload, home->turn, &id, &origin) == OK &&
        record.is_clean && id.len > 0 && (is_alone || slice_equal(origin, broker_origin(broker))))
        post(broker, session_home(home, id), abandoned_arrives, id, answer->seq);
    session_record_done(&record);
}

static const Credentials *credentials_of(const Sweeper *sweeper) {
    return job_home(&sweeper->job)->clients->credentials;
}

static void on_retained(void *cookie, const Answer *answer) {
    Sweeper *sweeper = cookie;
    RetainedMessage retained;

    if (has_failed(sweeper, answer) || !retained_read(&sweeper->job, answer, &retained) ||
        retained.source.len == 0 || !slice_equal(retained.origin, broker_origin(sweeper->broker)))
        return;
    const AuthUser *user = auth_find(credentials_of(sweeper), retained.source);
    if (user &&
        (!user->permissions || permissions_may_publish(user->permissions, retained.subject)))
        return;
    LOG_INFO("Deleting retained MQTT message", "\"%.*s\": user \"%.*s\" may not publish it",
             SLICE_ARG(retained.subject), SLICE_ARG(retained.source));
    job_delete(&sweeper->job, NULL, NULL, RETAINED_STREAM, answer->seq);
}

static void sweep(Task *task) {
    Sweeper *sweeper = CONTAINER_OF(task, Sweeper, job.task);
    while (sweeper->job.pending == 0 && !scan_next(&sweeper->scan)) {
        if (sweeper->are_sessions_due) {
            sweeper->are_sessions_due = false;
            scan_begin(&sweeper->scan, &sweeper->job, SESSIONS_STREAM,
                       broker_session_subject(sweeper->broker, LIT("*")), on_session, sweeper);
        } else if (sweeper->are_rights_due) {
            sweeper->are_rights_due = false;
            scan_begin(&sweeper->scan, &sweeper->job, RETAINED_STREAM, LIT(RETAINED_PREFIX ">"),
                       on_retained, sweeper);
        } else {
            scan_done(&sweeper->scan);
            return;
        }
    }
}

static void start_arrives(Worker *here, Mail *mail) {
    Broker *broker = addressee(here, CONTAINER_OF(mail, SweepMail, mail));
    mem_free(mail);
    if (broker->sweeper)
        return;
    Sweeper *sweeper = broker->sweeper = mem_alloc(sizeof *sweeper);
    *sweeper = (Sweeper){.broker = broker, .are_sessions_due = true};
    job_init(&sweeper->job, &broker->requests, sweep);
    job_wake(&sweeper->job);
}

void sweeper_start(const Broker *broker) {
    post(broker, account_home(broker->requests.account), start_arrives, LIT(""), 0);
}

/* Only a table of users can tell that a user has gone. */
void sweeper_check_rights(Sweeper *sweeper) {
    const AuthClaim anybody = {.way = AUTH_MQTT};
    CalloutOptions callout;
    if (!sweeper || sweeper->broker->brokers->settings.has_own_login ||
        !auth_goes_by_name(credentials_of(sweeper), &anybody) ||
        auth_callout(credentials_of(sweeper), (Slice){0}, &callout))
        return;
    sweeper->are_rights_due = true;
    job_wake(&sweeper->job);
}

void sweeper_free(Sweeper *sweeper) {
    if (!sweeper)
        return;
    task_cancel(&sweeper->job.task);
    scan_done(&sweeper->scan);
    mem_free(sweeper);
}
