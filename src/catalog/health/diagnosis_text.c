#include "catalog/health/diagnosis_text.h"

#include "base/mem.h"
#include "base/shell_word.h"
#include "catalog/health/risk_text.h"
#include "proto/timefmt.h"

/* A server that is down for less may be restarting, so its removal is not offered. */
#define RESTART_NS ((uint64_t)60 * NS_PER_S)

static const struct {
    const char *name, *of_one, *of_many;
} faults[FAULT_KINDS] = {
    [FAULT_NONE] = {"online", "is online", "are online"},
    [FAULT_OFFLINE] = {"offline", "is offline", "are offline"},
    [FAULT_NO_LINK] = {"no_link", "runs, but has no link to this server",
                       "run, but have no link to this server"},
    [FAULT_OTHER_STORE] = {"other_store", "came back with an empty or different store",
                           "came back with empty or different stores"},
    [FAULT_NO_ACCOUNT] = {"no_account", "has no JetStream for the account",
                          "have no JetStream for the account"},
    [FAULT_CORRUPT] = {"needs_repair", "has restored or corrupt data",
                       "have restored or corrupt data"},
    [FAULT_DISK] = {"disk", "has a full, failed, slow or hanging disk",
                    "have full, failed, slow or hanging disks"},
    [FAULT_CATCHING_UP] = {"catching_up", "is catching up", "are catching up"},
    [FAULT_NO_LEADER] = {"no_leader", "does not hear the leader", "do not hear the leader"},
    [FAULT_NOT_TAKEN_OVER] = {"not_taken_over", "is not taken over yet", "are not taken over yet"},
    [FAULT_DATA_LOST] = {"data_lost", "has lost a part of the only copy",
                         "have lost a part of the only copy"},
    [FAULT_INDEX_UNREADABLE] = {"index_unreadable", "cannot read its index",
                                "cannot read its index"},
    [FAULT_NO_MEMORY] = {"no_memory", "refuses data for lack of memory",
                         "refuse data for lack of memory"},
};

static const struct {
    const char *name, *attribute, *of_one, *of_many;
} conditions[CONDITION_HEALTHY] = {
    [CONDITION_OFFLINE] = {"offline", "offline", "is offline", "are offline"},
    [CONDITION_NO_QUORUM] = {"no_quorum", "without a majority", "has NO quorum, stalled",
                             "have NO quorum, stalled"},
    [CONDITION_HELD] = {"held", "taking no writes", "takes no writes", "take no writes"},
    [CONDITION_UNDER_REPLICATED] = {"under_replicated", "with too few replicas",
                                    "is under-replicated", "are under-replicated"},
};

const char *fault_name(Fault fault) {
    return faults[fault].name;
}

const char *fault_text(Fault fault) {
    return faults[fault].of_one;
}

const char *stream_condition_name(StreamCondition condition) {
    return conditions[condition].name;
}

const char *stream_condition_text(StreamCondition condition) {
    return conditions[condition].attribute;
}

void diagnosis_write_single_copy_remedy(Buf *out, const Diagnosis *diagnosis) {
    if (diagnosis->counts[CONDITION_OFFLINE])
        buf_append_lit(out, "A stream cannot be copied while it is offline. ");
    buf_append_lit(out, "Run `holdwater replicate` for all of them, or `nats stream edit NAME "
                        "--replicas 3` for one.");
    if (diagnosis->min_replicas < 2)
        buf_append_lit(out, " Set `jetstream { min_replicas: 3 }` for new streams.");
}

/* ---- lists of servers ---- */

static size_t count_with(AwaitedList list, Fault fault) {
    size_t count = 0;

    for (size_t i = 0; i < list.count; i++)
        count += list.at[i].fault == fault;
    return count;
}

/* Empty: no server has that fault. */
static Slice first_with(AwaitedList list, Fault fault) {
    for (size_t i = 0; i < list.count; i++)
        if (list.at[i].fault == fault)
            return list.at[i].server;
    return (Slice){0};
}

/* "<before>n1, n2 and n3<after>"; nothing if no server has that fault. */
static void write_names(Buf *out, const char *before, AwaitedList list, Fault fault,
                        const char *after) {
    size_t left = count_with(list, fault);

    for (size_t i = 0; i < list.count; i++) {
        if (list.at[i].fault != fault)
            continue;
        buf_printf(out, "%s%.*s%s", before, SLICE_ARG(list.at[i].server), --left ? "" : after);
        before = left == 1 ? " and " : ", ";
    }
}

