/* What the files of hosting.h share, and what the rest of consumer/ tells them. */
#pragma once

#include "stream/consumer/consumer.h"
#include "stream/consumer/hosting.h"

/* A consumer with a stub is not started, and is in no index of filters. */
struct Stub {
    uint32_t host;        /* the number of that server; 0: it has released the consumer */
    bool is_reserved;     /* the host was asked to create it, and has not reported it yet */
    bool is_bound;        /* push_bound, there */
    uint64_t waiting;     /* pulls, there */
    uint64_t run, number; /* of the report that brought its config */
    uint64_t unhosted_ns; /* mono; 0, or since when it is reserved or its host is gone */
};

/* Another replica's server that has sent reports. */
typedef struct Host {
    uint32_t server;
    uint64_t run, number;    /* of its last report */
    uint64_t complete_since; /* it has reported all of its consumers from that number on */
    uint64_t epoch;          /* of the link, when this server last looked (ReplicaWire.epoch) */
    uint64_t heard_ns;
} Host;

/* What a sweep reports of the consumers that this server hosts. */
typedef enum Reported { REPORT_NOTHING, REPORT_CHANGES, REPORT_ALL } Reported;

/* Exists while the stream has hosted consumers, stubs or waiting calls here, and a little longer.
 */
struct Hosting {
    Stream *stream;
    Timer tick;
    uint64_t used_ns, hurry_until_ns;
    uint64_t applied, unfit_ns; /* a follower's index at the last tick; 0, or since when it lags */
    bool is_in_directory;       /* StreamRef.hosts_consumers */

    /* A sweep visits all consumers after each tick, in steps. */
    Task sweep;
    size_t unswept; /* all.at below this index */
    Reported reported;
    bool has_hosted, has_orphans; /* as far as it has come */

    /* hosting_report.c */
    uint64_t run, number; /* a random id of this struct; of its last report */
    uint64_t sweep_since, complete_since;
    uint64_t sent_ns, changes_ns;
    uint64_t contacts; /* a hash of the term, the members and their links */
    bool is_asked;     /* for all consumers */
    Buf items;         /* of the next report */
    VEC(Host) hosts;

    /* hosting_call.c */
    List waits;
    Task wake;
    Timer poll;
};

typedef enum HostState {
    HOST_SERVES,
    HOST_SILENT,  /* its link is up, and nothing comes */
    HOST_GONE,    /* its link has closed, it has restarted, or it has released the consumer */
    HOST_DELETED, /* the consumer, and the report of that was lost */
} HostState;

static inline Hosting *hosting_of(const Stream *stream) {
    return stream->consumers->hosting;
}
static inline ConsumerSet *hosting_set(const Stream *stream) {
    return stream->consumers->local ? stream->consumers->local : stream->serving;
}

/* hosting.c */
/* Whether such a consumer may be served by a follower. */
bool hosting_takes(const ConsumerSet *set, const ConsumerConfig *config);
bool consumer_is_hosted(const Consumer *consumer);
Hosting *hosting_need(Stream *stream);
/* This is called for Stream.consumers, as that is freed. */
void hosting_free(ConsumerSet *consumers);
void hosting_tick_soon(Hosting *hosting);
/* The consumer is new, or has a new config. Before its client hears of that. */
void hosting_on_change(Consumer *consumer);
/* It is about to be deleted. */
void hosting_on_remove(Consumer *consumer);
/* A follower has applied an entry of that consumer: a logged one replaces a local one. */
void hosting_on_entry(ConsumerSet *consumers, Slice name);
/* The leader serves a stub's consumer from now on. An ordered consumer's client is made to resume.
 */
void hosting_take_over(Consumer *stub);
/* This takes over a consumer that enters the log. Its client resumes only if the host can have
 * delivered messages since its last report. */
void hosting_take_for_log(Consumer *stub);
/* Leaves a gap in the delivery numbers of an ordered consumer that has delivered something, so that
 * none fits what its client has from a former host. False: it is no such consumer. */
bool hosting_skip_numbers(Consumer *consumer);
/* Tells all workers; is_stale: a consumer was created without a leader. */
void hosting_tell_directory(Hosting *hosting, bool hosts_consumers, bool is_stale);

/* hosting_report.c */
typedef enum ItemKind { ITEM_WHOLE, ITEM_NUMBERS, ITEM_RELEASED, ITEM_REMOVED } ItemKind;
/* Adds to the next report. A long one goes at once. */
void hosting_add_item(Hosting *hosting, Consumer *consumer, ItemKind kind);
/* This adds ITEM_NUMBERS, if these have changed since the consumer's last item. */
void hosting_add_changes(Hosting *hosting, Consumer *consumer);
/* Sends the items to all other replicas. */
void hosting_send_report(Hosting *hosting);
void hosting_begin_reports(Hosting *hosting);
void hosting_end_reports(Hosting *hosting);
HostState hosting_state_of(const Consumer *stub);
/* From the account's home. Copies the request, which may be lost. */
void hosting_send(const Stream *stream, const RemoteServer *to, const RemoteRequest *request);

/* hosting_call.c */
void hosting_waits_init(Hosting *hosting);
void hosting_waits_done(Hosting *hosting);
/* A follower has applied an entry. */
void hosting_on_applied(Hosting *hosting);
/* The server that is to host the new consumer of that call; 0: this one. */
uint32_t hosting_choose(const ConsumerSet *set, const ConsumerConfig *config, const ApiCall *call);
/* Reserves the name, and passes call to that server. Takes call. */
void hosting_delegate(ConsumerSet *set, const ConsumerConfig *config, Slice name, uint32_t host,
                      ApiCall *call);
