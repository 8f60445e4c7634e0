#include "catalog/health/cluster_findings.h"

#include "catalog/health/diagnosis_text.h"
#include "catalog/health/risk_text.h"

enum { NAMES_MAX = 3 }; /* further streams of a finding are counted */

typedef struct Judge {
    const Diagnosis *diagnosis;
    OwnCheck *own;
    Buf text, next; /* of the finding that is being written */
} Judge;

static void add(Judge *judge, FindingKind kind, AwaitedList servers) {
    for (size_t i = 0; i == 0 || i < servers.count; i++)
        findings_add(&judge->own->findings, kind, servers.count ? servers.at[i].server : (Slice){0},
                     buf_slice(&judge->text), buf_slice(&judge->next));
    buf_clear(&judge->text);
    buf_clear(&judge->next);
}

static void add_of_server(Judge *judge, FindingKind kind, Slice server) {
    add(judge, kind, (AwaitedList){&(Awaited){.server = server}, 1});
}

/* NULL: that server has reported none. */
static const OwnFacts *facts_of(const ServerDiagnosis *server, const OwnCheck *own) {
    if (slice_equal(server->name, own->server))
        return &own->facts;
    return server->has_report ? &server->facts : NULL;
}

/* ---- servers ---- */

/* The caller frees list.at. */
static AwaitedList list_servers(const Diagnosis *diagnosis, Fault fault) {
    AwaitedList list = {mem_alloc((diagnosis->server_count + 1) * sizeof *list.at), 0};

    for (size_t i = 0; i < diagnosis->server_count; i++)
        if (diagnosis->servers[i].fault == fault)
            list.at[list.count++] = (Awaited){diagnosis->servers[i].name, fault};
    return list;
}

static void add_faulty_servers(Judge *judge) {
    for (Fault fault = FAULT_OFFLINE; fault < FAULT_KINDS; fault++) {
        const AwaitedList list = list_servers(judge->diagnosis, fault);
        if (list.count) {
            diagnosis_write_faults(&judge->text, list);
            diagnosis_write_server_remedy(&judge->next, judge->diagnosis, list);
            if (judge->next.len == 0)
                buf_append_lit(&judge->next, "Wait until it has caught up. If it does not, its log "
                                             "says why.");
            add(judge,
                fault == FAULT_OFFLINE || fault == FAULT_NO_LINK ? FINDING_SERVER_OFFLINE
                                                                 : FINDING_SERVER_UNFIT,
                list);
        }
        mem_free(list.at);
    }
}

static void add_broken_links(Judge *judge) {
    for (size_t i = 0; i < judge->diagnosis->broken_link_count; i++) {
        const BrokenLink *link = &judge->diagnosis->broken_links[i];
        buf_printf(&judge->text, "the link between %.*s and %.*s is broken", SLICE_ARG(link->one),
                   SLICE_ARG(link->other));
        buf_append_lit(&judge->next, MISSING_LINK_REMEDY);
        add(judge, FINDING_MISSING_LINK, (AwaitedList){(Awaited[]){{link->one}, {link->other}}, 2});
    }
}

static void add_unreachable_regions(Judge *judge) {
    const Diagnosis *diagnosis = judge->diagnosis;

    for (size_t i = 0; i < diagnosis->cluster_count; i++) {
        const Slice name = diagnosis->clusters[i].name;
        if (diagnosis->clusters[i].online)
            continue;
        buf_printf(&judge->text, "Cluster %.*s cannot be reached", SLICE_ARG(name));
        buf_append_lit(&judge->next, "If it is only cut off, it still serves its streams: repair "
                                     "the network. ");
        diagnosis_write_failover(&judge->next, diagnosis, name);
        add(judge, FINDING_REGION_UNREACHABLE, (AwaitedList){0});
    }
}

static void add_meta_problem(Judge *judge) {
    const Diagnosis *diagnosis = judge->diagnosis;

    if (diagnosis->meta == META_HAS_LEADER)
        return;
    if (diagnosis->meta == META_NO_MAJORITY) {
        buf_append_lit(&judge->text, "the cluster has no majority: ");
        diagnosis_write_faults(&judge->text, diagnosis->meta_awaited);
        diagnosis_write_majority_remedy(&judge->next, diagnosis);
    } else if (diagnosis->meta == META_NOT_JOINED) {
        buf_printf(&judge->text, "%.*s is not a member of the cluster",
                   SLICE_ARG(judge->own->server));
        buf_append_lit(&judge->next,
                       "Check its routes, or ask another server. If most servers have lost their "
                       "data, run `holdwater rescue --dry-run`, which finds the one that has it.");
    } else {
        buf_append_lit(&judge->text, "the servers have not elected a meta leader yet");
    }
    if (judge->next.len == 0)
        buf_append_lit(&judge->next, "Wait for the election. If none ends, the logs say why.");
    add(judge, FINDING_NO_META_LEADER, diagnosis->meta_awaited);
}

