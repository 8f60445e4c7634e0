#include "front/mqtt/sweeper.h"

#include "auth/callout.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/nuid.h"
#include "base/vec.h"
#include "front/client/clients.h"
#include "front/mqtt/retained.h"
#include "front/mqtt/scan.h"
#include "front/mqtt/session.h"
#include "io/clock.h"
#include "proto/headers.h"
#include "proto/sparkplug.h"

enum {
    /* That wait to be deleted. Others go when a subscriber meets them. */
    TOMBSTONES_MAX = 1024,
    /* The consumer that reports them outlives this server by so long. */
    WATCH_LINGER_S = 300,
    /* A scan that failed is repeated after 1 s, then after twice as long each time, up to this. */
    RETRY_S_MAX = 512,
};

struct Sweeper {
    Broker *broker;
    Job job;
    Scan scan;
    Port watch; /* gets the headers of new retained messages */
    VEC(uint64_t) tombstones;
    bool are_sessions_due, are_rights_due;
    bool have_sessions_failed, have_rights_failed;
    Timer retry;
    unsigned retry_s; /* the last wait; 0: the last scans have worked */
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
                         .account = account_index(from->requests.inbox.account),
                         .seq = seq,
                         .id_len = id.len};
    memcpy(sweep->id, id.ptr, id.len);
    worker_post(from->brokers->home, to, &sweep->mail);
}

static Broker *addressee(Worker *here, const SweepMail *sweep) {
    return broker_of(&sweep->all[here->index], bus_account(here->bus, sweep->account));
}

static void on_retry(Timer *timer) {
    Sweeper *sweeper = CONTAINER_OF(timer, Sweeper, retry);
    sweeper->are_sessions_due |= sweeper->have_sessions_failed;
    if (sweeper->have_rights_failed) /* a reload may have changed how users log in */
        sweeper_check_rights(sweeper);
    sweeper->have_sessions_failed = sweeper->have_rights_failed = false;
    job_wake(&sweeper->job);
}

/* An error has ended the scan. */
static void retry_later(Sweeper *sweeper, bool *has_failed, Slice error) {
    Worker *home = job_home(&sweeper->job);
    if (!*has_failed)
        LOG_WARNING("MQTT could not sweep", "%s of account \"%.*s\": %.*s", sweeper->scan.stream,
                    SLICE_ARG(account_name(sweeper->broker->requests.inbox.account)),
                    SLICE_ARG(error));
    *has_failed = true;
    if (timer_is_set(&sweeper->retry))
        return;
    if (sweeper->retry_s < RETRY_S_MAX)
        sweeper->retry_s = sweeper->retry_s ? 2 * sweeper->retry_s : 1;
    timer_set(home, &sweeper->retry, home->now_ns + (uint64_t)sweeper->retry_s * NS_PER_S);
}

static void abandoned_arrives(Worker *here, Mail *mail) {
    SweepMail *sweep = CONTAINER_OF(mail, SweepMail, mail);
    session_end_abandoned(addressee(here, sweep), slice_from(sweep->id, sweep->id_len), sweep->seq);
    mem_free(sweep);
}

static void on_session(void *cookie, const Answer *answer) {
    Sweeper *sweeper = cookie;
    const Broker *broker = sweeper->broker;
    Worker *home = broker->brokers->home;
    const bool is_alone = broker->brokers->facts->is_alone; /* then it may have no lasting name */
    SessionRecord record = {0};
    StoredSession stored;

    if (answer->error.len)
        retry_later(sweeper, &sweeper->have_sessions_failed, answer->error);
    else if (session_record_parse(&record, answer->payload, home->turn, &stored) == OK &&
             record.is_clean && stored.id.len > 0 &&
             (is_alone || slice_equal(stored.origin, broker_origin(broker))))
        post(broker, session_home(home, stored.id), abandoned_arrives, stored.id, answer->seq);
    session_record_done(&record);
}

static const Credentials *credentials_of(const Sweeper *sweeper) {
    return clients_credentials(job_home(&sweeper->job)->clients);
}

/* The server makes the certificate of a Sparkplug birth, so the right to the birth is enough. */
static bool may_retain(Permissions *permissions, Slice subject) {
    return !permissions || permissions_may_publish(permissions, subject) ||
           (sparkplug_kind(subject) == SPARKPLUG_CERTIFICATE &&
            permissions_may_publish(permissions,
                                    slice_from_at(subject, LIT(SPARKPLUG_CERTIFICATES).len)));
}

