#include "catalog/meta/lone_member.h"

#include "base/log.h"
#include "catalog/catalog_private.h"
#include "journal/raft/replica.h"
#include "store/format/server_file.h"

static bool send_nothing(void *cookie, Account *account, const RemoteServer *server,
                         const RemoteRequest *request) {
    return false;
}

static void tell_nobody(void *cookie, Slice server, uint8_t kind, Slice body) {
}

static uint32_t only_itself(void *cookie) {
    return 1;
}

static void announce_nothing(void *cookie, JetStreamIdentity identity) {
}

static const RemoteOps no_links = {
    .send = send_nothing, .tell = tell_nobody, .named = only_itself, .announce = announce_nothing};

Slice lone_member_name(const Catalog *catalog) {
    const Member *own = catalog->js->remote_ops == &no_links && catalog->members
                            ? members_find(catalog->members, members_own_number(catalog->members))
                            : NULL;
    return own ? member_name(own) : catalog->js->options->server_name;
}

static bool write_trouble(const Catalog *catalog, Slice cluster, Buf *out) {
    const Member *own = members_find(catalog->members, members_own_number(catalog->members));
    const Member *member;
    Buf others = {0};

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (member != own && !member_is_gone(member))
            buf_printf(&others, " \"%.*s\"", SLICE_ARG(member_name(member)));
    if (others.len == 0)
        return false;
    buf_printf(out, "The store belongs to server \"%.*s\", a member of ",
               SLICE_ARG(lone_member_name(catalog)));
    if (cluster.len)
        buf_printf(out, "cluster \"%.*s\"", SLICE_ARG(cluster));
    else
        buf_append_lit(out, "a cluster");
    buf_printf(
        out,
        ", but the configuration has no cluster block. Put the block back; or copy the "
        "streams into a single server's store with `holdwater backup` and `holdwater restore "
        "--standalone`; or, if the other members are gone for good, run `holdwater rescue` "
        "and then `nats server cluster peer-remove` for each of%s",
        buf_text(&others));
    buf_done(&others);
    return true;
}

bool lone_member_write_trouble(const Catalog *catalog, Buf *out) {
    return catalog->js->remote_ops == &no_links && !journal_leader(&catalog->group) &&
           write_trouble(catalog, (Slice){0}, out);
}

void lone_member_start(Catalog *catalog) {
    JetStream *js = catalog->js;
    Buf text = {0};

    if (js->remote_ops || !catalog->members || js->options->archives)
        return;
    js->remote_ops = &no_links;
    const ServerFile names = server_file_read(js->options->journal.log.dir, js->home->turn);
    if (write_trouble(catalog, names.cluster, &text))
        LOG_WARNING("JetStream cannot serve its replicated streams:", "%s", buf_text(&text));
    buf_done(&text);
}