void diagnosis_write_faults(Buf *out, AwaitedList list) {
    const char *separator = "";

    for (Fault fault = FAULT_OFFLINE; fault < FAULT_KINDS; fault++) {
        size_t count = count_with(list, fault);
        if (count == 0)
            continue;
        write_names(out, separator, list, fault, " ");
        buf_printf(out, "%s", count == 1 ? faults[fault].of_one : faults[fault].of_many);
        separator = "; ";
    }
}

/* ---- remedies: each sentence begins with a blank ---- */

/* The steps that lose nothing. With a quorum, a lost store is rebuilt without any. */
static void write_repairs(Buf *out, AwaitedList list, bool has_quorum) {
    write_names(out, " Start or reconnect ", list, FAULT_OFFLINE, ".");
    write_names(out, " Repair the route or gateway to ", list, FAULT_NO_LINK,
                ", which other servers reach; the log has the last error.");
    if (has_quorum)
        write_names(out, " Wait until the replicas on ", list, FAULT_OTHER_STORE, " are rebuilt.");
    else
        write_names(out, " Start ", list, FAULT_OTHER_STORE,
                    count_with(list, FAULT_OTHER_STORE) == 1 ? " with its old store."
                                                             : " with their old stores.");
    write_names(out, " Free space or repair the disk on ", list, FAULT_DISK, ".");
    write_names(out, " Give ", list, FAULT_NO_MEMORY, " more memory, or delete data.");
}

void diagnosis_write_transfer_command(Buf *out, Slice account) {
    buf_append_lit(out, "`holdwater transfer ");
    shell_word_write(out, account);
    buf_append_lit(out, " ACCOUNT`");
}

/* A configuration that has accounts cannot give JetStream to $G. */
static void write_account_remedy(Buf *out, const StreamDiagnosis *stream) {
    if (count_with(stream->awaited, FAULT_NO_ACCOUNT) == 0)
        return;
    if (slice_equal(stream->account, LIT("$G"))) {
        buf_append_lit(out, " No data is lost: it was written before the configuration had "
                            "accounts. When all servers have them, give it to one with ");
    } else {
        write_names(out, " Enable JetStream for the account on ", stream->awaited, FAULT_NO_ACCOUNT,
                    ".");
        if (stream->condition != CONDITION_OFFLINE)
            return;
        buf_append_lit(out, " If the account was renamed, run ");
    }
    diagnosis_write_transfer_command(out, stream->account);
    buf_append_char(out, '.');
}

/* NULL: no member in the list is offline. */
static const ServerDiagnosis *longest_offline(const Diagnosis *diagnosis, AwaitedList list) {
    const ServerDiagnosis *longest = NULL;

    for (size_t i = 0; i < list.count; i++) {
        for (size_t at = 0; list.at[i].fault == FAULT_OFFLINE && at < diagnosis->server_count;
             at++) {
            const ServerDiagnosis *server = &diagnosis->servers[at];
            if (slice_equal(server->name, list.at[i].server) &&
                (!longest || server->down_ns > longest->down_ns))
                longest = server;
        }
    }
    return longest;
}

void diagnosis_write_evacuation(Buf *out, const ServerDiagnosis *server) {
    buf_printf(out, "%.*s is evacuated", SLICE_ARG(server->name));
    if (server->replicas)
        buf_printf(out, ", but still has %u replica%s", server->replicas,
                   server->replicas == 1 ? "" : "s");
    else
        buf_append_lit(out, " and empty, so it can be removed");
}

void diagnosis_write_evacuation_remedy(Buf *out, const ServerDiagnosis *server) {
    buf_append_lit(out, " To use it again, run `holdwater evacuate ");
    shell_word_write(out, server->name);
    buf_append_lit(out, " --undo`.");
}

/* A server that was lost with its cluster is no member, but streams may wait for it. */
static void write_server_removal(Buf *out, const Diagnosis *diagnosis, AwaitedList list) {
    const ServerDiagnosis *member = longest_offline(diagnosis, list);
    const Slice server = member ? member->name : first_with(list, FAULT_OFFLINE);

    if (server.len == 0 || (member && member->down_ns < RESTART_NS && !member->is_dead))
        return;
    if (member && diagnosis->counts[CONDITION_OFFLINE])
        write_names(out, " If the data of ", list, FAULT_OFFLINE,
                    " is lost, `holdwater restore` on the host brings its last backup back. An "
                    "empty data directory loses the streams that have no other replica.");
    else if (member)
        write_names(out, " If the data of ", list, FAULT_OFFLINE,
                    " is lost, start with an empty data directory.");
    buf_printf(out, " If %.*s is gone for good, run `nats server cluster peer-remove ",
               SLICE_ARG(server));
    shell_word_write(out, server);
    buf_printf(out, "` in the system account; %s.",
               member && member->replicas == 0 ? "it has no replicas"
                                               : "what only that server has is lost");
}

