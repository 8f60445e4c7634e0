#include "command/restore_plan.h"

#include <ctype.h>

#include "catalog/store_summary.h"
#include "check/check_command.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "store/tool/backup.h"

/* After so many steps back over gaps the search gives up. */
enum { GAPS_MAX = 64 };

typedef struct Target {
    const char *path;
    StoreSummary summary; /* of the newest state */
    RestoreReport newest, planned;
} Target;

typedef struct Plan {
    const RestorePlanRequest *request;
    VEC(Target) targets;
    int64_t time_ns;        /* 0: there is no common point, */
    const Target *obstacle; /* as this one does not reach back */
    StoreSummary cluster;   /* at that point */
    VEC(Slice) missing_servers;
    VEC(const StreamSummary *) lost_streams;
} Plan;

/* ---- planning ---- */

/* NULL: the target can be used. */
static const char *read_target(const Plan *plan, Target *target) {
    const Slice key = plan->request->key;
    const StoreSummary *summary = &target->summary, *first = &plan->targets.at[0].summary;
    Status status = store_summary_read(target->path, key, NULL, &target->summary);
    if (status == OK && summary->is_locked)
        return "it is encrypted: give its key in HOLDWATER_KEY or by --key-file";
    if (status == OK || status == ERR_NOT_FOUND)
        status = backup_restore(target->path, NULL, &(RestorePoint){.key = key}, &target->newest);
    if (status != OK)
        return target->newest.why ? target->newest.why : status_text(status);
    for (const Target *other = plan->targets.at; other < target; other++)
        if (other->summary.store == summary->store ||
            (summary->members && first->members &&
             members_cluster(summary->members) == members_cluster(first->members) &&
             slice_equal(other->summary.names.server, summary->names.server)))
            return "an earlier target is of the same server; give one for each server";
    if (summary != first && (!summary->members || !first->members ||
                             members_cluster(summary->members) != members_cluster(first->members)))
        return "it is not of the same cluster as the first target";
    return NULL;
}

/* NULL: each target can be restored to that time. */
static const Target *try_time(Plan *plan, int64_t time_ns) {
    const RestorePoint point = {.has_time = true, .time_ns = time_ns, .key = plan->request->key};
    for (size_t i = 0; i < plan->targets.len; i++) {
        Target *target = &plan->targets.at[i];
        if (backup_restore(target->path, NULL, &point, &target->planned) != OK)
            return target;
    }
    return NULL;
}

static void find_time(Plan *plan) {
    int64_t time_ns = INT64_MAX;
    for (size_t i = 0; i < plan->targets.len; i++)
        if (plan->targets.at[i].summary.time_ns < time_ns)
            time_ns = plan->targets.at[i].summary.time_ns;
    for (int gaps = 0; gaps < GAPS_MAX; gaps++) {
        plan->obstacle = try_time(plan, time_ns);
        if (!plan->obstacle) {
            plan->time_ns = time_ns;
            return;
        }
        const int64_t before_gap_ns = plan->obstacle->planned.gap_time_ns;
        if (before_gap_ns == 0 || before_gap_ns >= time_ns)
            break;
        time_ns = before_gap_ns;
    }
    for (size_t i = 0; i < plan->targets.len; i++)
        plan->targets.at[i].planned = plan->targets.at[i].newest;
}

/* The longest catalog is the one that the cluster goes on with. */
static void read_cluster(Plan *plan) {
    for (size_t i = 0; i < plan->targets.len; i++) {
        const Target *target = &plan->targets.at[i];
        const SummaryPoint point = {plan->time_ns ? plan->time_ns : INT64_MAX,
                                    target->planned.checkpoint};
        StoreSummary summary;
        Status status = store_summary_read(target->path, plan->request->key, &point, &summary);
        const bool is_longer = i == 0 || (status == OK && summary.index > plan->cluster.index);
        if (i > 0)
            store_summary_done(is_longer ? &plan->cluster : &summary);
        if (is_longer)
            plan->cluster = summary;
    }
}

static void find_missing(Plan *plan) {
    const StoreSummary *cluster = &plan->cluster;
    const Member *member;
    for (size_t i = 0; cluster->members && (member = members_at(cluster->members, i)) != NULL;
         i++) {
        bool is_there = member_is_gone(member);
        for (size_t k = 0; k < plan->targets.len; k++)
            is_there |= plan->targets.at[k].summary.store == member->store;
        if (!is_there)
            vec_push(&plan->missing_servers, member_name(member));
    }
    for (size_t i = 0; i < cluster->streams.len; i++) {
        bool is_held = false;
        for (size_t k = 0; k < plan->targets.len; k++)
            is_held |= store_summary_holds(cluster, cluster->streams.at[i],
                                           plan->targets.at[k].summary.store);
        if (!is_held)
            vec_push(&plan->lost_streams, cluster->streams.at[i]);
    }
}

static bool needs_rescue(const Plan *plan) {
    return plan->missing_servers.len > plan->targets.len;
}

/* ---- the report ---- */

void restore_plan_write_word(Buf *out, Slice word) {
    bool is_plain = true;
    for (size_t i = 0; i < word.len; i++)
        is_plain &= isalnum((unsigned char)word.ptr[i]) || strchr("/._-", word.ptr[i]);
    buf_append(out, is_plain ? LIT(" ") : LIT(" '"));
    for (size_t i = 0; i < word.len; i++)
        buf_append(out, word.ptr[i] == '\'' ? LIT("'\\''") : slice_from(word.ptr + i, 1));
    if (!is_plain)
        buf_append_char(out, '\'');
}

