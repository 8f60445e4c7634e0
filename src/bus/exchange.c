#include "bus/exchange.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "bus/bus_private.h"
#include "bus/mail_credit.h"
#include "bus/trace.h"
#include "bus/unheard.h"
#include "io/wake.h"

/* An item lies in a part, aligned to 8: its struct, then its texts. Sender and receiver are
 * threads of one process. */
typedef enum ItemKind {
    ITEM_INTEREST,
    ITEM_STREAM_INTEREST,
    ITEM_STREAM_COMES,
    ITEM_LEAVING,
    ITEM_MESSAGE,
    ITEM_CREDIT,
    ITEM_CONGESTION
} ItemKind;

typedef struct Item {
    uint32_t size;
    uint16_t account;
    uint8_t kind;
    bool flag; /* is_congested, is_unrouted, is_of_peer, has_leaving_ports */
} Item;

typedef struct InterestItem {
    Item item;
    int64_t delta;
    Shared *denials; /* owned; NULL = none */
    uint16_t subject_len, queue_len;
    bool is_lost; /* see sub_remove_lost */
    char text[];  /* subject, queue */
} InterestItem;

typedef struct MessageItem {
    Item item;
    Shared *owner; /* owned; NULL = the payload follows in text */
    Trace *trace;  /* of the sender, held for us; NULL = none */
    bool is_trace_only;
    uint8_t via;
    uint32_t origin, deliveries, requester;
    uint64_t sent_after_ns, generation;
    Author author;
    const char *headers, *payload;
    uint32_t to_len, subject_len, reply_len, headers_len, payload_len, picks_size;
    /* to, subject, reply, picks (length of 2 bytes and name each), author, headers, payload */
    char text[];
} MessageItem;

typedef struct CreditItem {
    Item item;
    Load load;
} CreditItem;

typedef struct CongestionItem {
    Item item;
    uint32_t to_len;
    bool of_stream;
    char text[];
} CongestionItem;

typedef struct MailPart MailPart;
struct MailPart {
    MailPart *next;
    uint32_t used, cap;
    char bytes[] __attribute__((aligned(8)));
};

struct ExchangeMail {
    Mail mail;
    unsigned from;
    size_t size;
    MailPart *last;
    MailPart first; /* with the bytes behind it */
};

enum { PART_MIN = 256, PART_MAX = 64 * 1024 };

static void close_all(Bus *bus);
static void on_close_task(Task *task);
static void on_hook(TurnHook *hook);
static void on_arrive(Worker *here, Mail *mail);

void exchange_init(Bus *bus) {
    Exchange *exchange = &bus->exchange;
    exchange->peer_count = bus->home->count + 1;
    exchange->peers = mem_zalloc(exchange->peer_count * sizeof *exchange->peers);
    task_init(&exchange->close_task, on_close_task);
    exchange->hook.run = on_hook;
    worker_add_hook(bus->home, &exchange->hook);
    exchange->closed_ns = bus->home->now_ns; /* there is no turn yet that would close mail */
}

void exchange_done(Bus *bus) {
    task_cancel(&bus->exchange.close_task);
    mem_free(bus->exchange.peers);
    bus->exchange.peers = NULL;
}

/* Mail that was posted may be added to until the loop posts it: at the end of the turn, or at a
 * fence. The task
 * runs before the loop posts; the hook closes what was opened behind the task. */
static void close_all(Bus *bus) {
    if (!bus->exchange.has_open)
        return;
    bus->exchange.has_open = false;
    for (unsigned i = 0; i < bus->exchange.peer_count; i++)
        bus->exchange.peers[i].open = NULL; /* may be gone: a fence has posted it */
}

static void on_close_task(Task *task) {
    close_all(CONTAINER_OF(task, Bus, exchange.close_task));
}

static void on_hook(TurnHook *hook) {
    Bus *bus = CONTAINER_OF(hook, Bus, exchange.hook);
    close_all(bus);
    bus->exchange.closed_ns = bus->home->now_ns;
}

static ExchangeMail *mail_new(unsigned from, size_t first_size) {
    ExchangeMail *mail = mem_alloc(sizeof *mail + first_size);
    mail->mail.arrive = on_arrive;
    mail->from = from;
    mail->size = 0;
    mail->last = &mail->first;
    mail->first.next = NULL;
    mail->first.used = 0;
    mail->first.cap = (uint32_t)first_size;
    return mail;
}

static size_t clamp(size_t size, size_t low, size_t high) {
    return size < low ? low : size > high ? high : size;
}

