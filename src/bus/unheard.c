#include "bus/unheard.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "bus/bus_private.h"

typedef struct Unheard {
    Mail mail;
    size_t account;
    uint32_t requester;
    Port *port;           /* of the requester, once it is found */
    Slice subject, reply; /* in text */
    char text[];
} Unheard;

static void note_if_requester(void *cookie, Sub *sub) {
    Unheard *unheard = cookie;
    if ((uint32_t)sub->port->id == unheard->requester && sub->port->ops->on_unheard)
        unheard->port = sub->port;
}

/* The port may have closed meanwhile, so only a subscription leads to it. */
static void find_requester(Account *account, Unheard *unheard) {
    Matched matched;
    interest_match(&account->interest, unheard->reply, &matched);
    for (size_t i = 0; i < matched.len; i++)
        ref_each_unlinked_sub(matched.at[i], note_if_requester, unheard);
    matched_done(&matched);
}

static void on_arrive(Worker *here, Mail *mail) {
    Unheard *unheard = CONTAINER_OF(mail, Unheard, mail);
    if (here->bus) /* else the process ends */
        find_requester(bus_account(here->bus, unheard->account), unheard);
    if (unheard->port)
        unheard->port->ops->on_unheard(unheard->port, unheard->subject, unheard->reply);
    mem_free(unheard);
}

void unheard_return(Account *account, unsigned worker, uint32_t requester, const Message *message) {
    Worker *home = account->bus->home;
    const Slice subject = message->subject, reply = message->reply;
    Unheard *unheard = mem_alloc(sizeof *unheard + subject.len + reply.len);

    *unheard = (Unheard){.mail = {.arrive = on_arrive},
                         .account = account->index,
                         .requester = requester,
                         .subject = slice_from(unheard->text, subject.len),
                         .reply = slice_from(unheard->text + subject.len, reply.len)};
    bytes_put(bytes_put(unheard->text, subject), reply);
    worker_post(home, home->all[worker], &unheard->mail);
}
