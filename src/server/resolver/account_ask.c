/* A question goes by mail to worker 0, which has a bus. Each answer comes back by mail, and then
 * the question itself. */
#include "server/resolver/account_ask.h"

#include "base/mem.h"
#include "base/nuid.h"
#include "bus/request.h"
#include "proto/jwt.h"

struct AccountAsk {
    Inbox inbox; /* on worker 0; closed until somebody asks */
    Worker *main;
    size_t system_account;
};

typedef struct Question {
    Mail mail; /* first */
    AccountAsk *ask;
    AccountQuestion what;
    Buf subject, payload;
    BusRequest request;
    Buf answer;      /* the one that ended it */
    size_t complete; /* servers; on the main worker */
} Question;

typedef struct AnswerMail {
    Mail mail; /* first */
    Question *question;
    Buf text;
} AnswerMail;

static void question_free(BusRequest *request) {
    Question *question = CONTAINER_OF(request, Question, request);
    buf_done(&question->subject);
    buf_done(&question->payload);
    buf_done(&question->answer);
    mem_free(question);
}

static void end_arrives(Worker *main, Mail *mail) {
    Question *question = CONTAINER_OF(mail, Question, mail);
    if (question->answer.len)
        question->what.heard(question->what.cookie, buf_slice(&question->answer));
    question->what.heard(question->what.cookie, (Slice){0});
    question_free(&question->request);
}

static void on_done(BusRequest *request) {
    Question *question = CONTAINER_OF(request, Question, request);
    buf_append(&question->answer, request->answer);
    question->mail.arrive = end_arrives;
    worker_post(request->inbox->port.home, question->ask->main, &question->mail);
}

static void answer_arrives(Worker *main, Mail *mail) {
    AnswerMail *answer = CONTAINER_OF(mail, AnswerMail, mail);
    const AccountQuestion *what = &answer->question->what;
    if (answer->text.len)
        what->heard(what->cookie, buf_slice(&answer->text));
    else if (what->on_complete)
        what->on_complete(what->cookie, ++answer->question->complete);
    buf_done(&answer->text);
    mem_free(answer);
}

/* A server that has no JWT, or no more, sends an empty message. */
static bool on_answer(BusRequest *request, Slice text) {
    Question *question = CONTAINER_OF(request, Question, request);
    if (text.len > NKEY_TEXT_LEN + 1 + JWT_BYTES_MAX)
        return false;
    if (text.len && !question->what.wants_all)
        return true;
    if (text.len)
        bus_request_set_timeout(request, question->what.timeout_ns);
    AnswerMail *answer = mem_alloc(sizeof *answer);
    *answer = (AnswerMail){.mail.arrive = answer_arrives, .question = question};
    buf_append(&answer->text, text);
    worker_post(request->inbox->port.home, question->ask->main, &answer->mail);
    return false;
}

/* One listener is this server's own resolver. */
static bool publish(BusRequest *request, const Message *message) {
    return bus_publish(request->inbox->account, message->subject, message, NULL) > 1 ||
           CONTAINER_OF(request, Question, request)->what.wants_all;
}

static void open_inbox(AccountAsk *ask, Worker *first) {
    static const InboxOps ops = {
        .done = on_done, .on_cancel = question_free, .publish = publish, .accept = on_answer};
    char id[NUID_LEN];
    Buf subject = {0};
    nuid_write(&first->rand, id, sizeof id);
    buf_printf(&subject, "$SYS._INBOX.%.*s.*", NUID_LEN, id);
    inbox_open(&ask->inbox, &ops, first, bus_account(first->bus, ask->system_account),
               buf_slice(&subject));
    buf_done(&subject);
}

static void question_arrives(Worker *first, Mail *mail) {
    Question *question = CONTAINER_OF(mail, Question, mail);
    AccountAsk *ask = question->ask;
    const Message message = {.subject = buf_slice(&question->subject),
                             .payload = buf_slice(&question->payload)};
    if (!ask->inbox.account)
        open_inbox(ask, first);
    inbox_send(&ask->inbox, &question->request, (Slice){0}, &message, question->what.timeout_ns);
}

AccountAsk *account_ask_new(Worker *main, size_t system_account) {
    AccountAsk *ask = mem_alloc(sizeof *ask);
    *ask = (AccountAsk){.main = main, .system_account = system_account};
    return ask;
}

void account_ask_free(AccountAsk *ask) {
    if (ask)
        inbox_discard(&ask->inbox);
    mem_free(ask);
}

void account_ask_send(AccountAsk *ask, const AccountQuestion *what) {
    Question *question = mem_alloc(sizeof *question);
    *question = (Question){.mail.arrive = question_arrives, .ask = ask, .what = *what};
    buf_append(&question->subject, what->subject);
    buf_append(&question->payload, what->payload);
    worker_post(ask->main, ask->main->all[0], &question->mail);
}