/* A loss always wakes, since the receiver notes its time (account_lost_ns). */
static WakeReason reason_for_interest(const Bus *bus, Peer *peer, size_t size) {
    peer->slept_through_bytes += size;
    if (peer->slept_through_bytes < EXCHANGE_SLEPT_THROUGH_BYTES && !bus->is_losing)
        return WAKE_INTEREST;
    peer->slept_through_bytes = 0;
    return WAKE_ALWAYS;
}

/* Room for an item of size bytes, aligned and counted; the caller fills it. */
static void *add_item(Bus *bus, unsigned to, size_t size, ItemKind kind, const Account *account) {
    Exchange *exchange = &bus->exchange;
    Peer *peer = &exchange->peers[to];
    size = (size + 7) & ~(size_t)7;
    ASSERT(size <= UINT32_MAX);

    /* New mail sets off a due fence too. That must come before the check below, or the next item
     * would close the new mail along with what the fence has posted. */
    const bool is_interest = kind == ITEM_INTEREST || kind == ITEM_STREAM_INTEREST;
    if ((!is_interest && kind != ITEM_STREAM_COMES) || peer->open == NULL)
        worker_fence_now(bus->home);
    if (exchange->has_open && exchange->opened_in != worker_mailings(bus->home))
        close_all(bus);
    const WakeReason reason = is_interest ? reason_for_interest(bus, peer, size) : WAKE_ALWAYS;
    ExchangeMail *mail = peer->open;
    if (mail != NULL) {
        worker_add_wake_reason(bus->home, bus->home->all[to], reason);
    } else {
        size_t guess = clamp(peer->last_size, PART_MIN, PART_MAX);
        bool stays_open = bus->home->now_ns != exchange->closed_ns;
        mail = mail_new(bus->home->index, !stays_open || guess < size ? size : guess);
        worker_post_for(bus->home, bus->home->all[to], &mail->mail, reason);
        if (stays_open) {
            peer->open = mail;
            if (!exchange->has_open) {
                exchange->has_open = true;
                exchange->opened_in = worker_mailings(bus->home);
                worker_run_this_turn(bus->home, &exchange->close_task);
            }
        }
    }
    MailPart *part = mail->last;
    if (part->cap - part->used < size) {
        size_t cap = clamp(mail->size, PART_MIN, PART_MAX);
        cap = cap < size ? size : cap;
        part = mem_alloc(sizeof *part + cap);
        *part = (MailPart){.cap = (uint32_t)cap};
        mail->last->next = part;
        mail->last = part;
    }
    Item *item = (void *)(part->bytes + part->used);
    *item = (Item){.size = (uint32_t)size,
                   .kind = (uint8_t)kind,
                   .account = (uint16_t)(account ? account->index : 0)};
    part->used += (uint32_t)size;
    mail->size += size;
    if (peer->open)
        peer->last_size = mail->size;
    return item;
}

static void add_to_load(Load *load, size_t bytes, uint32_t deliveries) {
    load->bytes += bytes;
    load->deliveries += deliveries;
    load->messages++;
}

static void hold_input_if_behind(Bus *bus, Peer *peer) {
    if (peer->unprocessed.deliveries > EXCHANGE_BEHIND_DELIVERIES) {
        peer->holds_input = true;
        worker_hold_input(bus->home);
    }
}

static inline void note_sent(Bus *bus, unsigned to, size_t bytes, uint32_t deliveries) {
    Peer *peer = &bus->exchange.peers[to];
    add_to_load(&peer->unprocessed, bytes, deliveries);
    if (deliveries > 0)
        hold_input_if_behind(bus, peer);
}

/* The sender's turn ends at half of the credit, so that both workers have work. */
void mail_credit_take(Worker *from, const Worker *to, uint32_t units) {
    Peer *peer = &from->bus->exchange.peers[to->index];
    peer->unprocessed.deliveries += units;
    worker_spend(from, 2 * (size_t)units);
    hold_input_if_behind(from->bus, peer);
}

/* The main worker has a bus only if it takes part. */
static bool takes_part(const Bus *bus, unsigned worker) {
    const Worker *home = bus->home;
    return worker != home->index && (worker < home->count || home->all[worker]->bus != NULL);
}

