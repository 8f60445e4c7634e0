#include "stream/call/late_answer.h"

#include <string.h>

#include "base/mem.h"
#include "bus/bus.h"
#include "journal/journal.h"

typedef struct LateAnswer {
    LogWait wait; /* first */
    Account *account;
    Message message;
    char bytes[];
} LateAnswer;

static void on_certain(Worker *home, LogWait *wait) {
    LateAnswer *answer = (LateAnswer *)wait;
    (void)home;
    (void)bus_publish(answer->account, answer->message.subject, &answer->message, NULL);
    mem_free(answer);
}

void late_answer_send(JetStream *js, Account *account, Slice reply, Slice headers, Slice payload) {
    const Slice from[] = {reply, headers, payload};
    LateAnswer *answer = mem_zalloc(sizeof *answer + reply.len + headers.len + payload.len);
    Slice *const to[] = {&answer->message.subject, &answer->message.headers,
                         &answer->message.payload};
    char *at = answer->bytes;
    for (size_t i = 0; i < 3; i++) {
        if (from[i].len)
            memcpy(at, from[i].ptr, from[i].len);
        *to[i] = slice_from(at, from[i].len);
        at += from[i].len;
    }
    answer->account = account;
    answer->wait.home = js->home;
    answer->wait.done = on_certain;
    log_wait_for_seal(journal_log(js->journal), &answer->wait);
}
