#include "front/client/key/key_refusal.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "bus/import.h"
#include "bus/mail_credit.h"
#include "catalog/catalog.h"
#include "proto/subject.h"
#include "stream/index/prefix_filter.h"

enum { QUESTION_UNITS = WORKER_BUDGET / 1024 };

typedef struct Refusal {
    Slice reply;
    ApiError error;
    bool takes_statuses;
} Refusal;

/* To the catalog's worker, which knows the subjects of all streams, and answers the client. */
typedef struct Question {
    Mail mail;
    const Worker *from;
    size_t client_account, stream_account;
    Slice subject;
    Refusal refusal;
    char bytes[];
} Question;

static void send_answer(Account *account, const Refusal *refusal, KeyErrorForm form) {
    Message answer = {.subject = refusal->reply};
    Buf text = {0};

    if (form == ERROR_AS_NO_RESPONDERS && !refusal->takes_statuses)
        return;
    if (form == ERROR_AS_JSON) {
        buf_printf(&text,
                   "{\"error\":{\"code\":%u,\"err_code\":%u,\"description\":", refusal->error.http,
                   refusal->error.code);
        json_write_string(&text, refusal->error.text);
        buf_append_lit(&text, "}}");
        answer.payload = buf_slice(&text);
    } else if (form == ERROR_AS_REFUSED_ACK) {
        restriction_write_refused_ack(&text, refusal->error.text);
        answer.headers = buf_slice(&text);
    } else {
        restriction_write_status(&text, form == ERROR_AS_STATUS, refusal->error.text);
        answer.headers = buf_slice(&text);
    }
    (void)bus_publish(account, answer.subject, &answer, NULL);
    buf_done(&text);
}

/* A client takes JSON for an error only if it expects the ack of a stream. */
static void on_question(Worker *here, Mail *mail) {
    Question *question = CONTAINER_OF(mail, Question, mail);

    if (here->jetstream) {
        const bool is_acked = catalog_acks_subject(
            here->jetstream->catalog,
            account_name(bus_account(here->bus, question->stream_account)), question->subject);
        if (question->from != here)
            mail_credit_return(here, question->from, QUESTION_UNITS);
        send_answer(bus_account(here->bus, question->client_account), &question->refusal,
                    is_acked ? ERROR_AS_JSON : ERROR_AS_NO_RESPONDERS);
    }
    mem_free(question);
}

static void ask_catalog(Worker *home, Account *account, Destination to, Refusal refusal) {
    Question *question =
        mem_alloc(sizeof *question + to.subject.len + refusal.reply.len + refusal.error.text.len);

    *question = (Question){.mail.arrive = on_question,
                           .from = home,
                           .client_account = account_index(account),
                           .stream_account = account_index(to.account),
                           .refusal = refusal};
    char *at = question->bytes;
    question->subject = bytes_keep(&at, to.subject);
    question->refusal.reply = bytes_keep(&at, refusal.reply);
    question->refusal.error.text = bytes_keep(&at, refusal.error.text);
    if (home != home->all[0])
        mail_credit_take(home, home->all[0], QUESTION_UNITS);
    worker_post(home, home->all[0], &question->mail);
}

void key_refusal_answer(const KeyPublish *publish, Account *account, bool takes_statuses) {
    Worker *home = publish->home;
    const Refusal refusal = {publish->reply, publish->error, takes_statuses};
    const KeyErrorForm form = key_target_of(publish->subject, home->turn).error_form;

    if (form != ERROR_BY_RECEIVER) {
        send_answer(account, &refusal, form);
        return;
    }
    const Destination to = subject_is_valid(publish->subject)
                               ? account_follow_services(account, publish->subject)
                               : (Destination){0};
    if (to.subject.len && home->jetstream &&
        prefix_filter_may_match(home->jetstream->subjects, account_name(to.account), to.subject))
        ask_catalog(home, account, to, refusal);
    else
        send_answer(account, &refusal, ERROR_AS_NO_RESPONDERS);
}