static void send_change(Account *account, ItemKind kind, Slice subject, Slice queue,
                        Shared *denials, int64_t delta, bool flag) {
    Bus *bus = account->bus;
    for (unsigned i = 0; i < bus->exchange.peer_count; i++) {
        if (!takes_part(bus, i))
            continue;
        InterestItem *item =
            add_item(bus, i, offsetof(InterestItem, text) + subject.len + queue.len, kind, account);
        item->delta = delta;
        item->is_lost = bus->is_losing;
        item->item.flag = flag;
        item->denials = denials ? shared_ref(denials) : NULL;
        item->subject_len = (uint16_t)subject.len;
        item->queue_len = (uint16_t)queue.len;
        bytes_put(bytes_put(item->text, subject), queue);
        bus->exchange.peers[i].unprocessed.changes++;
        note_sent(bus, i, item->item.size, EXCHANGE_INTEREST_DELIVERIES);
    }
    worker_fence(bus->home);
}

void exchange_send_interest(Account *account, Slice subject, Slice queue, Shared *denials,
                            int64_t delta, bool is_unrouted) {
    send_change(account, ITEM_INTEREST, subject, queue, denials, delta, is_unrouted);
}

void exchange_send_stream_interest(Account *account, Slice subject, bool is_of_peer, bool comes) {
    send_change(account, ITEM_STREAM_INTEREST, subject, (Slice){0}, NULL, comes ? 1 : -1,
                is_of_peer);
}

void exchange_send_leaving(Bus *bus, bool has_leaving_ports) {
    for (unsigned i = 0; i < bus->exchange.peer_count; i++) {
        if (!takes_part(bus, i))
            continue;
        Item *item = add_item(bus, i, sizeof *item, ITEM_LEAVING, NULL);
        item->flag = has_leaving_ports;
    }
}

void exchange_send_stream_comes(Account *account) {
    (void)add_item(account->bus, account_home(account)->index, sizeof(Item), ITEM_STREAM_COMES,
                   account);
}

static size_t message_bytes(const MessageItem *item) {
    return item->item.size + (item->owner ? (size_t)item->payload_len : 0);
}

void exchange_send_message(Account *account, unsigned to_worker, Slice to, const Message *message,
                           const Pick *picks, size_t pick_count, uint32_t deliveries,
                           uint32_t requester) {
    Bus *bus = account->bus;
    Message room;
    const Message *held =
        message->payload.len >= EXCHANGE_SHARE_BYTES ? message_with_owner(message, &room) : NULL;
    bool is_shared = held != NULL;
    if (is_shared)
        message = held;
    const Author author = message_author(message);
    size_t picks_size = 0;
    for (size_t i = 0; i < pick_count; i++)
        if (picks[i].worker == to_worker)
            picks_size += sizeof(uint16_t) + picks[i].queue.len;
    size_t size = offsetof(MessageItem, text) + to.len + message->subject.len + message->reply.len +
                  picks_size + author.name_len + message->headers.len;
    if (!is_shared)
        size += message->payload.len;

    MessageItem *item = add_item(bus, to_worker, size, ITEM_MESSAGE, account);
    item->owner = is_shared ? shared_ref(message->owner) : NULL;
    item->via = (uint8_t)message->via;
    item->origin = message->origin;
    item->deliveries = deliveries;
    item->requester = requester;
    item->sent_after_ns = message->sent_after_ns;
    item->generation = message_generation(message, &bus->generations.current);
    item->trace = message->trace;
    if (message->trace) {
        trace_hold(message->trace);
        item->is_trace_only = message->trace->is_only;
    }
    item->to_len = (uint32_t)to.len;
    item->subject_len = (uint32_t)message->subject.len;
    item->reply_len = (uint32_t)message->reply.len;
    item->headers_len = (uint32_t)message->headers.len;
    item->payload_len = (uint32_t)message->payload.len;
    item->picks_size = (uint32_t)picks_size;
    char *at = bytes_put(bytes_put(bytes_put(item->text, to), message->subject), message->reply);
    for (size_t i = 0; i < pick_count; i++) {
        if (picks[i].worker != to_worker)
            continue;
        uint16_t len = (uint16_t)picks[i].queue.len;
        at = bytes_put(bytes_put(at, slice_from(&len, sizeof len)), picks[i].queue);
    }
    item->author = author_of(author.kind, bytes_keep(&at, author_name(author)));
    item->headers = at;
    at = bytes_put(at, message->headers);
    item->payload = is_shared ? message->payload.ptr : at;
    if (!is_shared)
        bytes_put(at, message->payload);
    note_sent(bus, to_worker, message_bytes(item), deliveries);
}

