/* Requests: what a front end asks of JetStream in one account. They go over the bus like a
 * client's, so the streams may be on this server, in its cluster or behind a leafnode. No user's
 * permissions are checked.
 *
 * Each request ends exactly once, with its answer or with an error, and never inside the call that
 * made it or inside a delivery of the bus. */
#pragma once

#include "bus/request.h"

enum { REQUESTS_ASKER_LEN = 8 };

/* The errors of the JetStream API that callers tell apart. */
enum {
    CODE_NO_CONSUMER = 10014,
    CODE_NO_MESSAGE = 10037,
    CODE_NO_SEQUENCE = 10043,
    CODE_DELETE_FAILED = 10057,
    CODE_STREAM_EXISTS = 10058,
    CODE_NO_STREAM = 10059,
    CODE_WRONG_SEQUENCE = 10071,
    CODE_WRONG_SEQUENCE_IN_FLIGHT = 10164,
};

typedef struct Requests {
    Inbox inbox;
    char asker[REQUESTS_ASKER_LEN];
    Slice domain; /* of the API; empty = the account's own JetStream */
    uint64_t timeout_ns;
    size_t calls; /* of the API, heard and not answered */
    bool has_seen_jetstream;
} Requests;

/* Work in steps: task runs whenever the job has nothing more to wait for. */
typedef struct Job {
    Requests *requests;
    unsigned pending;
    unsigned unheard; /* its later requests stay behind these */
    Task task;
} Job;

/* All of it is borrowed for the turn. */
typedef struct Answer {
    Slice error;                     /* empty = none */
    int64_t code;                    /* of the error; 0 when JetStream did not answer */
    uint64_t seq;                    /* of the message that was stored or loaded */
    Slice domain;                    /* where it was stored */
    Slice subject, headers, payload; /* of a loaded message */
    Slice config;                    /* of a stream: JSON */
    Slice subjects;                  /* of a stream: one page, a JSON object */
    uint64_t total;                  /* of subjects on all pages */
    Slice keys;                      /* of HW.KEYS: one page, a JSON array */
    Slice last_key;                  /* of that page; empty = no page follows */
} Answer;

/* May be NULL wherever one is passed. */
typedef void OnAnswer(void *cookie, const Answer *answer);

/* Answers come to "<prefix><asker>.<kind>.<number>". domain is borrowed until requests_done. */
void requests_init(Requests *requests, Worker *home, Account *account, const char *prefix,
                   Slice domain, uint64_t timeout_ns);
/* After workers_join: open requests are dropped. */
void requests_done(Requests *requests);
/* Whether this server or its cluster has the stream and answers for it, so that the extensions of
 * the API can be used. */
bool requests_reach_own_stream(const Requests *requests, const char *stream);
/* Publishes without waiting for anything. */
void requests_tell(Requests *requests, Slice subject, Slice payload);

void answer_parse(Slice json, Arena *arena, Answer *out);
/* An element of Answer.keys as a loaded message. False: only its subject is known. */
bool answer_parse_key(Slice json, Arena *arena, Answer *out);
/* How often a consumer has delivered a message, and its sequence in the stream. */
bool ack_subject_parse(Slice ack, uint64_t *out_count, uint64_t *out_seq);
/* The member of a JSON object that was checked; empty = none. */
Slice json_member(Slice object, Slice name);
/* Text that lives for the turn. */
Slice turn_printf(Worker *home, const char *format, ...) __attribute__((format(printf, 2, 3)));

void job_init(Job *job, Requests *requests, void (*run)(Task *task));
static inline Worker *job_home(const Job *job) {
    return job->requests->inbox.port.home;
}
/* The job waits for something else than a request, until job_release. */
void job_hold(Job *job);
void job_release(Job *job);
/* Its task runs in this turn, whether or not it waits. */
void job_wake(Job *job);

/* Calls the API; format is the subject behind "$JS.API.". */
void job_call(Job *job, OnAnswer *done, void *cookie, Slice body, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
/* Publishes to a stream. kind: tokens of the reply subject. Stores keep their order. */
void job_store(Job *job, OnAnswer *done, void *cookie, Slice kind, const Message *message);
/* The last message of a subject. */
void job_load(Job *job, OnAnswer *done, void *cookie, const char *stream, Slice subject);
void job_delete(Job *job, OnAnswer *done, void *cookie, const char *stream, uint64_t seq);
