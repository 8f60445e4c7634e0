#include "auth/hash_checks.h"

#include <openssl/crypto.h>
#include <sodium.h>
#include <string.h>

#include "auth/auth.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/list.h"
#include "base/map.h"
#include "base/mem.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "io/offload.h"
#include "io/process.h"
#include "io/thread.h"

enum { DIGEST_BYTES = crypto_auth_hmacsha256_BYTES, KEY_BYTES = crypto_auth_hmacsha256_KEYBYTES };

/* An answer, found by the keyed digest of hash and secret. */
typedef struct Answer {
    Link link;
    uint64_t until_ns;
    uint8_t digest[DIGEST_BYTES];
} Answer;

/* An LRU cache of good or of bad passwords. */
typedef struct Answers {
    Map by_digest;
    List oldest_first;
    size_t max;
    uint64_t kept_ns;
} Answers;

/* The checks of one user name and address. The ring serves these queues round robin. No queue gets
 * all threads, or two slow guesses would hold up every login: one that has its share leaves the
 * ring. */
typedef struct AskerQueue {
    Link link;
    List waiting; /* HashCheck, oldest first; not empty in the ring */
    unsigned running;
    uint64_t who;
} AskerQueue;

struct HashChecks {
    Worker *home; /* the main one */
    /* A thread cannot take back the priority that it gave up, so there are two pools. */
    Offload *yielding, *prompt;
    const HashCheck *on_prompt; /* what the one prompt thread runs, or NULL */
    unsigned threads, running;
    List on_threads; /* HashCheck: as many as are running */
    size_t waiting;
    bool is_stopped;
    uint8_t key[KEY_BYTES]; /* immutable: any worker reads it */
    Answers good, bad;      /* wrong guesses never push out good ones */
    Map64 queues;           /* who -> AskerQueue, while it has a check waiting or running */
    List ring;
};

typedef enum AskerState { ASKER_WAITS, ASKER_HUNG_UP, ASKER_GONE } AskerState;

/* Belongs to the worker that asked, then to the main one, to a thread, and back the same way. */
struct HashCheck {
    OffloadJob job;
    Mail mail;
    Link link;
    HashChecks *checks;
    Worker *asker_home;
    AtomicCount asker; /* AskerState; set on the asker's worker only */
    HashQuestion question;
    uint64_t who;
    uint8_t digest[DIGEST_BYTES];
    bool matches;
    size_t secret_end; /* of bytes: what is to be wiped */
    char bytes[];
};

static void answers_init(Answers *answers, size_t max, uint64_t kept_ns) {
    list_init(&answers->oldest_first);
    answers->max = max;
    answers->kept_ns = kept_ns;
}

static Slice digest_slice(const uint8_t *digest) {
    return slice_from((const char *)digest, DIGEST_BYTES);
}

static void forget(Answers *answers, Answer *answer) {
    (void)map_remove(&answers->by_digest, digest_slice(answer->digest));
    list_remove(&answer->link);
    mem_free(answer);
}

static void answers_done(Answers *answers) {
    LIST_FOR_EACH(link, &answers->oldest_first)
    forget(answers, CONTAINER_OF(link, Answer, link));
    map_done(&answers->by_digest);
}

/* Also evicts the expired answers. */
static bool answers_know(Answers *answers, const uint8_t *digest, uint64_t now_ns) {
    LIST_FOR_EACH(link, &answers->oldest_first) {
        Answer *oldest = CONTAINER_OF(link, Answer, link);
        if (oldest->until_ns > now_ns)
            break;
        forget(answers, oldest);
    }
    Answer *answer = map_get(&answers->by_digest, digest_slice(digest));
    if (answer == NULL)
        return false;
    answer->until_ns = now_ns + answers->kept_ns;
    list_remove(&answer->link);
    list_push_back(&answers->oldest_first, &answer->link);
    return true;
}

static void answers_add(Answers *answers, const uint8_t *digest, uint64_t now_ns) {
    if (answers_know(answers, digest, now_ns))
        return;
    if (answers->by_digest.len >= answers->max)
        forget(answers, CONTAINER_OF(answers->oldest_first.next, Answer, link));
    Answer *answer = mem_zalloc(sizeof *answer);
    memcpy(answer->digest, digest, DIGEST_BYTES);
    answer->until_ns = now_ns + answers->kept_ns;
    list_push_back(&answers->oldest_first, &answer->link);
    (void)map_put(&answers->by_digest, digest_slice(answer->digest), answer);
}