/* server: may be empty. request: what the command sends, for programs. */
static void write_stream_command(Buf *out, const StreamDiagnosis *stream, const char *command,
                                 Slice server, const char *request) {
    buf_printf(out, "`holdwater %s ", command);
    shell_word_write(out, stream->name);
    buf_append(out, server.len ? LIT(" ") : LIT(""));
    shell_word_write(out, server);
    buf_append_lit(out, " --account ");
    shell_word_write(out, stream->account);
    buf_printf(out, "` (the request $JS.API.STREAM.%s.%.*s)", request, SLICE_ARG(stream->name));
}

static void write_peer_removal(Buf *out, const StreamDiagnosis *stream, Slice server) {
    buf_append_lit(out, " If that store is lost, run ");
    write_stream_command(out, stream, "give-up", server, "PEER.REMOVE");
    buf_append_lit(out, "; the stream then begins empty. To get it from a backup, then delete it "
                        "and run `holdwater restore --stream`.");
}

static void write_loss_remedy(Buf *out, const StreamDiagnosis *stream) {
    write_names(out, " Put the damaged file back on ", stream->awaited, FAULT_DATA_LOST,
                " and restart it. To continue with what is left, run ");
    write_stream_command(out, stream, "accept-loss", LIT(""), "ACCEPT_LOSS");
    buf_append_char(out, '.');
}

static bool is_unreachable(const Diagnosis *diagnosis, Slice cluster) {
    for (size_t i = 0; i < diagnosis->cluster_count; i++)
        if (slice_equal(diagnosis->clusters[i].name, cluster))
            return diagnosis->clusters[i].online == 0;
    return cluster.len > 0;
}

/* A replica behind such a link only seems to lag, or to wait for an election. */
static void write_link_repairs(Buf *out, const Diagnosis *diagnosis, AwaitedList list) {
    for (size_t i = 0; i < diagnosis->broken_link_count; i++) {
        const BrokenLink *link = &diagnosis->broken_links[i];
        bool is_concerned = false;
        for (size_t at = 0; at < list.count; at++)
            is_concerned |= slice_equal(list.at[at].server, link->one) ||
                            slice_equal(list.at[at].server, link->other);
        if (is_concerned)
            buf_printf(out, " Repair the link between %.*s and %.*s.", SLICE_ARG(link->one),
                       SLICE_ARG(link->other));
    }
}

static void write_replica_remedy(Buf *out, const Diagnosis *diagnosis,
                                 const StreamDiagnosis *stream) {
    Slice replaced = first_with(stream->awaited, FAULT_OTHER_STORE);

    write_repairs(out, stream->awaited, stream->condition == CONDITION_UNDER_REPLICATED);
    write_link_repairs(out, diagnosis, stream->awaited);
    write_account_remedy(out, stream);
    if (count_with(stream->awaited, FAULT_DATA_LOST))
        write_loss_remedy(out, stream);
    if (count_with(stream->awaited, FAULT_INDEX_UNREADABLE))
        write_names(out, " Check the disk of ", stream->awaited, FAULT_INDEX_UNREADABLE,
                    " and restart it: it then rebuilds the index from its log.");
    if (count_with(stream->awaited, FAULT_NOT_TAKEN_OVER))
        buf_append_lit(out, " Start Holdwater on the servers that have the files of nats-server. "
                            "If those are lost, delete the stream.");
    if (diagnosis->meta != META_HAS_LEADER) /* no request would be answered */
        return;
    if (stream->condition == CONDITION_UNDER_REPLICATED) {
        if (stream->awaited.count == 0)
            buf_append_lit(out, " Add a server that suits its placement, or lower its replicas.");
        return;
    }
    if (count_with(stream->awaited, FAULT_OFFLINE) && is_unreachable(diagnosis, stream->cluster))
        buf_append_lit(out, " If its cluster is lost, run `holdwater failover`; without a read "
                            "replica, then delete the stream and restore it from a backup.");
    else
        write_server_removal(out, diagnosis, stream->awaited);
    if (diagnosis->is_replacing_store) /* the meta leader would still refuse either request */
        return;
    if (replaced.len && stream->replicas == 1)
        write_peer_removal(out, stream, replaced);
    else if (replaced.len)
        buf_append_lit(out, " If the old data is lost, run `holdwater rescue`; all such streams "
                            "then continue from the replicas that are left.");
}

