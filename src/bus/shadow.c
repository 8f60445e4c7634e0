#include "bus/shadow.h"

#include "bus/bus_private.h"
#include "bus/denials.h"
#include "bus/trace_report.h"
#include "proto/subject.h"

void shadows_init(Bus *bus) {
    bus->imports.plain_denials = denials_new_for_shadow(NULL, 0);
}

void shadows_done(Bus *bus) {
    uint64_t original;
    void *first;
    for (size_t i = 0; map64_next(&bus->imports.shadows, &i, &original, &first);)
        for (const Sub *sub = first; sub; sub = sub_link(sub)->next)
            shared_unref(sub_link(sub)->denials);
    map64_done(&bus->imports.shadows);
    shared_unref(bus->imports.plain_denials);
}

/* ---- coming and going ---- */

/* Other servers of the cluster make the shadows of their own clients. The server's own services
 * never listen to another account. */
static bool may_have_shadows(const Sub *sub) {
    PortKind kind = sub->port->ops->kind;
    return !(sub->flags & (SUB_LOCAL | SUB_SHADOW | SUB_IMPORT)) && kind != PORT_PEER &&
           kind != PORT_API && kind != PORT_SYSTEM &&
           !((sub->flags & SUB_SERVER) && slice_starts_with(sub_subject(sub), LIT("$LDS.")));
}

/* The exporter's name for what both the import and a pattern of the importer cover, in the turn's
 * arena; empty: nothing. The two overlap. */
static Slice remote_overlap(const Import *import, Slice pattern) {
    Slice local = renaming_local_pattern(import->renaming);
    Bus *bus = import->importer->bus;
    Buf both = scratch_take(&bus->imports), room = scratch_take(&bus->imports);
    subject_write_overlap(&both, pattern, local);
    Slice remote =
        arena_copy(bus->home->turn, renaming_to_remote(import->renaming, buf_slice(&both), &room));
    scratch_return(&bus->imports, both);
    scratch_return(&bus->imports, room);
    return remote;
}

typedef struct Translation {
    const Import *import;
    VEC(Denial) denials;
} Translation;

static void translate(void *cookie, Denial denial) {
    Translation *translation = cookie;
    if (!subject_overlaps(denial.subject, renaming_local_pattern(translation->import->renaming)))
        return;
    denial.subject = remote_overlap(translation->import, denial.subject);
    if (denial.subject.len)
        vec_push(&translation->denials, denial);
}

/* In the exporter's names, for workers that choose a member of a queue group. */
static Shared *denials_of(const Sub *original, const Import *import) {
    Translation all = {.import = import};
    if (sub_denials(original))
        denials_each(sub_denials(original), translate, &all);
    Shared *denials = all.denials.len ? denials_new_for_shadow(all.denials.at, all.denials.len)
                                      : shared_ref(import->importer->bus->imports.plain_denials);
    vec_done(&all.denials);
    return denials;
}

void shadows_renew(Sub *original) {
    Account *account = sub_account(original);
    Sub *first = NULL;
    if (!may_have_shadows(original))
        return;
    Positions found =
        subject_tree_overlapping(&account->imports.stream_patterns, sub_subject(original));
    for (size_t i = 0; i < found.len; i++) {
        Import *import = account->imports.streams.at[found.at[i]];
        Slice subject = remote_overlap(import, sub_subject(original));
        if (subject.len == 0 || subject.len > UINT16_MAX)
            continue;
        const SubLink link = {import, original, first, denials_of(original, import)};
        first = sub_add_linked(import->exporter, original->port, subject,
                               queue_name(sub_queue(original)), SUB_SHADOW | SUB_FILTERED, &link);
    }
    vec_done(&found);
    if (original->flags & SUB_SHADOWED)
        shadows_remove(original);
    if (first) {
        original->flags |= SUB_SHADOWED;
        (void)map64_put(&account->bus->imports.shadows, (uintptr_t)original, first);
    }
}

void shadows_remove(Sub *original) {
    Sub *sub = map64_remove(&original->port->home->bus->imports.shadows, (uintptr_t)original);
    original->flags &= (uint8_t)~SUB_SHADOWED;
    while (sub) {
        const SubLink link = *sub_link(sub);
        sub_remove(sub);
        shared_unref(link.denials);
        sub = link.next;
    }
}