static void add_evacuated_servers(Judge *judge) {
    for (size_t i = 0; i < judge->diagnosis->server_count; i++) {
        const ServerDiagnosis *server = &judge->diagnosis->servers[i];
        if (!server->is_evacuated)
            continue;
        diagnosis_write_evacuation(&judge->text, server);
        diagnosis_write_evacuation_remedy(&judge->next, server);
        add_of_server(judge, FINDING_SERVER_EVACUATED, server->name);
    }
}

static void add_mixed_builds(Judge *judge) {
    const ServerDiagnosis *first = NULL;
    bool are_mixed = false, do_all_report = true;

    for (size_t i = 0; i < judge->diagnosis->server_count; i++) {
        const ServerDiagnosis *server = &judge->diagnosis->servers[i];
        if (!server->has_summary)
            continue;
        first = first ? first : server;
        are_mixed |= !slice_equal(server->identity.release, first->identity.release) ||
                     !slice_equal(server->identity.build, first->identity.build);
        do_all_report &= facts_of(server, judge->own) != NULL;
    }
    if (!are_mixed)
        return;
    buf_append_lit(&judge->text, "the servers run different builds");
    buf_append_lit(&judge->next, "Finish the upgrade.");
    if (!do_all_report)
        buf_append_lit(&judge->next, " Until then, only `holdwater status` has the warnings of "
                                     "servers up to release 0.4.");
    add(judge, FINDING_MIXED_BUILDS, (AwaitedList){0});
}

/* ---- logins ---- */

static const struct {
    const char *what;
    bool is_regional; /* each region may have its own */
} login_parts[LOGIN_PARTS] = {
    [LOGIN_USERS] = {"users, passwords or permissions", false},
    [LOGIN_S3] = {"keys in the s3 block", true},
    [LOGIN_MONITOR] = {"monitoring token", true},
    [LOGIN_ROUTE] = {"password for routes", true},
};

static bool lacks_majority(const Judge *judge, const ServerDiagnosis *server, LoginPart part) {
    const OwnFacts *facts = facts_of(server, judge->own);
    size_t all = 0, equal = 0;

    if (!facts || !facts->logins.of[part].is_set)
        return false;
    for (size_t i = 0; i < judge->diagnosis->server_count; i++) {
        const ServerDiagnosis *peer = &judge->diagnosis->servers[i];
        const OwnFacts *other = facts_of(peer, judge->own);
        if (!other || !other->logins.of[part].is_set ||
            (login_parts[part].is_regional && !slice_equal(peer->cluster, server->cluster)))
            continue;
        all++;
        equal += other->logins.of[part].value == facts->logins.of[part].value;
    }
    return 2 * equal <= all;
}

static void add_differing_logins(Judge *judge, LoginPart part) {
    for (size_t i = 0; i < judge->diagnosis->server_count; i++) {
        const ServerDiagnosis *server = &judge->diagnosis->servers[i];
        if (!lacks_majority(judge, server, part))
            continue;
        buf_printf(&judge->text, "the logins differ from other servers' (%s), so %s",
                   login_parts[part].what,
                   part == LOGIN_ROUTE ? "a server that restarts may be unable to join"
                                       : "an old one may still work");
        buf_append_lit(&judge->next,
                       "Give all servers the same logins, and reload each of them: the others "
                       "may be the ones that have the old logins.");
        add_of_server(judge,
                      part == LOGIN_ROUTE ? FINDING_ROUTE_PASSWORDS_DIFFER : FINDING_LOGINS_DIFFER,
                      server->name);
    }
}

/* ---- streams ---- */

static const char *plural(size_t count) {
    return count == 1 ? "" : "s";
}

/* "A > X, A > Y, A > Z and 7 more" */
static void write_names(Buf *out, const StreamSet *set) {
    size_t i = 0;

    for (; i < set->count && i < NAMES_MAX; i++)
        buf_printf(out, "%s%.*s > %.*s", i ? ", " : "", SLICE_ARG(set->named[i].account),
                   SLICE_ARG(set->named[i].name));
    if (set->count > i)
        buf_printf(out, " and %zu more", set->count - i);
}