/* awaited: the stream that a held one waits for. */
static void write_hold_remedy(Buf *out, const Diagnosis *diagnosis,
                              const StreamDiagnosis *awaited) {
    buf_printf(out, " Writes resume when '%.*s' answers.", SLICE_ARG(awaited->name));
    if (awaited->condition == CONDITION_HELD) {
        buf_append_lit(out, " That stream is held too: follow its remedy.");
    } else if (awaited->leader.len) {
        write_repairs(out, awaited->awaited, true);
        write_account_remedy(out, awaited);
        buf_printf(out, " Check the routes to its leader %.*s.", SLICE_ARG(awaited->leader));
    } else {
        write_replica_remedy(out, diagnosis, awaited);
        buf_printf(out,
                   " If you give up or delete '%.*s', the held part of the transaction is dropped.",
                   SLICE_ARG(awaited->name));
    }
}

static void write_remedy(Buf *out, const Diagnosis *diagnosis, const StreamDiagnosis *stream) {
    if (stream->condition != CONDITION_HELD)
        write_replica_remedy(out, diagnosis, stream);
    else if (stream->awaited_stream)
        write_hold_remedy(out, diagnosis, stream->awaited_stream);
}

void diagnosis_write_remedy(Buf *out, const Diagnosis *diagnosis, const StreamDiagnosis *stream) {
    Buf text = {0};

    write_remedy(&text, diagnosis, stream);
    if (text.len)
        buf_append(out, slice_from_at(buf_slice(&text), 1));
    buf_done(&text);
}

static void write_hold_cause(Buf *out, const StreamDiagnosis *awaited) {
    buf_append_lit(out, "a transaction holds it and waits for ");
    if (!awaited) {
        buf_append_lit(out, "a stream that was deleted");
        return;
    }
    buf_printf(out, "stream '%.*s'%s", SLICE_ARG(awaited->name),
               awaited->awaited.count ? "; " : "");
    diagnosis_write_faults(out, awaited->awaited);
}

void diagnosis_write_cause(Buf *out, const StreamDiagnosis *stream) {
    if (stream->condition == CONDITION_HELD)
        write_hold_cause(out, stream->awaited_stream);
    else if (stream->awaited.count)
        diagnosis_write_faults(out, stream->awaited);
    else if (stream->current < stream->replicas)
        buf_printf(out, "only %u of %u replicas have a server", stream->current, stream->replicas);
    else
        buf_append_lit(out, "the replicas are online and have not elected a leader yet");
}

/* ---- the cluster ---- */

void diagnosis_write_majority_remedy(Buf *out, const Diagnosis *diagnosis) {
    const AwaitedList awaited = diagnosis->meta_awaited;

    write_repairs(out, awaited, false);
    if (count_with(awaited, FAULT_OFFLINE) || count_with(awaited, FAULT_OTHER_STORE))
        buf_append_lit(out, " Only if their data is lost for good, run `holdwater rescue`; "
                            "it continues from what is left.");
}

static void write_meta_problem(Buf *out, const Diagnosis *diagnosis) {
    if (diagnosis->meta == META_ELECTING) {
        buf_append_lit(out, "The servers have not elected a meta leader yet.");
    } else if (diagnosis->meta == META_NO_MAJORITY) {
        buf_append_lit(out, "The cluster has no majority: ");
        diagnosis_write_faults(out, diagnosis->meta_awaited);
        buf_append_char(out, '.');
        diagnosis_write_majority_remedy(out, diagnosis);
    }
}