typedef VEC(Sub *) Subs;

static void collect(void *cookie, Sub *sub) {
    vec_push((Subs *)cookie, sub);
}

/* The order is random. In that of the walk, which is by hash, the shadows would all come to one end
 * of the exporter's table, and each would pass those before it. */
void shadows_renew_all(Account *account) {
    Subs subs = {0};
    account_each_sub(account, collect, &subs);
    while (subs.len) {
        const size_t i = (size_t)rand_below(&account->bus->home->rand, subs.len);
        shadows_renew(subs.at[i]);
        vec_remove_unordered(&subs, i);
    }
    vec_done(&subs);
}

/* ---- delivery ---- */

/* The message as the importer sees it; local: the importer's name of `to`. A consumer's message
 * keeps the subject that it was stored with. */
static inline Message imported(const Message *message, Slice to, Slice local) {
    Message seen = *message;
    seen.from = NULL;
    if (local.ptr != to.ptr && (to.ptr == seen.subject.ptr || slice_equal(to, seen.subject))) {
        seen.subject = local;
        seen.broadcast_id = 0;
    }
    return seen;
}

/* False: the message is only traced, and the trace ends here. */
static bool cross_with_trace(const Import *import, Slice local, Message *seen) {
    bool is_only = seen->trace->is_only;
    trace_stream_export(seen->trace, import->importer, local);
    if (import->spec.allows_trace)
        return true;
    seen->trace = NULL;
    return !is_only;
}

void shadow_deliver(Sub *shadow, Slice to, const Message *message) {
    const SubLink *link = sub_link(shadow);
    Sub *original = link->original;
    Port *port = shadow->port;
    Imports *imports = &port->home->bus->imports;
    Buf room = scratch_take(imports);
    Slice local = renaming_to_local(link->import->renaming, to, &room);
    Message seen = imported(message, to, local);
    if (port->ops->kind == PORT_STREAM)
        seen.author = author_of(AUTHOR_ACCOUNT, account_name(link->import->exporter));
    if ((seen.trace == NULL || cross_with_trace(link->import, local, &seen)) &&
        sub_may_have(original, local, &seen, NULL) &&
        (seen.trace == NULL || trace_port(seen.trace, shadow, &seen, NULL))) {
        original->delivered++;
        port->ops->deliver(port, original, &seen);
    }
    scratch_return(imports, room);
}

/* A hub gets from each server of our cluster what that server's own clients and leafnodes send. */
const char *shadow_objection(const Sub *shadow, Slice to, const Message *message) {
    const SubLink *link = sub_link(shadow);
    Imports *imports = &shadow->port->home->bus->imports;
    if (shadow->port->ops->kind == PORT_HUB && (message->via & (VIA_PEER | VIA_HUB)))
        return "";
    Buf room = scratch_take(imports);
    Slice local = renaming_to_local(link->import->renaming, to, &room);
    Message seen = imported(message, to, local);
    const char *objection = forward_objection(link->original, local, &seen, NULL);
    scratch_return(imports, room);
    return objection;
}

/* The trace ends here: the leafnode would report to the exporter's subject in the importer's
 * account. */
void shadow_forward(const Sub *shadow, const Forwarding *forwarding) {
    const Import *import = sub_link(shadow)->import;
    Port *port = shadow->port;
    Imports *imports = &port->home->bus->imports;
    Buf room = scratch_take(imports);
    Slice local = renaming_to_local(import->renaming, forwarding->to, &room);
    Message seen = imported(forwarding->message, forwarding->to, local);
    bool is_only_traced = seen.trace && seen.trace->is_only;
    if (seen.trace) {
        trace_stream_export(seen.trace, import->importer, local);
        seen.headers = trace_switch_off(seen.headers, port->home->turn);
        seen.trace = NULL;
    }
    if (!is_only_traced)
        port->ops->forward(
            port, &(Forwarding){local, &seen, NULL, forwarding->queues, forwarding->queue_count});
    scratch_return(imports, room);
}
