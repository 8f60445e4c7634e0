#include "catalog/restore_report.h"

#include <string.h>

#include "catalog/meta/lone_member.h"
#include "stream/archive/restore.h"

/* Little-endian. */
typedef struct __attribute__((packed)) RestoreReport {
    int64_t created_ns;
    uint32_t group;
    uint8_t is_over, is_whole;
} RestoreReport;

static uint32_t reader_of(const Asset *asset) {
    return replica_server(asset->assignment.replicas[0]);
}

static void on_report(Catalog *catalog, Slice server, const RestoreReport *report) {
    Asset *asset = map64_get(&catalog->hidden, report->group);
    const Member *reader = asset ? members_find(catalog->members, reader_of(asset)) : NULL;

    if (!reader || !member_is_staying(reader) || !slice_equal(member_name(reader), server))
        return;
    asset->reported_ns = catalog->js->home->now_ns;
    if (!report->is_over || !catalog_is_leading(catalog))
        return;
    if (report->is_whole)
        catalog_propose_reveal(catalog, asset, report->created_ns);
    else
        catalog_propose_drop(catalog, asset);
}

static void tell(Catalog *catalog, const Asset *asset) {
    const RemoteOps *remote = catalog->js->remote_ops;
    RestoreVerdict verdict = {0};

    if (asset->verdict)
        memcpy(&verdict, asset->verdict->body.ptr, sizeof verdict);
    const RestoreReport report = {verdict.created_ns, asset->group, asset->verdict != NULL,
                                  verdict.is_whole != 0};
    remote->tell(remote->cookie, (Slice){0}, CATALOG_RESTORE, slice_from(&report, sizeof report));
    on_report(catalog, lone_member_name(catalog), &report);
}

void restore_report_verdict(Catalog *catalog, Asset *asset, ApiCall *call) {
    asset->is_being_read = false;
    if (members_leader(catalog->members) == 0) { /* it can be refused while nobody has heard it */
        catalog_hold(catalog, call);
        return;
    }
    asset->verdict = call;
    tell(catalog, asset);
}

void restore_report_on_message(Catalog *catalog, Slice server, Slice body) {
    RestoreReport report;

    if (body.len < sizeof report)
        return;
    memcpy(&report, body.ptr, sizeof report);
    on_report(catalog, server, &report);
}

void restore_report_tick(Catalog *catalog) {
    uint64_t now_ns = catalog->js->home->now_ns, group;
    void *value;

    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &value);) {
        Asset *asset = value;
        if (asset->is_being_read || asset->verdict)
            tell(catalog, asset);
        if (asset->reported_ns == 0)
            asset->reported_ns = now_ns;
        if (catalog_is_leading(catalog) && (now_ns - asset->reported_ns >= SERVER_SILENCE_NS ||
                                            !catalog_is_online(catalog, reader_of(asset))))
            catalog_propose_drop(catalog, asset);
    }
}