HashChecks *hash_checks_new(Worker *main, unsigned threads) {
    HashChecks *checks = mem_zalloc(sizeof *checks);
    checks->yielding = offload_new(threads);
    checks->prompt = offload_new(1);
    checks->home = main;
    checks->threads = threads;
    process_random(checks->key, sizeof checks->key);
    answers_init(&checks->good, 16 * 1024, 5 * 60 * (uint64_t)NS_PER_S);
    answers_init(&checks->bad, 1024, 60 * (uint64_t)NS_PER_S);
    list_init(&checks->ring);
    list_init(&checks->on_threads);
    return checks;
}

void hash_checks_stop(HashChecks *checks) {
    if (checks == NULL)
        return;
    checks->is_stopped = true;
    offload_stop(checks->yielding);
    offload_stop(checks->prompt);
}

static void check_free(HashCheck *check) {
    OPENSSL_cleanse(check->bytes, check->secret_end);
    mem_free(check);
}

void hash_checks_free(HashChecks *checks) {
    uint64_t who;
    void *value;
    if (checks == NULL)
        return;
    /* The main worker stopped before it took these results. */
    LIST_FOR_EACH(link, &checks->on_threads)
    check_free(CONTAINER_OF(link, HashCheck, link));
    for (size_t i = 0; map64_next(&checks->queues, &i, &who, &value);) {
        AskerQueue *queue = value;
        LIST_FOR_EACH(link, &queue->waiting)
        check_free(CONTAINER_OF(link, HashCheck, link));
        mem_free(queue);
    }
    answers_done(&checks->good);
    answers_done(&checks->bad);
    map64_done(&checks->queues);
    OPENSSL_cleanse(checks->key, sizeof checks->key);
    mem_free(checks);
}

/* ---- on the worker that asked ---- */

static void answer_arrives(Worker *here, Mail *mail) {
    HashCheck *check = CONTAINER_OF(mail, HashCheck, mail);
    const HashQuestion *question = &check->question;
    (void)here;
    if (atomic_count_get(&check->asker) != ASKER_GONE)
        question->done(question->asker, question, check->matches);
    check_free(check);
}

void hash_check_leave(HashCheck *check) {
    if (check != NULL)
        atomic_count_set(&check->asker, ASKER_HUNG_UP);
}

void hash_check_drop(HashCheck *check) {
    if (check != NULL)
        atomic_count_set(&check->asker, ASKER_GONE);
}

static void question_arrives(Worker *here, Mail *mail);

HashCheck *hash_checks_ask(HashChecks *checks, Worker *home, const HashQuestion *question) {
    size_t hash_len = question->hash.len;
    size_t secret_end = sizeof hash_len + hash_len + question->secret.len;
    HashCheck *check =
        mem_zalloc(sizeof *check + secret_end + question->user.len + question->address.len);
    char *to = check->bytes;

    /* The length keeps hash and secret apart in the digest. */
    (void)bytes_keep(&to, slice_from((const char *)&hash_len, sizeof hash_len));
    check->question = *question;
    check->question.hash = bytes_keep(&to, question->hash);
    check->question.secret = bytes_keep(&to, question->secret);
    Slice who = slice_from(to, question->user.len + question->address.len);
    check->question.user = bytes_keep(&to, question->user);
    check->question.address = bytes_keep(&to, question->address);
    check->secret_end = secret_end;
    check->who = hash_slice(who);
    (void)crypto_auth_hmacsha256(check->digest, (uint8_t *)check->bytes, secret_end, checks->key);
    check->checks = checks;
    check->asker_home = home;
    check->mail.arrive = question_arrives;
    worker_post(home, checks->home, &check->mail);
    return check;
}

/* ---- on the main worker ---- */

static void answer(HashCheck *check, bool matches) {
    check->matches = matches;
    check->mail.arrive = answer_arrives;
    worker_post(check->checks->home, check->asker_home, &check->mail);
}