bool exchange_cut_pick(Slice *packed, Slice *out_queue) {
    uint16_t len;
    if (packed->len == 0)
        return false;
    memcpy(&len, packed->ptr, sizeof len);
    *out_queue = slice_from(packed->ptr + sizeof len, len);
    *packed = slice_from_at(*packed, sizeof len + len);
    return true;
}

void exchange_send_congestion(Account *account, unsigned to_worker, Slice to, bool of_stream,
                              bool is_congested) {
    CongestionItem *item = add_item(
        account->bus, to_worker, offsetof(CongestionItem, text) + to.len, ITEM_CONGESTION, account);
    item->item.flag = is_congested;
    item->of_stream = of_stream;
    item->to_len = (uint32_t)to.len;
    bytes_put(item->text, to);
}

bool exchange_is_congested(Bus *bus, unsigned worker) {
    Peer *peer = &bus->exchange.peers[worker];
    if (peer->unprocessed.messages > EXCHANGE_BEHIND_MESSAGES)
        return exchange_is_behind(bus, worker);
    if (peer->unprocessed.bytes <= EXCHANGE_UNPROCESSED_BYTES)
        return false;
    peer->was_congested = true;
    return true;
}

bool exchange_is_behind(Bus *bus, unsigned worker) {
    Peer *peer = &bus->exchange.peers[worker];
    const Load *load = &peer->unprocessed;
    bool is_paced = peer->paced_bytes && load->bytes >= load->messages * LIMIT_LARGE_MESSAGE_BYTES;
    if (load->bytes <= (is_paced ? EXCHANGE_UNCREDITED_BYTES : EXCHANGE_BEHIND_BYTES) &&
        load->messages <= EXCHANGE_BEHIND_MESSAGES)
        return false;
    peer->was_behind = true;
    return true;
}

bool mail_credit_awaits_changes(const Worker *from) {
    const Exchange *exchange = &from->bus->exchange;
    for (unsigned i = 0; i < exchange->peer_count; i++)
        if (exchange->peers[i].unprocessed.changes > EXCHANGE_BEHIND_CHANGES)
            return true;
    return false;
}

bool bus_has_worker_behind(Bus *bus) {
    for (unsigned i = 0; i < bus->exchange.peer_count; i++)
        if (exchange_is_behind(bus, i))
            return true;
    return mail_credit_awaits_changes(bus->home);
}

/* Arrival. */

static inline void send_credit_if_due(Bus *bus, unsigned from) {
    Peer *peer = &bus->exchange.peers[from];
    if (peer->uncredited.bytes < EXCHANGE_CREDIT_BYTES &&
        peer->uncredited.deliveries < EXCHANGE_CREDIT_DELIVERIES)
        return;
    CreditItem *credit = add_item(bus, from, sizeof *credit, ITEM_CREDIT, NULL);
    credit->load = peer->uncredited;
    peer->uncredited = (Load){0};
}

static void note_processed(Bus *bus, unsigned from, size_t bytes, uint32_t deliveries) {
    add_to_load(&bus->exchange.peers[from].uncredited, bytes, deliveries);
    send_credit_if_due(bus, from);
}

void mail_credit_return(Worker *here, const Worker *from, uint32_t units) {
    here->bus->exchange.peers[from->index].uncredited.deliveries += units;
    send_credit_if_due(here->bus, from->index);
}

static void note_change_processed(Bus *bus, unsigned from, const InterestItem *item) {
    bus->exchange.peers[from].uncredited.changes++;
    note_processed(bus, from, item->item.size, EXCHANGE_INTEREST_DELIVERIES);
}

static void on_interest(Account *account, unsigned from, const InterestItem *item) {
    Slice subject = slice_from(item->text, item->subject_len);
    Slice queue = slice_from(item->text + item->subject_len, item->queue_len);
    interest_change_remote(&account->interest, subject, queue, from, item->denials, item->delta);
    shared_unref(item->denials);
    if (item->item.flag)
        account_count_unrouted(account, subject, queue, item->delta);
    account->bus->is_losing = item->is_lost;
    watches_tell_of_worker(account, subject, queue, item->delta);
    account->bus->is_losing = false;
    note_change_processed(account->bus, from, item);
}

static void on_stream_interest(Account *account, unsigned from, const InterestItem *item) {
    stream_interest_count(account, slice_from(item->text, item->subject_len), item->item.flag,
                          item->delta > 0);
    note_change_processed(account->bus, from, item);
}

