/* A publish to a stream that is between two leaders would be stored nowhere. So the server keeps
 * it, and publishes it when the next leader has subscribed. The client is not read meanwhile, which
 * keeps its order. Only the catalog knows whether a leader will come, so the server asks there
 * first, unless the prefix filter rules the subject out. The stream may lie in another account,
 * behind a service import.
 *
 * The server sees such a gap before it publishes (bus/stream_interest.h), so the other subscribers
 * get the message once, when the stream does. A request also shows a gap by finding no receiver.
 *
 * A server that has just started knows neither all streams nor all subscribers, so there every
 * request without a receiver waits. */
#include "base/hash.h"
#include "base/mem.h"
#include "bus/import.h"
#include "bus/stream_interest.h"
#include "catalog/catalog.h"
#include "front/client/client_private.h"
#include "journal/raft/replica.h"
#include "proto/subject.h"
#include "stream/index/prefix_filter.h"

#define LEADER_WAIT_NS ((uint64_t)1 * NS_PER_S) /* and ELECTION_ROUND_TRIPS */
#define LOOK_NS        ((uint64_t)2 * NS_PER_MS)
/* After a wait in vain the client gets its refusals at once for so long: the quorum may be lost. */
#define IMPATIENT_NS ((uint64_t)30 * NS_PER_S)
/* So long the catalog is not asked again about the last subject that belongs to no stream. */
#define PLAIN_NS ((uint64_t)1 * NS_PER_S)
/* The catalog is asked so often during a gap: it may learn late that the stream was deleted. */
#define ASK_NS ((uint64_t)20 * NS_PER_MS)

struct LeaderWait {
    Client *client;
    Timer timer;
    Message message; /* in bytes */
    Buf bytes;
    uint64_t until_ns, impatient_until_ns, ask_ns;
    uint64_t plain_hash, plain_until_ns;
    bool awaits_catalog;
    bool is_unpublished; /* other subscribers get it, even if no stream comes */
};

/* To the catalog's worker and back. */
typedef struct Question {
    Mail mail;
    Clients *clients;
    uint64_t cid;
    bool expects_leader;
    size_t account, subject_len;
    char subject[];
} Question;

static uint64_t wait_end_ns(const Worker *home) {
    return home->now_ns + LEADER_WAIT_NS + ELECTION_ROUND_TRIPS * journal_rtt_ns(home->journal);
}

static void refuse(Client *client, const Message *message) {
    if (client->wants_no_responders && message->reply.len)
        client_send_no_responders(client, message->subject, message->reply);
}

static void end(LeaderWait *wait, bool is_taken) {
    if (!is_taken)
        refuse(wait->client, &wait->message);
    buf_done(&wait->bytes);
    if (client_is_open(wait->client))
        conn_resume_reading(&wait->client->conn, PAUSE_LEADER);
}

static void publish(LeaderWait *wait) {
    Client *client = wait->client;
    const Message message = wait->message;
    /* A delivery to the client itself may close it, which frees the wait. */
    Buf bytes = wait->bytes;

    wait->bytes = (Buf){0};
    const bool is_taken =
        bus_publish(client->account, message.subject, &message, &client->port) > 0;
    if (client_is_open(client))
        end(wait, is_taken);
    buf_done(&bytes);
}

static void give_up(LeaderWait *wait) {
    if (wait->is_unpublished)
        publish(wait);
    else
        end(wait, false);
}

static void ask_catalog(Client *client, Destination to);

static bool awaits_catalog(const Worker *home) {
    return home->jetstream && jetstream_awaits_catalog(home->jetstream);
}

/* A leader of an earlier release does not say that its subscriptions are a stream's. */
static bool is_in_gap(const Worker *home, Destination to) {
    return stream_interest_is_missing(to.account, to.subject) && home->jetstream &&
           jetstream_has_level(home->jetstream, CAPACITY_LEVEL);
}

static void look(Timer *timer) {
    LeaderWait *wait = CONTAINER_OF(timer, LeaderWait, timer);
    Client *client = wait->client;
    Worker *home = client->clients->home;
    const Destination to = account_follow_services(client->account, wait->message.subject);

    if (to.subject.len == 0) { /* a reload has changed the imports */
        give_up(wait);
    } else if (!is_in_gap(home, to) && bus_has_interest(to.account, to.subject)) {
        publish(wait);
    } else if (wait->awaits_catalog && !awaits_catalog(home)) {
        wait->awaits_catalog = false;
        ask_catalog(client, to);
    } else if (home->now_ns >= wait->until_ns) {
        wait->impatient_until_ns = home->now_ns + IMPATIENT_NS;
        give_up(wait);
    } else if (wait->is_unpublished && home->now_ns >= wait->ask_ns) {
        ask_catalog(client, to);
    } else {
        timer_set(home, timer, home->now_ns + LOOK_NS);
    }
}

