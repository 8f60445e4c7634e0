#include "cluster_transfers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_clients.h"
#include "jetstream_sim.h"

enum { TRANSFERS_MAX = 8192, BUCKETS_MAX = 3, LEGS_MAX = 6, WAIT_MS = 5000, TEXT_BYTES = 160 };

/* As the clients know it. */
typedef struct BankAccount {
    struct Pair *pair;
    Book *book;
    char subject[48];
    uint64_t seq, count; /* count: the balance without its sign */
} BankAccount;

typedef struct Pair {
    BankAccount accounts[2];
    unsigned losses; /* when it was opened */
    uint64_t count;  /* the highest that any client has seen in either account */
} Pair;

/* One account that a request writes or reads. */
typedef struct Leg {
    BankAccount *account;
    uint64_t expected; /* sequence */
    uint64_t count;    /* that it writes; of a read: the least that it may see */
    uint64_t seen;     /* by a read, which a silent leader and the next one may both answer */
} Leg;

typedef enum TransferState { SENT, STORED, REFUSED } TransferState;

struct Transfer {
    Leg legs[LEGS_MAX];
    unsigned leg_count;
    bool is_read, is_answered;
    TransferState state;
    uint64_t error;
};

TransferFaults transfer_faults;
static Transfer transfers[TRANSFERS_MAX];
static Pair *pairs[BOOKS_MAX][BOOKS_MAX];
static unsigned transfer_count, forgotten;

/* A stream that is written off may serve old data until it is deleted. */
static unsigned losses(void) {
    unsigned count = forgotten;
    for (unsigned i = 0; i < ledger.book_count; i++)
        count += ledger.books[i].is_written_off;
    return count;
}

void transfers_forget(void) {
    forgotten++;
}

static bool counts(const Pair *pair) {
    return pair->losses == losses() && book_is_live(pair->accounts[0].book) &&
           book_is_live(pair->accounts[1].book);
}

static Pair *pair_of(Book *one, Book *other) {
    Book *const books[] = {one < other ? one : other, one < other ? other : one};
    Pair **pair = &pairs[books[0]->number][books[1]->number];
    if (*pair && (*pair)->losses == losses())
        return *pair;
    *pair = mem_zalloc(sizeof **pair); /* requests under way point to the old one */
    (*pair)->losses = losses();
    for (unsigned i = 0; i < 2; i++) {
        BankAccount *account = &(*pair)->accounts[i];
        *account = (BankAccount){*pair, books[i]};
        (void)snprintf(account->subject, sizeof account->subject, "s%u.%s-%u-%u", books[i]->number,
                       i ? "from" : "to", books[!i]->number, losses());
    }
    return *pair;
}

static BankAccount *account_of(Book *own, Book *other) {
    return &pair_of(own, other)->accounts[own > other];
}

/* ---- requests ---- */

static Transfer *new_transfer(void) {
    ASSERT(transfer_count < TRANSFERS_MAX);
    return &transfers[transfer_count++];
}

static void send(unsigned via, const Transfer *transfer, const char *subject, const char *headers,
                 Slice payload) {
    char reply[32];
    (void)snprintf(reply, sizeof reply, "r.%u.t.%td", via, transfer - transfers);
    seed_tell("t%td via n%u: %s %.*s\n", transfer - transfers, via, subject, SLICE_ARG(payload));
    (void)server_publish(via, false,
                         &(Message){.subject = slice_of_text(subject),
                                    .reply = slice_of_text(reply),
                                    .headers = slice_of_text(headers),
                                    .payload = payload});
}

static void add_pair(Transfer *transfer, Pair *pair, Buf *body) {
    for (BankAccount *account = pair->accounts; account < pair->accounts + 2; account++) {
        buf_printf(body,
                   "%s{\"stream\":\"%s\",\"subject\":\"%s\",\"expected_seq\":%" PRIu64
                   ",\"headers\":{\"Count\":\"%" PRIu64 "\",\"By\":\"%td\"}}",
                   transfer->leg_count ? "," : "", account->book->name, account->subject,
                   account->seq, account->count + 1, transfer - transfers);
        transfer->legs[transfer->leg_count++] = (Leg){account, account->seq, account->count + 1};
    }
}