static void on_message(Account *account, unsigned from, const MessageItem *item) {
    Bus *bus = account->bus;
    const char *subject = item->text + item->to_len, *reply = subject + item->subject_len;
    Message message = {
        .subject = slice_from(subject, item->subject_len),
        .reply = slice_from(reply, item->reply_len),
        .headers = slice_from(item->headers, item->headers_len),
        .payload = slice_from(item->payload, item->payload_len),
        .owner = item->owner,
        .origin = item->origin,
        .via = item->via,
        .sent_after_ns = item->sent_after_ns,
        .generation = item->generation,
        .author = item->author,
    };
    if (item->trace)
        message.trace = trace_part_new(bus->home, item->trace, from, item->is_trace_only);
    const bool is_taken =
        bus_deliver_from(account, from, slice_from(item->text, item->to_len), &message,
                         slice_from(reply + item->reply_len, item->picks_size));
    if (__builtin_expect(!is_taken, 0) && item->requester)
        unheard_return(account, from, item->requester, &message);

    if (message.trace)
        trace_release(message.trace);
    note_processed(bus, from, message_bytes(item), item->deliveries);
    shared_unref(item->owner);
}

static void on_credit(Bus *bus, unsigned from, const CreditItem *item) {
    Peer *peer = &bus->exchange.peers[from];
    ASSERT(peer->unprocessed.bytes >= item->load.bytes);
    peer->unprocessed.bytes -= item->load.bytes;
    peer->unprocessed.messages -= item->load.messages;
    peer->unprocessed.deliveries -= item->load.deliveries;
    peer->unprocessed.changes -= item->load.changes;
    if (peer->holds_input) /* even if it is still behind: consumers could keep it so for ever */
        worker_release_input(bus->home);
    peer->holds_input = false;
    peer->paced_bytes -=
        item->load.bytes < peer->paced_bytes ? item->load.bytes : peer->paced_bytes;
    bool has_drained =
        peer->was_congested && peer->unprocessed.bytes <= EXCHANGE_UNPROCESSED_BYTES / 2;
    if (has_drained || peer->was_behind)
        congestion_wake(bus);
    peer->was_congested &= !has_drained;
    peer->was_behind = false;
}

static void on_leaving(Exchange *exchange, unsigned from, bool has_leaving_ports) {
    Peer *peer = &exchange->peers[from];
    exchange->peers_with_leaving_ports -= peer->has_leaving_ports;
    exchange->peers_with_leaving_ports += has_leaving_ports;
    peer->has_leaving_ports = has_leaving_ports;
}

static void on_item(Bus *bus, unsigned from, const Item *item) {
    Account *account = bus_account(bus, item->account);
    switch ((ItemKind)item->kind) {
    case ITEM_INTEREST:
        on_interest(account, from, (const void *)item);
        return;
    case ITEM_STREAM_INTEREST:
        on_stream_interest(account, from, (const void *)item);
        return;
    case ITEM_STREAM_COMES:
        watches_tell_of_stream(account);
        return;
    case ITEM_LEAVING:
        on_leaving(&bus->exchange, from, item->flag);
        return;
    case ITEM_MESSAGE:
        on_message(account, from, (const void *)item);
        return;
    case ITEM_CREDIT:
        on_credit(bus, from, (const void *)item);
        return;
    case ITEM_CONGESTION: {
        const CongestionItem *congestion = (const void *)item;
        if (congestion->of_stream)
            bus->exchange.peers[from].paced_bytes = EXCHANGE_PACED_BYTES;
        congestion_on_report(account, from, slice_from(congestion->text, congestion->to_len),
                             congestion->of_stream, item->flag);
        return;
    }
    }
    ASSERT(item->kind <= ITEM_CONGESTION);
}

static void drop_item(const Item *item) {
    if (item->kind == ITEM_MESSAGE)
        shared_unref(((const MessageItem *)(const void *)item)->owner);
    else if (item->kind == ITEM_INTEREST)
        shared_unref(((const InterestItem *)(const void *)item)->denials);
}

static void on_arrive(Worker *here, Mail *base) {
    ExchangeMail *mail = CONTAINER_OF(base, ExchangeMail, mail);
    Bus *bus = here->bus; /* NULL: freed, at the end of the process */
    for (MailPart *part = &mail->first, *next; part; part = next) {
        next = part->next;
        for (uint32_t at = 0; at < part->used;) {
            const Item *item = (const void *)(part->bytes + at);
            if (bus)
                on_item(bus, mail->from, item);
            else
                drop_item(item);
            at += item->size;
        }
        if (part != &mail->first)
            mem_free(part);
    }
    mem_free(mail);
}