static void on_answer(Worker *here, Mail *mail) {
    Question *question = CONTAINER_OF(mail, Question, mail);
    Client *client = map64_get(&question->clients->by_cid, question->cid);
    LeaderWait *wait = client ? client->leader_wait : NULL;

    if (wait && question->expects_leader) {
        if (!wait->ask_ns)
            wait->until_ns = wait_end_ns(here);
        wait->ask_ns = here->now_ns + ASK_NS;
        look(&wait->timer);
    } else if (wait) {
        stream_interest_end_gaps(bus_account(here->bus, question->account),
                                 slice_from(question->subject, question->subject_len));
        wait->plain_hash = hash_slice(wait->message.subject);
        wait->plain_until_ns = here->now_ns + PLAIN_NS;
        give_up(wait);
    }
    mem_free(question);
}

static void on_question(Worker *here, Mail *mail) {
    Question *question = CONTAINER_OF(mail, Question, mail);
    const Slice account = account_name(bus_account(here->bus, question->account));
    const Slice subject = slice_from(question->subject, question->subject_len);

    question->expects_leader =
        here->jetstream && catalog_expects_leader(here->jetstream->catalog, account, subject);
    mail->arrive = on_answer;
    worker_post(here, question->clients->home, mail);
}

static void ask_catalog(Client *client, Destination to) {
    Worker *home = client->clients->home;
    Question *question = mem_alloc(sizeof *question + to.subject.len);

    *question = (Question){.mail = {.arrive = on_question},
                           .clients = client->clients,
                           .cid = client->cid,
                           .account = account_index(to.account),
                           .subject_len = to.subject.len};
    memcpy(question->subject, to.subject.ptr, to.subject.len);
    worker_post(home, home->all[0], &question->mail);
}

static bool may_wait(const Client *client, const Message *message, Destination to) {
    const Worker *home = client->clients->home;
    const JetStream *js = home->jetstream;
    const LeaderWait *wait = client->leader_wait;
    bool may_have_stream =
        awaits_catalog(home) ||
        (js && jetstream_is_clustered(js) &&
         prefix_filter_may_match(js->subjects, account_name(to.account), to.subject));

    if (!may_have_stream || to.subject.len == 0 || message->trace || !client_is_open(client) ||
        !subject_is_literal(message->subject))
        return false;
    return !wait || (home->now_ns >= wait->impatient_until_ns &&
                     (home->now_ns >= wait->plain_until_ns ||
                      hash_slice(message->subject) != wait->plain_hash));
}

static void keep(LeaderWait *wait, const Message *message) {
    Message *kept = &wait->message;
    const Slice from[] = {message->subject, message->reply, message->headers, message->payload};
    Slice *const to[] = {&kept->subject, &kept->reply, &kept->headers, &kept->payload};

    *kept = (Message){.from = message->from};
    for (size_t i = 0; i < 4; i++)
        buf_append(&wait->bytes, from[i]);
    Slice rest = buf_slice(&wait->bytes);
    for (size_t i = 0; i < 4; i++) {
        *to[i] = slice_first(rest, from[i].len);
        rest = slice_from_at(rest, from[i].len);
    }
}

static void begin(Client *client, const Message *message, Destination to, bool is_unpublished) {
    if (!client->leader_wait) {
        client->leader_wait = mem_zalloc(sizeof *client->leader_wait);
        client->leader_wait->client = client;
        timer_init(&client->leader_wait->timer, look);
    }
    Worker *home = client->clients->home;
    LeaderWait *wait = client->leader_wait;

    keep(wait, message);
    conn_pause_reading(&client->conn, PAUSE_LEADER);
    wait->is_unpublished = is_unpublished;
    wait->ask_ns = 0;
    wait->awaits_catalog = awaits_catalog(home);
    wait->until_ns = wait_end_ns(home);
    if (wait->awaits_catalog)
        timer_set(home, &wait->timer, home->now_ns + LOOK_NS);
    else
        ask_catalog(client, to);
}

void client_on_unanswered(Client *client, const Message *message) {
    const Destination to = account_follow_services(client->account, message->subject);
    if (may_wait(client, message, to))
        begin(client, message, to, false);
    else
        refuse(client, message);
}

bool client_holds_for_leader(Client *client, const Message *message) {
    const Worker *home = client->clients->home;
    const Destination to = account_follow_services(client->account, message->subject);

    if (to.subject.len == 0 || !is_in_gap(home, to) || awaits_catalog(home) ||
        !may_wait(client, message, to))
        return false;
    begin(client, message, to, true);
    return true;
}

void client_forget_leader_wait(Client *client) {
    LeaderWait *wait = client->leader_wait;

    if (!wait)
        return;
    timer_cancel(client->clients->home, &wait->timer);
    buf_done(&wait->bytes);
    mem_free(wait);
    client->leader_wait = NULL;
}