static void write_healing(Buf *out, const Diagnosis *diagnosis, const ServerDiagnosis *server) {
    if (server->cannot_evacuate)
        buf_printf(out,
                   " No other server can take its replicas. If its %s is lost, follow \"Replace a "
                   "%s\" in docs/operations/recovery.md.",
                   server->has_failed_disk ? "disk" : "host",
                   server->has_failed_disk ? "disk" : "host");
    if (server->replicas == 0 || server->cannot_evacuate || server->is_evacuated || server->is_dead)
        return;
    buf_append_lit(out, " `holdwater evacuate ");
    shell_word_write(out, server->name);
    buf_append_lit(out,
                   "` replaces its replicas without a loss, as far as other servers can take them");
    if (diagnosis->heal_after_ns) {
        buf_printf(out, "; that begins by itself when %s for ",
                   server->has_failed_disk ? "its disk has written nothing"
                                           : "it has been offline");
        uptime_write(out, (int64_t)diagnosis->heal_after_ns);
    }
    buf_append_char(out, '.');
    if (diagnosis->counts[CONDITION_OFFLINE])
        buf_append_lit(out, " That does not help a stream that has no other replica.");
}

static void write_offline_server(Buf *out, const Diagnosis *diagnosis, AwaitedList list) {
    const ServerDiagnosis *server = longest_offline(diagnosis, list);
    const size_t all = diagnosis->server_count, rest = all - count_with(list, FAULT_OFFLINE);

    if (!server || is_unreachable(diagnosis, server->cluster))
        return;
    write_healing(out, diagnosis, server);
    if (rest / 2 < all / 2) {
        write_names(out, " The vote of ", list, FAULT_OFFLINE, " still counts:");
        buf_printf(out,
                   " a majority is %zu of %zu servers, and would be %zu of %zu after a removal.",
                   all / 2 + 1, all, rest / 2 + 1, rest);
    }
    write_server_removal(out, diagnosis, list);
}

/* Without a meta leader no request would be answered. */
void diagnosis_write_server_remedy(Buf *out, const Diagnosis *diagnosis, AwaitedList list) {
    write_repairs(out, list,
                  diagnosis->meta == META_HAS_LEADER && !diagnosis->counts[CONDITION_OFFLINE] &&
                      !diagnosis->counts[CONDITION_NO_QUORUM]);
    write_link_repairs(out, diagnosis, list);
    if (diagnosis->meta != META_HAS_LEADER)
        return;
    for (size_t i = 0; i < diagnosis->server_count; i++)
        if (diagnosis->servers[i].has_failed_disk && count_with(list, diagnosis->servers[i].fault))
            write_healing(out, diagnosis, &diagnosis->servers[i]);
    write_offline_server(out, diagnosis, list);
}

static void write_servers(Buf *out, const Diagnosis *diagnosis) {
    AwaitedList list = {mem_alloc((diagnosis->server_count + 1) * sizeof *list.at), 0};

    for (size_t i = 0; i < diagnosis->server_count; i++)
        if (diagnosis->servers[i].fault)
            list.at[list.count++] =
                (Awaited){diagnosis->servers[i].name, diagnosis->servers[i].fault};
    if (list.count && diagnosis->meta != META_NO_MAJORITY) {
        diagnosis_write_faults(out, list);
        buf_append_lit(out, ". ");
    }
    buf_printf(out,
               "Servers: %zu of %zu online. Streams: %zu offline, %zu without quorum, %zu "
               "under-replicated.",
               diagnosis->server_count - count_with(list, FAULT_OFFLINE), diagnosis->server_count,
               diagnosis->counts[CONDITION_OFFLINE], diagnosis->counts[CONDITION_NO_QUORUM],
               diagnosis->counts[CONDITION_UNDER_REPLICATED]);
    if (diagnosis->counts[CONDITION_HELD])
        buf_printf(out, " Held by a transaction: %zu.", diagnosis->counts[CONDITION_HELD]);
    if (diagnosis->meta == META_HAS_LEADER)
        diagnosis_write_server_remedy(out, diagnosis, list);
    mem_free(list.at);
}

/* A placeholder if the operator has a choice. */
static Slice failover_target(const Diagnosis *diagnosis) {
    Slice name = {0};
    size_t count = 0;

    for (size_t i = 0; i < diagnosis->cluster_count; i++) {
        if (diagnosis->clusters[i].online) {
            name = diagnosis->clusters[i].name;
            count++;
        }
    }
    return count == 1 ? name : LIT("CLUSTER");
}

void diagnosis_write_failover(Buf *out, const Diagnosis *diagnosis, Slice cluster) {
    buf_append_lit(out, "If it is down, `holdwater failover --from ");
    shell_word_write(out, cluster);
    buf_append_lit(out, " --to ");
    shell_word_write(out, failover_target(diagnosis));
    buf_append_lit(out, "` continues them from their read replicas.");
}

