#include "catalog/health/risk_text.h"

static const struct {
    FindingKind finding;
    const char *before_place, *before_why, *remedy;
} risks[RISK_KINDS] = {
    [RISK_READ_REPLICA_MISSING] = {FINDING_READ_REPLICA_MISSING, "without the read replica in ",
                                   ", as ",
                                   "It is copied as soon as that changes. To do without it, take "
                                   "the cluster out of the metadata holdwater.read_replicas."},
    [RISK_READ_REPLICA_BEHIND] = {FINDING_READ_REPLICA_BEHIND, "with a read replica on ",
                                  ", which ",
                                  "Until it is current, a forced failover loses what it lacks."},
    [RISK_NO_OTHER_REGION] =
        {FINDING_NO_OTHER_REGION,
         "without a read replica, as holdwater.read_replicas names only the own cluster ", "",
         "Name both regions in that metadata, or set it to none."},
    [RISK_SHARED_ZONE] = {FINDING_SHARED_ZONE, "with two replicas in one zone", "",
                          "Run `holdwater balance`."},
    [RISK_WRONG_TAGS] = {FINDING_WRONG_TAGS, "with a replica on a server whose tags do not suit",
                         "", "Run `holdwater balance`."},
    [RISK_CANNOT_MOVE] = {FINDING_CANNOT_MOVE, "with a replica on ",
                          " that no other server can take",
                          "Add a server that has the room and suits the placement."},
    [RISK_LACKS_ROOM] =
        {FINDING_LACKS_ROOM, "waiting for room, as ", " lacks ",
         "Add that much room, delete data, or add a server; the copies then begin by themselves. "
         "Healing leaves a tenth of each server free, and an evacuation does not."},
};

const char *risk_name(RiskKind kind) {
    return finding_class(risks[kind].finding).name.ptr;
}

FindingKind risk_finding(RiskKind kind) {
    return risks[kind].finding;
}

const char *risk_remedy(RiskKind kind) {
    return risks[kind].remedy;
}

void risk_write_cause(Buf *out, const Risk *risk) {
    enum { MIB = 1024 * 1024 };

    buf_printf(out, "%s%.*s%s", risks[risk->kind].before_place, SLICE_ARG(risk->place),
               risks[risk->kind].before_why);
    if (risk->lacking_bytes)
        buf_printf(out, "%llu MiB ", (unsigned long long)((risk->lacking_bytes - 1) / MIB) + 1);
    buf_printf(out, "%s", risk->why);
}

void risk_write_line(Buf *out, const Risk *risk) {
    const StreamSet *set = &risk->streams;

    buf_printf(out, "has %zu stream%s ", set->count, set->count == 1 ? "" : "s");
    risk_write_cause(out, risk);
    for (size_t i = 0; i < set->count && i < STREAM_SET_NAMES_MAX; i++)
        buf_printf(out, "%s '%.*s > %.*s'", i ? "," : ":", SLICE_ARG(set->named[i].account),
                   SLICE_ARG(set->named[i].name));
    buf_printf(out, "%s. %s", set->count > STREAM_SET_NAMES_MAX ? " and others" : "",
               risk_remedy(risk->kind));
}