static void write_command(Buf *out, const Plan *plan, const Target *target) {
    const Slice dir = target->summary.names.store_dir;
    buf_append_lit(out, "holdwater restore");
    restore_plan_write_word(out, slice_of_text(target->path));
    restore_plan_write_word(out, dir.len ? dir : LIT("STORE_DIR"));
    if (plan->time_ns) {
        buf_append_lit(out, " --at ");
        time_write(out, plan->time_ns);
    }
    if (plan->request->key_file) {
        buf_append_lit(out, " --key-file");
        restore_plan_write_word(out, slice_of_text(plan->request->key_file));
    }
}

static void write_json(Buf *out, const Plan *plan) {
    buf_append_lit(out, "{\"done\":true");
    if (plan->time_ns)
        json_add_time(out, "time", plan->time_ns);
    buf_append_lit(out, ",\"targets\":[");
    for (size_t i = 0; i < plan->targets.len; i++) {
        const Target *target = &plan->targets.at[i];
        Buf command = {0};
        write_command(&command, plan, target);
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "target", slice_of_text(target->path));
        store_summary_write_json(out, &target->summary, false);
        json_add_time(out, "from", target->newest.begin_ns);
        json_add_time(out, "to", target->summary.time_ns);
        json_add_u64(out, "damaged_blocks", target->planned.damaged_blocks);
        json_add_text(out, "command", buf_slice(&command));
        buf_append_char(out, '}');
        buf_done(&command);
    }
    buf_append_char(out, ']');
    json_add_list(out, "missing_servers", plan->missing_servers.at, plan->missing_servers.len);
    json_add_bool(out, "needs_rescue", needs_rescue(plan));
    buf_append_lit(out, ",\"lost_streams\":[");
    for (size_t i = 0; i < plan->lost_streams.len; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "account", plan->lost_streams.at[i]->account);
        json_add_text(out, "name", plan->lost_streams.at[i]->name);
        buf_append_char(out, '}');
    }
    buf_append_lit(out, "]}\n");
}

static void write_missing(Buf *out, const Plan *plan) {
    for (size_t i = 0; i < plan->missing_servers.len; i++) {
        buf_append_lit(out, "missing: a backup of server ");
        json_go_quote(out, plan->missing_servers.at[i]);
        buf_append_lit(out, ". Start it with an empty store.\n");
    }
    for (size_t i = 0; i < plan->lost_streams.len; i++) {
        buf_append_lit(out, "lost: stream ");
        json_go_escape(out, plan->lost_streams.at[i]->account);
        buf_append_lit(out, " > ");
        json_go_escape(out, plan->lost_streams.at[i]->name);
        buf_append_lit(out, ", which only missing servers held\n");
    }
    if (needs_rescue(plan))
        buf_append_lit(out, "Most servers are missing. When all are started, run "
                            "`holdwater rescue`.\n");
}

static void write_text(Buf *out, const Plan *plan) {
    for (size_t i = 0; i < plan->targets.len; i++) {
        const Target *target = &plan->targets.at[i];
        buf_printf(out, "%s: ", target->path);
        store_summary_write_text(out, &target->summary);
        buf_append_lit(out, "its log has no gap since ");
        time_write(out, target->newest.begin_ns);
        buf_append(out, target->planned.damaged_blocks || target->planned.is_mark_lost
                            ? LIT("\ndamaged: check-store says where\n\n")
                            : LIT("\n\n"));
    }
    if (plan->obstacle) {
        buf_printf(out,
                   "no common point: %s does not reach back to the oldest backup. Plan "
                   "without one of the two, or restore the newest state of each, as below",
                   plan->obstacle->path);
    } else {
        buf_append_lit(out, "latest common point: ");
        time_write(out, plan->time_ns);
    }
    buf_append_lit(out, "\n" RESTORE_PLAN_STEPS "\n");
    for (size_t i = 0; i < plan->targets.len; i++) {
        buf_append_lit(out, "  # on server ");
        json_go_quote(out, plan->targets.at[i].summary.names.server);
        buf_append_lit(out, "\n  ");
        write_command(out, plan, &plan->targets.at[i]);
        buf_append_char(out, '\n');
    }
    write_missing(out, plan);
}

static int make_plan(Plan *plan, Buf *out) {
    for (size_t i = 0; i < plan->request->count; i++) {
        vec_push(&plan->targets, ((Target){.path = plan->request->targets[i]}));
        const char *why = read_target(plan, &plan->targets.at[i]);
        if (why) {
            buf_printf(out, "\"%s\": %s", plan->request->targets[i], why);
            return STORE_NOT_DONE;
        }
    }
    find_time(plan);
    read_cluster(plan);
    find_missing(plan);
    (plan->request->is_json ? write_json : write_text)(out, plan);
    store_summary_done(&plan->cluster);
    bool is_whole = !plan->obstacle && plan->lost_streams.len == 0;
    for (size_t i = 0; i < plan->targets.len; i++)
        is_whole &= plan->targets.at[i].planned.damaged_blocks == 0 &&
                    !plan->targets.at[i].planned.is_mark_lost;
    return is_whole ? STORE_WHOLE : STORE_DAMAGED;
}

int restore_plan_write(const RestorePlanRequest *request, Buf *out) {
    Plan plan = {.request = request};
    int code = make_plan(&plan, out);
    for (size_t i = 0; i < plan.targets.len; i++)
        store_summary_done(&plan.targets.at[i].summary);
    vec_done(&plan.targets);
    vec_done(&plan.missing_servers);
    vec_done(&plan.lost_streams);
    return code;
}