static void write_unreachable_clusters(Buf *out, const Diagnosis *diagnosis) {
    for (size_t i = 0; i < diagnosis->cluster_count; i++) {
        if (diagnosis->clusters[i].online)
            continue;
        buf_printf(out,
                   "Cluster %.*s cannot be reached; if it is only cut off, it still serves its "
                   "streams. ",
                   SLICE_ARG(diagnosis->clusters[i].name));
        diagnosis_write_failover(out, diagnosis, diagnosis->clusters[i].name);
        buf_append_char(out, ' ');
    }
}

void diagnosis_write_summary(Buf *out, const Diagnosis *diagnosis) {
    write_unreachable_clusters(out, diagnosis);
    write_meta_problem(out, diagnosis);
    if (diagnosis->meta == META_NOT_JOINED || !diagnosis_is_degraded(diagnosis))
        return;
    if (diagnosis->meta != META_HAS_LEADER)
        buf_append_char(out, ' ');
    write_servers(out, diagnosis);
}

/* ---- lines ---- */

/* Streams with the same condition, cause and remedy. */
typedef struct Line {
    StreamCondition condition;
    size_t count;
    Buf names, explanation;
} Line;
typedef VEC(Line) Lines;

static void add_to_line(Lines *lines, const Diagnosis *diagnosis, const StreamDiagnosis *stream) {
    Buf explanation = {0};
    size_t at = 0;

    diagnosis_write_cause(&explanation, stream);
    buf_append_char(&explanation, '.');
    write_remedy(&explanation, diagnosis, stream);
    while (at < lines->len &&
           (lines->at[at].condition != stream->condition ||
            !slice_equal(buf_slice(&lines->at[at].explanation), buf_slice(&explanation))))
        at++;
    if (at == lines->len)
        vec_push(lines, ((Line){.condition = stream->condition, .explanation = explanation}));
    else
        buf_done(&explanation);
    Line *line = &lines->at[at];
    buf_printf(&line->names, "%s'%.*s > %.*s'", line->count++ ? ", " : "",
               SLICE_ARG(stream->account), SLICE_ARG(stream->name));
}

void diagnosis_each_line(const Diagnosis *diagnosis, void (*each)(void *cookie, Slice line),
                         void *cookie) {
    Lines lines = {0};
    Buf text = {0};
    size_t total = 0;

    buf_append_lit(&text, "is degraded: ");
    size_t empty = text.len;
    diagnosis_write_summary(&text, diagnosis);
    for (size_t i = 0; i < CONDITION_HEALTHY; i++)
        total += diagnosis->counts[i];
    if (total > diagnosis->stream_count)
        buf_printf(&text, " %zu streams follow; /clusterz lists all.", diagnosis->stream_count);
    if (text.len > empty)
        each(cookie, buf_slice(&text));
    for (size_t i = 0; i < diagnosis->stream_count; i++)
        add_to_line(&lines, diagnosis, &diagnosis->streams[i]);
    for (size_t i = 0; i < lines.len; i++) {
        Line *line = &lines.at[i];
        buf_clear(&text);
        buf_printf(&text, "stream%s %s %s: %s", line->count == 1 ? "" : "s", buf_text(&line->names),
                   line->count == 1 ? conditions[line->condition].of_one
                                    : conditions[line->condition].of_many,
                   buf_text(&line->explanation));
        each(cookie, buf_slice(&text));
        buf_done(&line->names);
        buf_done(&line->explanation);
    }
    vec_done(&lines);
    buf_done(&text);
}

static void append_line(void *cookie, Slice line) {
    Buf *out = cookie;
    buf_printf(out, "%s" DIAGNOSIS_LINE_SUBJECT " %.*s", out->len ? " " : "", SLICE_ARG(line));
}

void diagnosis_write_lines(Buf *out, const Diagnosis *diagnosis) {
    diagnosis_each_line(diagnosis, append_line, out);
}

void diagnosis_write_warning(Buf *out, const Catalog *catalog, Slice account, Slice stream) {
    Diagnosis *diagnosis =
        diagnosis_new_with(catalog, (DiagnosisQuery){account, stream, DIAGNOSIS_NAMED_STREAMS},
                           DIAGNOSE_READ_REPLICAS);

    if (diagnosis)
        diagnosis_write_lines(out, diagnosis);
    for (const Risk *risk = diagnosis ? diagnosis->risks : NULL; risk; risk = risk->next) {
        append_line(out, LIT(""));
        risk_write_line(out, risk);
    }
    diagnosis_free(diagnosis);
}