Transfer *transfer_send(unsigned via, Book *const *books, unsigned count) {
    Transfer *transfer = new_transfer();
    Buf body = {0};
    buf_append_lit(&body, "{\"ops\":[");
    if (count == 1)
        add_pair(transfer, pair_of(books[0], books[0]), &body);
    for (unsigned i = 0; i < count; i++)
        for (unsigned k = i + 1; k < count; k++)
            add_pair(transfer, pair_of(books[i], books[k]), &body);
    buf_append_lit(&body, "]}");
    send(via, transfer, "$JS.API.HW.TXN", "", buf_slice(&body));
    buf_done(&body);
    return transfer;
}

Transfer *transfer_put(unsigned via, Book *own, Book *other) {
    Transfer *put = new_transfer();
    BankAccount *account = account_of(own, other);
    char headers[TEXT_BYTES];
    put->legs[put->leg_count++] = (Leg){account, account->seq, account->count};
    (void)snprintf(headers, sizeof headers,
                   "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: %" PRIu64 "\r\nCount: %" PRIu64
                   "\r\nBy: %td\r\n\r\n",
                   account->seq, account->count, put - transfers);
    send(via, put, account->subject, headers, (Slice){0});
    return put;
}

/* A server that has missed the deletion of an earlier stream of that name answers plain gets from
 * that one. */
static Transfer *read_account(unsigned via, BankAccount *account, bool is_linearizable) {
    Transfer *read = new_transfer();
    const bool knows_stream = server_group_of(via, account->book->name) >= account->book->group;
    char subject[TEXT_BYTES];
    read->is_read = true;
    read->legs[read->leg_count++] =
        (Leg){account, .count = knows_stream || is_linearizable ? account->pair->count : 0};
    (void)snprintf(subject, sizeof subject, "$JS.API.DIRECT.GET.%s.%s", account->book->name,
                   account->subject);
    send(via, read, subject, is_linearizable ? "NATS/1.0\r\nHW-Linearizable: 1\r\n\r\n" : "",
         (Slice){0});
    return read;
}

Transfer *transfer_read(unsigned via, Book *own, Book *other, bool is_linearizable) {
    return read_account(via, account_of(own, other), is_linearizable);
}

void transfers_do_anything(unsigned via, Book *bucket) {
    Book *books[BUCKETS_MAX] = {bucket};
    unsigned count = 1, wanted = pick(5) ? 2 + pick(2) : 1, what = pick(10);
    for (unsigned i = 0, first = pick(BOOKS_MAX); i < ledger.book_count && count < wanted; i++) {
        Book *book = &ledger.books[(first + i) % ledger.book_count];
        if (book != bucket && book->kind == BOOK_BUCKET && book_is_live(book))
            books[count++] = book;
    }
    transfer_faults.asks_twice = pick(4) == 0;
    if (what < 6) {
        (void)transfer_send(via, books, count);
    } else if (what < 7) {
        (void)transfer_put(via, bucket, books[count - 1]);
    } else {
        Pair *pair = pair_of(bucket, books[count - 1]);
        (void)read_account(via, &pair->accounts[0], true);
        (void)read_account(via, &pair->accounts[1], true);
    }
}

bool transfer_is_answered(const Transfer *transfer) {
    return transfer->is_answered;
}

uint64_t transfer_wait(const Transfer *transfer) {
    for (uint64_t until_ms = world.now_ms + WAIT_MS;
         !transfer->is_answered && world.now_ms < until_ms;)
        world_step(WAIT_MS);
    return transfer->is_answered ? transfer->error : UINT64_MAX;
}

uint64_t transfer_count_read(const Transfer *read) {
    return read->legs[0].seen;
}

/* ---- answers ---- */

/* Until a transaction is answered, its streams abort it if those that have stored it are deleted.
 */
static bool is_whole(const Transfer *transfer) {
    for (unsigned i = 0; i < transfer->leg_count; i++)
        if (!counts(transfer->legs[i].account->pair))
            return false;
    return true;
}

static void check_rivals(const Transfer *transfer, const Leg *leg) {
    for (const Transfer *other = transfers; other < transfers + transfer_count; other++) {
        if (other == transfer || other->state != STORED || !(other->is_answered || is_whole(other)))
            continue;
        for (unsigned i = 0; i < other->leg_count; i++)
            if (other->legs[i].account == leg->account && other->legs[i].expected == leg->expected)
                seed_fail("t%td and t%td have both replaced %" PRIu64 " of %s", other - transfers,
                          transfer - transfers, leg->expected, leg->account->subject);
    }
}

