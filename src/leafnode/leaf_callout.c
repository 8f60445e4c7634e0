/* The auth callout of a guest. The main worker has no bus, so worker 0 makes the call for it. */
#include "leafnode/leaf_guest.h"

typedef struct CalloutMail {
    Mail mail; /* first */
    Leafnodes *caller;
    uint64_t guest;
    CalloutCall *call;
} CalloutMail;

static void response_arrives(Worker *main, Mail *mail) {
    CalloutMail *callout = CONTAINER_OF(mail, CalloutMail, mail);
    LeafGuest *guest = map64_get(&main->leafnodes->main->guests->waiting, callout->guest);
    if (guest && !guest->is_closed) {
        guest->callout = callout->call;
        leaf_login_on_callout(guest);
    } else {
        callout_call_free(callout->call);
    }
    mem_free(callout);
}

static void on_done(void *cookie) {
    CalloutMail *callout = cookie;
    Leafnodes *caller = callout->caller;
    if (caller->is_ending)
        return;
    (void)map64_remove(&caller->callouts, callout->guest);
    callout->mail.arrive = response_arrives;
    worker_post(caller->home, leaf_main_worker(caller), &callout->mail);
}

static void request_arrives(Worker *here, Mail *mail) {
    CalloutMail *callout = CONTAINER_OF(mail, CalloutMail, mail);
    callout->caller = here->leafnodes;
    (void)map64_put(&here->leafnodes->callouts, callout->guest, callout);
    callout_call_send(callout->call, here, on_done, callout);
}

void leaf_send_callout(const LeafGuest *guest, CalloutCall *call) {
    Worker *main = guest->conn.home;
    CalloutMail *callout = mem_alloc(sizeof *callout);
    *callout = (CalloutMail){.mail.arrive = request_arrives, .guest = guest->id, .call = call};
    worker_post(main, main->all[0], &callout->mail);
}

void leaf_discard_callouts(Leafnodes *leafnodes) {
    uint64_t guest;
    void *callout;
    for (size_t i = 0; map64_next(&leafnodes->callouts, &i, &guest, &callout);) {
        callout_call_discard(((CalloutMail *)callout)->call);
        mem_free(callout);
    }
    map64_done(&leafnodes->callouts);
}