static void add_streams(Judge *judge, StreamCondition condition) {
    static const FindingKind kinds[CONDITION_HEALTHY] = {
        FINDING_STREAM_OFFLINE, FINDING_STREAM_NO_QUORUM, FINDING_STREAM_HELD,
        FINDING_STREAM_UNDER_REPLICATED};
    const char *state = stream_condition_text(condition);
    size_t left = judge->diagnosis->counts[condition];

    for (const StreamCause *cause = judge->diagnosis->causes[condition]; cause;
         cause = cause->next) {
        const size_t count = cause->streams.count;
        buf_printf(&judge->text, "%zu stream%s %s: ", count, plural(count), state);
        diagnosis_write_cause(&judge->text, &cause->first);
        buf_append_lit(&judge->text, " (");
        write_names(&judge->text, &cause->streams);
        buf_append_char(&judge->text, ')');
        diagnosis_write_remedy(&judge->next, judge->diagnosis, &cause->first);
        if (judge->next.len == 0)
            buf_append_lit(&judge->next, "That ends by itself. If it does not, the logs say why.");
        add(judge, kinds[condition], cause->first.awaited);
        left -= count;
    }
    if (left == 0)
        return;
    buf_printf(&judge->text, "there %s %zu more stream%s %s", left == 1 ? "is" : "are", left,
               plural(left), state);
    buf_append_lit(&judge->next, "`holdwater status --json` has the cause and the remedy of each.");
    add(judge, kinds[condition], (AwaitedList){0});
}

static void add_risks(Judge *judge) {
    for (const Risk *risk = judge->diagnosis->risks; risk; risk = risk->next) {
        buf_printf(&judge->text, "%zu stream%s ", risk->streams.count, plural(risk->streams.count));
        risk_write_cause(&judge->text, risk);
        buf_append_lit(&judge->text, ": ");
        write_names(&judge->text, &risk->streams);
        buf_append(&judge->next, slice_of_text(risk_remedy(risk->kind)));
        add(judge, risk_finding(risk->kind), (AwaitedList){0});
    }
}

static void add_single_copies(Judge *judge) {
    const Diagnosis *diagnosis = judge->diagnosis;
    StreamSet set = {.count = diagnosis->single_copy_total};

    if (set.count == 0)
        return;
    for (size_t i = 0; i < diagnosis->single_copy_count && i < NAMES_MAX; i++) {
        set.named[i].account = diagnosis->single_copies[i].account;
        set.named[i].name = diagnosis->single_copies[i].name;
    }
    buf_printf(&judge->text, "%zu stream%s with one copy: ", set.count, plural(set.count));
    write_names(&judge->text, &set);
    diagnosis_write_single_copy_remedy(&judge->next, diagnosis);
    add(judge, FINDING_SINGLE_COPY, (AwaitedList){0});
}

/* ---- the whole ---- */

bool cluster_is_restoring(const Diagnosis *diagnosis, const OwnCheck *own) {
    RestoreStage stage = own->facts.restore;

    for (size_t i = 0; i < diagnosis->server_count && stage != RESTORE_NONE; i++) {
        const OwnFacts *facts = facts_of(&diagnosis->servers[i], own);
        if (facts && facts->restore != RESTORE_ENDED)
            stage = facts->restore;
    }
    return stage == RESTORE_UNDER_WAY && diagnosis_is_outage(diagnosis);
}

static void add_restore(Judge *judge) {
    const AwaitedList missing = list_servers(judge->diagnosis, FAULT_OFFLINE);

    buf_append_lit(&judge->text, "the cluster is being restored from its backups");
    if (missing.count) {
        buf_append_lit(&judge->text, ", and ");
        diagnosis_write_faults(&judge->text, missing);
        buf_append_lit(&judge->next, "Restore and start all servers. ");
    }
    buf_append_lit(&judge->next, "Wait with `holdwater status --wait`. The servers' logs say what "
                                 "they wait for.");
    add(judge, FINDING_RESTORING, missing);
    mem_free(missing.at);
}

static void add_faults(Judge *judge) {
    add_unreachable_regions(judge);
    add_meta_problem(judge);
    add_broken_links(judge);
    add_faulty_servers(judge);
    for (StreamCondition condition = 0; condition < CONDITION_HEALTHY; condition++)
        add_streams(judge, condition);
    add_risks(judge);
}

void cluster_findings_add(OwnCheck *own, const Diagnosis *diagnosis) {
    Judge judge = {.diagnosis = diagnosis, .own = own};

    if (cluster_is_restoring(diagnosis, own))
        add_restore(&judge);
    else
        add_faults(&judge);
    add_evacuated_servers(&judge);
    add_single_copies(&judge);
    add_mixed_builds(&judge);
    for (LoginPart part = 0; part < LOGIN_PARTS; part++)
        add_differing_logins(&judge, part);
    for (size_t i = 0; i < diagnosis->server_count; i++)
        if (!slice_equal(diagnosis->servers[i].name, own->server))
            findings_add_packed(&own->findings, diagnosis->servers[i].name,
                                diagnosis->servers[i].findings);
    buf_done(&judge.text);
    buf_done(&judge.next);
}