static void note_state(Transfer *transfer, TransferState state) {
    if (transfer->state == state || !is_whole(transfer))
        return;
    if (transfer->state != SENT)
        seed_fail("t%td is stored and refused", transfer - transfers);
    transfer->state = state;
    for (unsigned i = 0; state == STORED && i < transfer->leg_count; i++)
        check_rivals(transfer, &transfer->legs[i]);
}

static void note_seen(BankAccount *account, uint64_t seq, uint64_t count) {
    if (seq > account->seq) {
        account->seq = seq;
        account->count = count;
    }
    if (count > account->pair->count)
        account->pair->count = count;
}

static void on_read(Transfer *read, const char *headers) {
    enum { NOT_FOUND = 404 };
    Leg *leg = &read->legs[0];
    if (read->error && (read->error != NOT_FOUND || !strstr(headers, "Message Not Found")))
        return;
    const uint64_t count = read->error ? 0 : number_after(headers, "Count: ");
    if (count < leg->count && counts(leg->account->pair))
        seed_fail("%s has had %" PRIu64 " transfers after %" PRIu64 " were seen: the sum is wrong",
                  leg->account->subject, count, leg->count);
    leg->seen = count;
    if (!read->error) {
        note_state(&transfers[number_after(headers, "By: ")], STORED);
        note_seen(leg->account, number_after(headers, "Nats-Sequence: "), count);
    }
    read->error = 0;
}

/* After a failed write, the entry of a publish may be on the disk all the same. */
static void on_written(Transfer *transfer, const char *payload) {
    if (transfer->error) {
        if (payload[0] && (transfer->leg_count > 1 || !strstr(payload, "write error on the log")))
            note_state(transfer, REFUSED);
        return;
    }
    note_state(transfer, STORED);
    for (const Leg *leg = transfer->legs; leg < transfer->legs + transfer->leg_count; leg++) {
        if ((payload = strstr(payload, "\"seq\":")) == NULL)
            seed_fail("the answer to t%td lacks a result", transfer - transfers);
        note_seen(leg->account, number_after(payload++, "\"seq\":"), leg->count);
    }
}

bool transfers_on_message(const Message *message) {
    if (!slice_starts_with(message->subject, LIT("r.")) ||
        slice_find_slice(message->subject, LIT(".t.")) >= message->subject.len)
        return false;
    Transfer *transfer = &transfers[client_token(message->subject, 3)];
    char *headers = slice_to_text(message->headers), *payload = slice_to_text(message->payload);
    seed_tell("  t%td: %.*s %s\n", transfer - transfers, (int)strcspn(headers, "\r"), headers,
              payload);
    if (transfer->is_answered && transfer->leg_count > 1)
        seed_fail("t%td gets two answers", transfer - transfers);
    transfer->is_answered = true;
    transfer->error = strstr(headers, "NATS/1.0 ")      ? number_after(headers, "NATS/1.0 ")
                      : strstr(payload, "\"err_code\"") ? number_after(payload, "\"err_code\":")
                                                        : 0;
    if (transfer->is_read)
        on_read(transfer, headers);
    else
        on_written(transfer, payload);
    mem_free(headers);
    mem_free(payload);
    return true;
}

/* ---- after the last fault ---- */

static void audit_pair(Pair *pair) {
    enum { TRIES = 2 }; /* after a rescue, the first may meet the fence of a part that is lost */
    Book *const books[] = {pair->accounts[0].book, pair->accounts[1].book};
    for (unsigned tries = 0; tries < TRIES; tries++) {
        for (unsigned i = 0; i < 3; i++) /* each is read after the other */
            if (transfer_wait(read_account(pick(world.count), &pair->accounts[i % 2], true)))
                seed_fail("%s cannot be read", pair->accounts[i % 2].subject);
        if (!transfer_wait(transfer_send(pick(world.count), books, books[0] == books[1] ? 1 : 2)))
            return;
    }
    seed_fail("%s and %s take no transfer", books[0]->name, books[1]->name);
}

void transfers_audit(void) {
    for (unsigned i = 0; i < ledger.book_count; i++)
        for (unsigned k = i; k < ledger.book_count; k++)
            if (pairs[i][k] && counts(pairs[i][k]))
                audit_pair(pairs[i][k]);
}