static AskerQueue *queue_of(HashChecks *checks, uint64_t who) {
    AskerQueue *queue = map64_get(&checks->queues, who);
    if (queue == NULL) {
        queue = mem_zalloc(sizeof *queue);
        queue->who = who;
        list_init(&queue->waiting);
        link_init(&queue->link);
        (void)map64_put(&checks->queues, who, queue);
    }
    return queue;
}

/* After any change: puts the queue into the ring if it may have a thread, and frees it if it is
 * empty. */
static void queue_settle(HashChecks *checks, AskerQueue *queue) {
    unsigned share = checks->threads > 1 ? checks->threads - 1 : 1;
    bool has_waiting = !list_is_empty(&queue->waiting);
    if (has_waiting && queue->running < share) {
        if (!link_is_listed(&queue->link))
            list_push_back(&checks->ring, &queue->link);
        return;
    }
    list_remove(&queue->link);
    if (has_waiting || queue->running > 0)
        return;
    (void)map64_remove(&checks->queues, queue->who);
    mem_free(queue);
}

/* A client that has only hung up may have sent publishes after its CONNECT, so its check runs if no
 * other waits. */
static bool is_abandoned(const HashChecks *checks, const HashCheck *check) {
    uint64_t asker = atomic_count_get(&check->asker);
    return asker == ASKER_GONE || (asker == ASKER_HUNG_UP && checks->waiting > 0);
}

/* True when there is nothing to compute. */
static bool answer_at_once(HashChecks *checks, HashCheck *check) {
    uint64_t now_ns = checks->home->now_ns;
    if (answers_know(&checks->good, check->digest, now_ns))
        answer(check, true);
    else if (is_abandoned(checks, check) || answers_know(&checks->bad, check->digest, now_ns))
        answer(check, false);
    else
        return false;
    return true;
}

static void run(OffloadJob *job) {
    HashCheck *check = CONTAINER_OF(job, HashCheck, job);
    check->matches = auth_hash_matches(check->question.hash, check->question.secret);
}

static void run_yielding(OffloadJob *job) {
    thread_give_way();
    run(job);
}

static void pump(HashChecks *checks);

static void on_checked(Worker *here, OffloadJob *job) {
    HashCheck *check = CONTAINER_OF(job, HashCheck, job);
    HashChecks *checks = check->checks;
    AskerQueue *queue = queue_of(checks, check->who);
    list_remove(&check->link);
    if (checks->on_prompt == check)
        checks->on_prompt = NULL;
    checks->running--;
    queue->running--;
    queue_settle(checks, queue);
    answers_add(check->matches ? &checks->good : &checks->bad, check->digest, here->now_ns);
    answer(check, check->matches);
    pump(checks);
}

/* answer_at_once has just evicted the wrong passwords that are older than a minute. */
static void start(HashChecks *checks, HashCheck *check) {
    bool is_prompt = !checks->on_prompt && checks->bad.by_digest.len < HASH_CHECKS_WRONG_MAX;
    if (is_prompt)
        checks->on_prompt = check;
    checks->running++;
    list_push_back(&checks->on_threads, &check->link);
    check->job = (OffloadJob){
        .run = is_prompt ? run : run_yielding, .done = on_checked, .home = checks->home};
    offload_submit(is_prompt ? checks->prompt : checks->yielding, &check->job);
}

/* Starts waiting checks. One may be in the cache by now, or its client may be gone. */
static void pump(HashChecks *checks) {
    while (checks->running < checks->threads && !checks->is_stopped) {
        Link *first = list_pop_front(&checks->ring);
        if (first == NULL)
            return;
        AskerQueue *queue = CONTAINER_OF(first, AskerQueue, link);
        HashCheck *check = CONTAINER_OF(list_pop_front(&queue->waiting), HashCheck, link);
        checks->waiting--;
        bool is_answered = answer_at_once(checks, check);
        queue->running += !is_answered;
        queue_settle(checks, queue);
        if (!is_answered)
            start(checks, check);
    }
}

static void question_arrives(Worker *here, Mail *mail) {
    HashCheck *check = CONTAINER_OF(mail, HashCheck, mail);
    HashChecks *checks = check->checks;
    (void)here;
    if (answer_at_once(checks, check))
        return;
    AskerQueue *queue = queue_of(checks, check->who);
    list_push_back(&queue->waiting, &check->link);
    checks->waiting++;
    queue_settle(checks, queue);
    pump(checks);
}
