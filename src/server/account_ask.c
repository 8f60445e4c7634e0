/* A question goes to worker 0, which publishes it and hears the answers; they come back by
 * mail. Its number is the last part of the reply's subject. */
#include "server/account_ask.h"

#include "base/map.h"
#include "base/mem.h"
#include "base/nuid.h"
#include "bus/bus.h"
#include "proto/jwt.h"

struct AccountAsk {
    Port port; /* on worker 0 */
    Worker *main;
    size_t system_account;
    char inbox[NUID_LEN];
    Sub *sub; /* on worker 0; NULL until somebody asks */
    uint64_t last_number;
    Map64 waiting; /* number -> Question */
};

typedef struct Question {
    AccountAsk *ask;
    uint64_t number;
    Timer timer;
    AccountQuestion what;
    size_t complete; /* servers */
} Question;

/* To worker 0 with the question, back with an answer. */
typedef struct AskMail {
    Mail mail; /* first */
    AccountAsk *ask;
    uint64_t number;
    Buf subject, text;
} AskMail;

static void end_question(AccountAsk *ask, Question *question) {
    (void)map64_remove(&ask->waiting, question->number);
    timer_cancel(ask->main, &question->timer);
    question->what.heard(question->what.cookie, (Slice){0});
    mem_free(question);
}

static void free_mail(AskMail *mail) {
    buf_done(&mail->subject);
    buf_done(&mail->text);
    mem_free(mail);
}

static void answer_arrives(Worker *main, Mail *mail) {
    AskMail *said = CONTAINER_OF(mail, AskMail, mail);
    Question *question = map64_get(&said->ask->waiting, said->number);
    if (question && said->text.len > 0) {
        question->what.heard(question->what.cookie, buf_slice(&said->text));
        if (question->what.wants_all)
            timer_set(main, &question->timer, main->now_ns + question->what.timeout_ns);
        else
            end_question(said->ask, question);
    } else if (question && question->what.on_complete) {
        question->what.on_complete(question->what.cookie, ++question->complete);
    }
    free_mail(said);
}

static void unheard_arrives(Worker *main, Mail *mail) {
    AskMail *asked = CONTAINER_OF(mail, AskMail, mail);
    Question *question = map64_get(&asked->ask->waiting, asked->number);
    if (question && !question->what.wants_all)
        end_question(asked->ask, question);
    free_mail(asked);
}

/* A server that has no JWT, or no more, sends an empty message. */
static void deliver(Port *port, Sub *sub, const Message *message) {
    AccountAsk *ask = CONTAINER_OF(port, AccountAsk, port);
    size_t dot = message->subject.len;
    uint64_t number;
    (void)sub;
    while (dot > 0 && message->subject.ptr[dot - 1] != '.')
        dot--;
    if (message->payload.len > NKEY_TEXT_LEN + 1 + JWT_BYTES_MAX ||
        slice_parse_u64(slice_from_at(message->subject, dot), &number) != OK)
        return;
    AskMail *said = mem_zalloc(sizeof *said);
    said->mail.arrive = answer_arrives;
    said->ask = ask;
    said->number = number;
    buf_append(&said->text, message->payload);
    worker_post(port->home, ask->main, &said->mail);
}

static const PortOps port_ops = {.kind = PORT_SYSTEM, .deliver = deliver};

static void question_arrives(Worker *first, Mail *mail) {
    AskMail *asked = CONTAINER_OF(mail, AskMail, mail);
    AccountAsk *ask = asked->ask;
    Account *system = bus_account(first->bus, ask->system_account);
    Buf inbox = {0}, reply = {0};
    buf_printf(&inbox, "$SYS._INBOX.%.*s.*", NUID_LEN, ask->inbox);
    if (!ask->sub)
        ask->sub = sub_add(system, &ask->port, buf_slice(&inbox), (Slice){0}, (Slice){0}, false);
    buf_printf(&reply, "$SYS._INBOX.%.*s.%llu", NUID_LEN, ask->inbox,
               (unsigned long long)asked->number);
    const Message message = {.subject = buf_slice(&asked->subject),
                             .reply = buf_slice(&reply),
                             .payload = buf_slice(&asked->text)};
    const size_t listeners = bus_publish(system, message.subject, &message, NULL);
    buf_done(&inbox);
    buf_done(&reply);
    if (listeners > 1) { /* one is this server's own resolver */
        free_mail(asked);
        return;
    }
    asked->mail.arrive = unheard_arrives;
    worker_post(first, ask->main, &asked->mail);
}

static void on_late(Timer *timer) {
    Question *question = CONTAINER_OF(timer, Question, timer);
    end_question(question->ask, question);
}

AccountAsk *account_ask_new(Worker *main, size_t system_account) {
    AccountAsk *ask = mem_zalloc(sizeof *ask);
    ask->port = (Port){.ops = &port_ops, .home = main->all[0]};
    ask->main = main;
    ask->system_account = system_account;
    nuid_write(&main->rand, ask->inbox, NUID_LEN);
    return ask;
}

void account_ask_free(AccountAsk *ask) {
    if (!ask)
        return;
    map64_done_with_values(&ask->waiting);
    mem_free(ask);
}

void account_ask_send(AccountAsk *ask, const AccountQuestion *what) {
    Question *question = mem_alloc(sizeof *question);
    *question = (Question){.ask = ask, .number = ++ask->last_number, .what = *what};
    (void)map64_put(&ask->waiting, question->number, question);
    timer_init(&question->timer, on_late);
    timer_set(ask->main, &question->timer, ask->main->now_ns + what->timeout_ns);
    AskMail *asked = mem_zalloc(sizeof *asked);
    asked->mail.arrive = question_arrives;
    asked->ask = ask;
    asked->number = question->number;
    buf_append(&asked->subject, what->subject);
    buf_append(&asked->text, what->payload);
    worker_post(ask->main, ask->main->all[0], &asked->mail);
}
