#include "jetstream/api/direct_share.h"

#include "base/mem.h"
#include "stream/message/stream_index.h"
#include "stream/source/mirror_direct.h"
#include "stream/write/expired.h"

typedef struct SharedGet {
    Mail mail;
    Wait wait;
    Stream *fetcher; /* the mirror, once it has asked the disk */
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
    } else { /* in a cluster only this replica may be gone */
        api_send_status(js->api, bus_account(here->bus, get->account), get->pick.reply,
                        jetstream_is_clustered(js) ? LIT("503") : LIT("404 Message Not Found"));
    }
    mem_free(get);
}

static void give_back(Worker *here, SharedGet *get) {
    get->mail.arrive = on_returned;
    worker_post(here, jetstream_home_of(here, get->origin), &get->mail);
}

static Status read_same(Stream *mirror, const SharedGet *get) {
    if (!stream_index_has_message(mirror, get->pick.seq))
        return ERR_NOT_FOUND; /* the origin answers */
    const MsgSlot *slot = msg_index_get(mirror->index, get->pick.seq);
    StoredMsg msg;
    if (!slot || slot->time_ns != get->time_ns)
        return ERR_NOT_FOUND;
    Status status = stream_read_unexpired(mirror, get->pick.seq, &msg);
    if (status == OK)
        stored_msg_done(&msg);
    return status;
}

static void on_fetched(Wait *wait, WaitEnd end);

/* The mirror sends only what it has in memory: its own limits may remove a message while the disk
 * reads it, and then the origin has to answer. */
static void answer(Worker *here, Stream *mirror, SharedGet *get) {
    Status status = read_same(mirror, get);
    if (status == OK) {
        direct_message_send(here->jetstream->api, mirror, &get->pick);
        mem_free(get);
    } else if (status == ERR_AGAIN && !get->fetcher && !stream_is_damaged(mirror, get->pick.seq)) {
        get->fetcher = mirror;
        get->wait.done = on_fetched;
        stream_fetch(mirror, get->pick.seq, &get->wait);
    } else {
        give_back(here, get);
    }
}

static void on_fetched(Wait *wait, WaitEnd end) {
    SharedGet *get = CONTAINER_OF(wait, SharedGet, wait);
    Stream *mirror = get->fetcher;

    if (!mirror->js->api) /* the server stops */
        mem_free(get);
    else if (end == WAIT_READY)
        answer(mirror->group.home, mirror, get);
    else
        give_back(mirror->group.home, get);
}

static void on_shared(Worker *here, Mail *mail) {
    SharedGet *get = CONTAINER_OF(mail, SharedGet, mail);
    Stream *mirror = map64_get(&here->jetstream->streams, get->mirror);

    get->is_mirror_gone = !mirror || !mirror->mirror_direct;
    if (get->is_mirror_gone)
        give_back(here, get);
    else
        answer(here, mirror, get);
}

void direct_share_send(Api *api, Stream *origin, const DirectPick *pick) {
    /* An origin without a leader says so in its own answer. */
    uint32_t mirror = origin->direct_mirrors && !origin->unled_ns ? direct_mirrors_next(origin) : 0;
    const MsgSlot *slot = mirror && stream_index_has_message(origin, pick->seq)
                              ? msg_index_get(origin->index, pick->seq)
                              : NULL;
    if (!slot || stream_is_expired(origin, pick->seq) != EXPIRED_NO) {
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
