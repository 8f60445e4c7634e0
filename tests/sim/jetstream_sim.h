/* A server's streams without its listeners: workers, bus, API, journal, log and checkpoints as they
 * are, stepped in one thread, on a simulated disk and clock. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct Stream;

enum { SIM_WATCHERS = 2, SIM_INBOXES_MAX = 32, SIM_BINDS_MAX = 4 };

typedef struct SimMsg { /* what came for "_INBOX.x", "_INBOX.p", "_INBOX.f.>" */
    char *subject, *reply, *headers, *payload;
    unsigned watcher;
    unsigned inbox; /* it came for "_INBOX.r.<inbox - 1>"; 0 = for another one */
} SimMsg;

typedef struct SimOptions { /* 0 = as small as makes sense */
    unsigned workers;
    uint64_t segment_bytes, checkpoint_bytes;
    uint64_t blob_bytes_min; /* 0 = as the server: none */
    uint64_t clean_ns;
    bool has_advisories; /* those of consumers come too, beside what is asked for */
    bool is_replicated;  /* streams behave as if other servers had copies */
    unsigned inboxes;    /* "_INBOX.r.0" and so on, SIM_INBOXES_MAX at most */
} SimOptions;

/* What is said and done from now on concerns the server of this machine (machine_sim.h). */
void sim_enter(unsigned machine);

/* For what the simulation itself does at random: in which turn a job of offload runs; whether the
 * store is encrypted. */
void sim_seed(uint64_t seed);
/* Opens what is on the simulated disk. False: the store refused to open. */
bool sim_open(const SimOptions *options);
/* Records that were moved since it was opened. */
uint64_t sim_moved(void);
/* Bytes of frames that were written, since the start. */
uint64_t sim_framed(void);
/* As it would end when the process dies: nothing that waits is committed. Also in order, when the
 * disk works. Jobs that wait are run before. */
void sim_close(void);
/* All streams lose the lead in the so manieth turn from now (0: not any more), and only apply what
 * is on its way. Nothing happens to those that are not replicated. */
void sim_lose_lead_after(unsigned turns);
/* False: it was lost. */
bool sim_leads(void);
/* They lead again. As after a start, everybody hears and nobody listens, and what came is gone. */
void sim_lead_again(void);
/* In the order in which they were made. */
void sim_each_stream(void (*each)(struct Stream *stream, void *cookie), void *cookie);
/* A write or sync failed: nothing is accepted until the store is opened again. */
bool sim_is_failed(void);
/* The files may still hold an erased message. */
bool sim_is_erasing(void);

/* Publishes in the account from worker 0. headers: "Name: value\r\n" lines or "". */
void sim_tell(const char *subject, const char *reply, const char *headers, const char *payload);
/* Turns and commits until nothing happens any more, jobs of offload among them. */
void sim_run(void);
/* This works like sim_run, but jobs may be left for later. */
void sim_run_some(void);
/* Publishes with reply "_INBOX.x" and runs until the answer came; NULL when there is none. Jobs may
 * be left for later. Borrowed until the next call. */
const SimMsg *sim_ask(const char *subject, const char *headers, const char *payload);
/* The next message that came since it was last asked for; NULL when there is none. */
const SimMsg *sim_next(void);
/* This returns what came for "_INBOX.w0" and "_INBOX.w1", and watcher says which. */
const SimMsg *sim_next_watched(void);
/* Somebody listens on "bind.<n>", or not any more; nobody does after a start. */
void sim_listen(unsigned n, bool is_heard);
/* What an answer says: the number behind key ("\"seq\":"), UINT64_MAX when there is none; that it
 * came and is no error. text, answer: may be NULL. */
uint64_t number_after(const char *text, const char *key);
bool has_succeeded(const char *answer);
/* Somebody hears "_INBOX.r.<n>", which is so after a start, or not any more. */
void sim_hear(unsigned n, bool is_heard);
/* Drops what came, but not what watchers got. */
void sim_forget(void);
