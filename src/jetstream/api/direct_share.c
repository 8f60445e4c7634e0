#include "jetstream/api/direct_share.h"

#include "base/mem.h"
#include "jetstream/source/mirror_direct.h"

typedef struct SharedGet {
    Mail mail;
    size_t account;
    uint32_t origin, mirror; /* groups */
    bool is_mirror_gone;
    int64_t time_ns; /* of the message: a stream that was made anew uses its sequences again */
    DirectPick pick;
    char bytes[];
} SharedGet;

static void on_returned(Worker *here, Mail *mail) {
    SharedGet *get = CONTAINER_OF(mail, SharedGet, mail);
    JetStream *js = here->jetstream;
    Stream *origin = map64_get(&js->streams, get->origin);

    if (origin) {
        if (get->is_mirror_gone)
            direct_mirrors_remove(origin, get->mirror);
        direct_pick_renew(&get->pick, origin);
        direct_message_send(js->api, origin, &get->pick);
    } else {
        api_send_status(js->api, bus_account(here->bus, get->account), get->pick.reply,
                        LIT("404 Message Not Found"));
    }
    mem_free(get);
}

/* A mirror's own limits may remove a message while the disk reads it: the origin reads those. */
static bool has_at_hand(Stream *mirror, const SharedGet *get) {
    StoredMsg msg;
    if (stream_read(mirror, get->pick.seq, &msg) != OK)
        return false;
    bool is_same = msg.time_ns == get->time_ns;
    stored_msg_done(&msg);
    return is_same;
}

static void on_shared(Worker *here, Mail *mail) {
    SharedGet *get = CONTAINER_OF(mail, SharedGet, mail);
    Stream *mirror = map64_get(&here->jetstream->streams, get->mirror);

    get->is_mirror_gone = !mirror || !mirror->mirror_direct;
    if (!get->is_mirror_gone && has_at_hand(mirror, get)) {
        direct_message_send(here->jetstream->api, mirror, &get->pick);
        mem_free(get);
        return;
    }
    mail->arrive = on_returned;
    worker_post(here, jetstream_home_of(here, get->origin), mail);
}

void direct_share_send(Api *api, Stream *origin, const DirectPick *pick) {
    /* An origin without a leader says so in its own answer. */
    uint32_t mirror = origin->direct_mirrors && !origin->unled_ns ? direct_mirrors_next(origin) : 0;
    const MsgSlot *slot = mirror ? msg_index_get(origin->index, pick->seq) : NULL;
    if (!slot) {
        direct_message_send(api, origin, pick);
        return;
    }
    SharedGet *get = mem_alloc(sizeof *get + pick->reply.len + pick->filter.len);
    *get = (SharedGet){.mail.arrive = on_shared,
                       .account = account_index(origin->account),
                       .origin = origin->group.id,
                       .mirror = mirror,
                       .time_ns = slot->time_ns};
    get->pick = direct_pick_copy(pick, get->bytes);
    worker_post(origin->group.home, jetstream_home_of(origin->group.home, mirror), &get->mail);
}
