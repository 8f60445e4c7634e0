#include "backup/membership.h"

#include "base/sort.h"
#include "catalog/catalog_takeover.h"
#include "catalog/meta/cluster_history.h"
#include "catalog/meta/members.h"

static bool cut_name(Slice *list, Slice *out_name) {
    return list->len && slice_cut(list, ' ', out_name);
}

static bool has_any(Slice list, Slice names) {
    for (Slice name; cut_name(&names, &name);)
        for (Slice rest = list, other; cut_name(&rest, &other);)
            if (slice_equal(name, other))
                return true;
    return false;
}

static void add_server(Buf *list, Slice server) {
    repository_write_folder(list, server);
    buf_append_char(list, ' ');
}

void membership_write(Buf *out, const Members *members) {
    const Member *own = members ? members_find(members, members_own_number(members)) : NULL;
    const Member *member;
    for (size_t i = 0; members && (member = members_at(members, i)) != NULL; i++)
        if (!member_is_gone(member) &&
            (!members_have_clusters(members) ||
             (own && slice_equal(member_cluster(member), member_cluster(own)))))
            add_server(out, member_name(member));
}

BackupIdentity membership_identity(const Catalog *catalog, Buf *list) {
    const Members *members = catalog_members(catalog);
    buf_clear(list);
    membership_write(list, members);
    return (BackupIdentity){.cluster_id = members ? members_cluster(members) : 0,
                            .has_streams = catalog_stream_count(catalog) > 0,
                            .members = buf_slice(list),
                            .history = cluster_history_of(catalog),
                            .may_downgrade =
                                members && members_committed_level(members) < INTEGRITY_LEVEL};
}

/* The members come from the newest manifest that is intact. */
static Status read_members(Repository *repository, Buf *out) {
    for (size_t i = repository->backups.len; i-- > 0;) {
        Manifest manifest = {0};
        Status status = repository_read_manifest(repository, &repository->backups.at[i], &manifest);
        buf_append(out, buf_slice(&manifest.members));
        manifest_done(&manifest);
        if (!repository_is_damage(status))
            return status;
    }
    return OK;
}

typedef struct Search {
    Slice own, members;
    bool is_found;
} Search;

static void on_folder(void *cookie, const TargetEntry *entry) {
    Search *search = cookie;
    search->is_found |= entry->is_folder && !slice_equal(entry->name, search->own) &&
                        has_any(search->members, entry->name);
}

Status membership_shares_target(Repository *own, Slice members, bool *out_shares) {
    Search search = {slice_of_text(own->folder), members,
                     target_is_s3(slice_of_text(target_name(own->target)))};
    Buf before = {0};
    Status status = search.is_found ? OK : target_list(own->target, "", on_folder, &search);
    if (status == OK && !search.is_found)
        status = read_members(own, &before);
    *out_shares = search.is_found || before.len;
    buf_done(&before);
    return status;
}

typedef struct Dated {
    int64_t time_ns; /* of its last backup */
    Repository *repository;
} Dated;

static int newest_first(const void *a, const void *b) {
    return compare_u64(&((const Dated *)b)->time_ns, &((const Dated *)a)->time_ns);
}

/* A list that overlaps a newer one is of the same cluster, and outdated. */
static Status read_all_members(Repository *repositories, size_t count, Buf *out) {
    VEC(Dated) order = {0};
    Status status = OK;
    for (size_t i = 0; i < count; i++) {
        const BackupNames *backups = &repositories[i].backups;
        if (backups->len)
            vec_push(&order, ((Dated){backups->at[backups->len - 1].time_ns, &repositories[i]}));
    }
    sort_vec(&order, newest_first);
    for (size_t i = 0; i < order.len && status == OK; i++) {
        Buf members = {0};
        status = read_members(order.at[i].repository, &members);
        if (!has_any(buf_slice(out), buf_slice(&members)))
            buf_append(out, buf_slice(&members));
        buf_done(&members);
    }
    vec_done(&order);
    return status;
}

Status membership_is_removed(Repository *repositories, size_t count, Repository *one,
                             bool *out_is) {
    Buf present = {0}, former = {0};
    Status status = read_all_members(repositories, count, &present);
    if (status == OK)
        status = read_members(one, &former);
    if (status == OK)
        *out_is = has_any(buf_slice(&present), buf_slice(&former)) &&
                  !has_any(buf_slice(&present), slice_of_text(one->folder));
    buf_done(&present);
    buf_done(&former);
    return status;
}

Status membership_find_missing(Repository *repositories, size_t count, Slice own_server, Buf *out) {
    Buf expected = {0}, present = {0};
    const Status status = read_all_members(repositories, count, &expected);
    if (own_server.len)
        add_server(&expected, own_server);
    for (size_t i = 0; i < count; i++)
        buf_printf(repositories[i].backups.len ? &present : &expected, "%s ",
                   repositories[i].folder);
    for (Slice rest = buf_slice(&expected), name; cut_name(&rest, &name);)
        if (!has_any(buf_slice(&present), name) && !has_any(buf_slice(out), name))
            buf_printf(out, "%.*s ", SLICE_ARG(name));
    buf_done(&expected);
    buf_done(&present);
    return status;
}