static void on_retained(void *cookie, const Answer *answer) {
    Sweeper *sweeper = cookie;
    RetainedMessage retained;

    if (answer->error.len)
        retry_later(sweeper, &sweeper->have_rights_failed, answer->error);
    if (answer->error.len || !retained_read(&sweeper->job, answer, &retained) ||
        retained.source.len == 0 || !slice_equal(retained.origin, broker_origin(sweeper->broker)))
        return;
    const AuthUser *user = auth_find(credentials_of(sweeper), retained.source);
    if (user && may_retain(user->permissions, retained.subject))
        return;
    LOG_INFO("Deleting retained MQTT message", "\"%.*s\": user \"%.*s\" may not publish it",
             SLICE_ARG(retained.subject), SLICE_ARG(retained.source));
    job_delete(&sweeper->job, NULL, NULL, RETAINED_STREAM, answer->seq);
}

static void on_watched(Port *port, Sub *sub, const Message *message) {
    Sweeper *sweeper = CONTAINER_OF(port, Sweeper, watch);
    uint64_t count, seq;
    Slice value;

    if (header_get(message->headers, LIT("Nats-Stream-Source"), &value) &&
        header_get(message->headers, LIT(HEADER_FLAGS), &value) && value.ptr[0] == '-' &&
        ack_subject_parse(message->reply, &count, &seq) &&
        sweeper->tombstones.len < TOMBSTONES_MAX) {
        vec_push(&sweeper->tombstones, seq);
        job_wake(&sweeper->job);
    }
}

static void watch_retained(Sweeper *sweeper) {
    static const PortOps ops = {.kind = PORT_SYSTEM, .deliver = on_watched};
    Worker *home = job_home(&sweeper->job);
    char unique[NUID_LEN];

    nuid_write(&home->rand, unique, sizeof unique);
    const Slice inbox = turn_printf(home, MESSAGES_INBOX "%.*s", NUID_LEN, unique);
    const Slice body = turn_printf(
        home,
        "{\"stream_name\":\"" RETAINED_STREAM "\",\"config\":{\"deliver_subject\":\"%.*s\","
        "\"deliver_policy\":\"new\",\"ack_policy\":\"none\",\"headers_only\":true,"
        "\"mem_storage\":true,\"inactive_threshold\":%llu}}",
        SLICE_ARG(inbox), (unsigned long long)WATCH_LINGER_S * NS_PER_S);
    sweeper->watch = (Port){.ops = &ops, .home = home};
    (void)sub_add(sweeper->job.requests->inbox.account, &sweeper->watch, inbox, (Slice){0},
                  (Slice){0}, false);
    job_call(&sweeper->job, NULL, NULL, body, "CONSUMER.CREATE." RETAINED_STREAM);
}

static void sweep(Task *task) {
    Sweeper *sweeper = CONTAINER_OF(task, Sweeper, job.task);
    while (sweeper->job.pending == 0 && !scan_next(&sweeper->scan)) {
        if (sweeper->tombstones.len > 0) {
            while (sweeper->tombstones.len > 0)
                job_delete(&sweeper->job, NULL, NULL, RETAINED_STREAM,
                           vec_pop(&sweeper->tombstones));
        } else if (sweeper->are_sessions_due) {
            sweeper->are_sessions_due = false;
            scan_begin(&sweeper->scan, &sweeper->job, SESSIONS_STREAM,
                       broker_session_subject(sweeper->broker, LIT("*")), on_session, sweeper);
        } else if (sweeper->are_rights_due) {
            sweeper->are_rights_due = false;
            scan_begin(&sweeper->scan, &sweeper->job, RETAINED_STREAM, LIT(RETAINED_PREFIX ">"),
                       on_retained, sweeper);
        } else {
            scan_done(&sweeper->scan);
            if (!timer_is_set(&sweeper->retry))
                sweeper->retry_s = 0;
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
    timer_init(&sweeper->retry, on_retry);
    watch_retained(sweeper);
}

static void leftovers_arrive(Worker *here, Mail *mail) {
    Sweeper *sweeper = addressee(here, CONTAINER_OF(mail, SweepMail, mail))->sweeper;
    mem_free(mail);
    sweeper->are_sessions_due = true;
    job_wake(&sweeper->job);
}

void sweeper_start(Broker *broker) {
    Worker *home = account_home(broker->requests.inbox.account);
    post(broker, home, start_arrives, LIT(""), 0);
    if (broker->has_leftovers)
        post(broker, home, leftovers_arrive, LIT(""), 0);
    broker->has_leftovers = false;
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
    timer_cancel(job_home(&sweeper->job), &sweeper->retry);
    task_cancel(&sweeper->job.task);
    scan_done(&sweeper->scan);
    vec_done(&sweeper->tombstones);
    mem_free(sweeper);
}
