#include "front/client/connz.h"

#include "base/sort.h"
#include "base/vec.h"
#include "front/client/request_client.h"
#include "io/clock.h"
#include "leafnode/leafnodes.h"
#include "monitor/gather.h"
#include "monitor/server_subs.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/subject.h"
#include "proto/timefmt.h"

/* Work is counted in subscriptions; a connection's own fields count as several. */
enum { WORK_PER_STEP = 2000, WORK_OF_ROW = 10 };
/* A step copies so much of the finished rows to the page. */
enum { BYTES_PER_STEP = 256 * 1024 };

typedef struct ConnRow {
    uint64_t cid, subs, pending, msgs_to, msgs_from, bytes_to, bytes_from, rtt;
    int64_t start, stop, last, uptime;
    char *reason; /* borrowed, static */
    char *json;
} ConnRow;

/* The row that is being written: the subscriptions of an open client may take many steps. */
typedef struct Draft {
    bool is_begun;
    ConnRow row;
    Buf json;
    SubCursor cursor;
    bool has_subs, matches;
} Draft;

typedef int Comparer(const void *a, const void *b);

typedef struct Connz {
    Gather gather;
    Page *page;
    const MonitorFacts *facts;
    bool auth, subs, subs_detail, wants_open, wants_closed;
    int64_t offset, limit;
    uint64_t cid;
    Buf user, mqtt_id, account, filter_subject;
    Comparer *compare;
    int64_t now;
    VEC(ConnRow) rows;
    size_t row_at, row_end; /* the rows that the page still lacks, once it is begun */
    size_t row_copied;      /* bytes of the first of them */
    uint64_t *cids;         /* of the worker that is being visited; NULL between workers */
    size_t cid_count, cid_at;
    ClosedWalk closed; /* its end is 0 until it begins */
    Draft draft;
    size_t work;          /* of this step */
    ServerSubs leaf_subs; /* of the worker that is being visited */
    Map64 matching_leafs; /* ids of those that have a subscription for filter_subject */
} Connz;

static void write_sub(Buf *out, const ClientSubInfo *sub, uint64_t cid) {
    buf_append_lit(out, "{\"subject\":");
    json_write_string(out, sub->subject);
    json_add_text_unless_empty(out, "qgroup", sub->queue);
    json_add_text(out, "sid", sub->sid);
    json_add_u64(out, "msgs", sub->msgs);
    if (sub->max)
        json_add_u64(out, "max", sub->max);
    json_add_u64(out, "cid", cid);
    buf_append_char(out, '}');
}

static void write_listed_sub(const Connz *all, Buf *out, const ClientSubInfo *sub, uint64_t cid) {
    if (all->subs_detail)
        write_sub(out, sub, cid);
    else
        json_write_string(out, sub->subject);
}

static void begin_list_item(Connz *all) {
    Draft *draft = &all->draft;
    buf_append(&draft->json, draft->has_subs    ? LIT(",")
                             : all->subs_detail ? LIT(",\"subscriptions_list_detail\":[")
                                                : LIT(",\"subscriptions_list\":["));
    draft->has_subs = true;
}

static void add_sub(void *cookie, const ClientSubInfo *sub) {
    Connz *all = cookie;
    Draft *draft = &all->draft;
    all->work++;
    if (!draft->matches)
        draft->matches = subject_overlaps(sub->subject, buf_slice(&all->filter_subject));
    if (!all->subs)
        return;
    begin_list_item(all);
    write_listed_sub(all, &draft->json, sub, draft->row.cid);
}

static void write_span(Buf *out, const char *name, int64_t ns) {
    json_add_name(out, name);
    buf_append_char(out, '"');
    uptime_write(out, ns);
    buf_append_char(out, '"');
}

static bool is_global(const ClientInfo *info) {
    return slice_equal(info->account, LIT("$G"));
}

static void write_cert(void *cookie, const TlsPeerCert *cert) {
    Buf *out = cookie;
    bool is_first = out->ptr[out->len - 1] == '[';
    buf_append(out, is_first ? LIT("{") : LIT(",{"));
    json_add_text_unless_empty(out, "subject", cert->subject);
    json_add_text(out, "spki_sha256", slice_of_text(cert->key_sha256));
    json_add_text(out, "cert_sha256", slice_of_text(cert->cert_sha256));
    buf_append_char(out, '}');
}

static void write_certs(Buf *out, const Client *client) {
    const Slice begin = LIT(",\"tls_peer_certs\":[");
    size_t before = out->len;
    buf_append(out, begin);
    client_each_cert(client, write_cert, out);
    if (out->len == before + begin.len)
        out->len = before; /* none */
    else
        buf_append_char(out, ']');
}

/* client: NULL once it is closed, for a RequestClient, and for a leafnode, which has no type. */
static void write_conn(const Connz *all, Buf *out, const ClientInfo *info, const Client *client) {
    int64_t until = info->stop_ns ? info->stop_ns : all->now;
    buf_append_char(out, '{');
    json_add_u64(out, "cid", info->cid);
    json_add_text(out, "kind", info->type ? LIT("Client") : LIT("Leafnode"));
    if (info->type)
        json_add_text(out, "type", slice_of_text(info->type));
    json_add_text(out, "ip", info->ip);
    buf_printf(out, ",\"port\":%u", info->port);
    json_add_time(out, "start", info->start_ns);
    json_add_time(out, "last_activity", info->last_activity_ns);
    if (info->stop_ns) {
        json_add_time(out, "stop", info->stop_ns);
        json_add_text_unless_empty(out, "reason", slice_of_text(info->reason));
    }
    if (info->rtt_ns || info->mqtt_id.len) {
        buf_append_lit(out, ",\"rtt\":\"");
        duration_write(out, (int64_t)info->rtt_ns);
        buf_append_char(out, '"');
    }
    write_span(out, "uptime", until - info->start_ns);
    write_span(out, "idle", until - info->last_activity_ns);
    buf_printf(out,
               ",\"pending_bytes\":%llu,\"in_msgs\":%llu,\"out_msgs\":%llu,\"in_bytes\":%llu,\"out_"
               "bytes\":%llu",
               (unsigned long long)info->pending_bytes, (unsigned long long)info->in_msgs,
               (unsigned long long)info->out_msgs, (unsigned long long)info->in_bytes,
               (unsigned long long)info->out_bytes);
    if (info->stalls)
        buf_printf(out, ",\"stalls\":%llu", (unsigned long long)info->stalls);
    buf_printf(out, ",\"subscriptions\":%llu", (unsigned long long)info->subscriptions);
    json_add_text_unless_empty(out, "name", info->name);
    json_add_text_unless_empty(out, "lang", info->lang);
    json_add_text_unless_empty(out, "version", info->version);
    if (info->tls.version) {
        json_add_text(out, "tls_version", slice_of_text(info->tls.version));
        json_add_text(out, "tls_cipher_suite", slice_of_text(info->tls.cipher_suite));
    }
    if (all->auth && client)
        write_certs(out, client);
    json_add_true_if(out, "tls_first", info->is_tls_first);
    if (all->auth) {
        json_add_text_unless_empty(out, "authorized_user", info->user);
        if (!is_global(info))
            json_add_text_unless_empty(out, "account", info->account);
        json_add_text_unless_empty(out, "jwt", info->jwt);
        json_add_text_unless_empty(out, "issuer_key", info->issuer);
    }
}

/* False: the request leaves that connection out. */
static bool begin_row(Connz *all, const ClientInfo *info, const Client *client) {
    bool is_of_user = all->user.len == 0 || slice_equal(info->user, buf_slice(&all->user));
    bool is_of_account =
        all->account.len == 0 || slice_equal(info->account, buf_slice(&all->account));
    if (all->mqtt_id.len && !slice_equal(info->mqtt_id, buf_slice(&all->mqtt_id)))
        return false;
    if (!is_of_account || !is_of_user || (all->cid && info->cid != all->cid))
        return false;
    all->draft =
        (Draft){.is_begun = true,
                .matches = all->filter_subject.len == 0,
                .row = {.cid = info->cid,
                        .subs = info->subscriptions,
                        .pending = info->pending_bytes,
                        .msgs_to = info->out_msgs,
                        .msgs_from = info->in_msgs,
                        .bytes_to = info->out_bytes,
                        .bytes_from = info->in_bytes,
                        .rtt = info->rtt_ns,
                        .start = info->start_ns,
                        .stop = info->stop_ns,
                        .last = info->last_activity_ns,
                        .uptime = (info->stop_ns ? info->stop_ns : all->now) - info->start_ns,
                        .reason = (char *)(uintptr_t)info->reason}};
    write_conn(all, &all->draft.json, info, client);
    return true;
}

static bool row_wants_subs(const Connz *all) {
    return all->subs || !all->draft.matches;
}

static void drop_row(Connz *all) {
    buf_done(&all->draft.json);
    all->draft = (Draft){0};
}

static void end_row(Connz *all, const ClientInfo *info) {
    Draft *draft = &all->draft;
    Buf *out = &draft->json;
    if (!draft->matches) {
        drop_row(all);
        return;
    }
    if (draft->has_subs)
        buf_append_char(out, ']');
    if (all->auth && !(info->stop_ns && is_global(info)))
        json_add_text_unless_empty(out, "name_tag", info->account_name);
    if (all->auth && info->tag_count)
        json_add_list(out, "tags", info->tags, info->tag_count);
    json_add_text_unless_empty(out, "mqtt_client", info->mqtt_id);
    if (info->proxy.len)
        json_add_map(out, "proxy", (Slice[]){LIT("key"), info->proxy}, 2);
    buf_append_char(out, '}');
    (void)buf_text(out);
    draft->row.json = out->ptr;
    vec_push(&all->rows, draft->row);
    *draft = (Draft){0};
}

/* False: the step is over before the row. client: NULL when it has gone since the first step. */
static bool add_open(Connz *all, const Client *client) {
    ClientInfo info;
    all->work += WORK_OF_ROW;
    if (!client) {
        drop_row(all);
        return true;
    }
    client_info(client, &info);
    if (!all->draft.is_begun && !begin_row(all, &info, client))
        return true;
    while (row_wants_subs(all) && !client_each_sub_part(client, &all->draft.cursor, add_sub, all))
        if (all->work >= WORK_PER_STEP)
            return false;
    end_row(all, &info);
    return true;
}

/* As add_open, for any cid of clients_list. */
static bool add_listed(Connz *all, const Clients *clients, uint64_t cid) {
    const RequestClient *request_client = request_client_find(clients, cid);
    ClientInfo info;
    if (!request_client)
        return add_open(all, clients_find(clients, cid));
    all->work += WORK_OF_ROW;
    request_client_info(request_client, &info);
    if (begin_row(all, &info, NULL))
        end_row(all, &info);
    return true;
}

static void add_closed(Connz *all, const ClosedClient *closed) {
    const ClientInfo *info = closed_client_info(closed);
    all->work += WORK_OF_ROW;
    if (!begin_row(all, info, NULL))
        return;
    if (row_wants_subs(all))
        closed_client_each_sub(closed, add_sub, all);
    end_row(all, info);
}

/* False: the step is over before the last one. */
static bool add_all_closed(Connz *all, const Clients *main) {
    if (all->closed.end == 0)
        all->closed = clients_walk_closed(main);
    for (all->work = 0; all->work < WORK_PER_STEP;) {
        const ClosedClient *closed = clients_next_closed(main, &all->closed);
        if (!closed)
            return true;
        add_closed(all, closed);
    }
    return false;
}

static void collect_leaf_sub(void *cookie, Buf *out, const Sub *sub) {
    Connz *all = cookie;
    const Slice subject = sub_subject(sub);
    if (all->filter_subject.len && subject_overlaps(subject, buf_slice(&all->filter_subject)))
        (void)map64_put(&all->matching_leafs, sub->port->id, all);
    if (all->subs)
        write_listed_sub(all, out, &(ClientSubInfo){.subject = subject, .sid = subject},
                         sub->port->id);
}

static void add_barred_sub(void *cookie, Slice subject) {
    add_sub(cookie, &(ClientSubInfo){.subject = subject, .sid = subject});
}

static void add_leaf_subs(Connz *all, uint64_t id, const LeafConn *conn) {
    const Slice items = server_subs_of(&all->leaf_subs, id);
    all->draft.matches |= map64_get(&all->matching_leafs, id) != NULL;
    if (all->subs && items.len) {
        begin_list_item(all);
        buf_append(&all->draft.json, items);
    }
    leaf_each_barred_sub(conn, add_barred_sub, all);
}

/* A leafnode keeps no time of its last message: it is shown as active now. */
static void add_leaf(void *cookie, const LeafInfo *leaf, const LeafConn *conn) {
    Connz *all = cookie;
    const ClientInfo info = {.cid = leaf->id,
                             .ip = leaf->ip,
                             .port = leaf->port,
                             .start_ns = leaf->start_ns,
                             .last_activity_ns = all->now,
                             .rtt_ns = leaf->rtt_ns,
                             .in_msgs = leaf->in_msgs,
                             .out_msgs = leaf->out_msgs,
                             .in_bytes = leaf->in_bytes,
                             .out_bytes = leaf->out_bytes,
                             .subscriptions = leaf->subscriptions,
                             .name = leaf->is_dialled ? (Slice){0} : leaf->name,
                             .version = leaf->version,
                             .proxy = leaf->proxy,
                             .user = leaf->user,
                             .account = leaf->account,
                             .account_index = leaf->account_index};
    if (!begin_row(all, &info, NULL))
        return;
    if (row_wants_subs(all))
        add_leaf_subs(all, leaf->id, conn);
    end_row(all, &info);
}

/* False: the step is over before their rows. */
static bool add_leafs(Connz *all, const Worker *here) {
    if ((all->subs || all->filter_subject.len) && !server_subs_collect(&all->leaf_subs, here))
        return false;
    leafnodes_each(here->leafnodes, add_leaf, all);
    server_subs_clear(&all->leaf_subs);
    map64_done(&all->matching_leafs);
    return true;
}

static void list_cids(Connz *all, const Clients *clients) {
    all->cid_at = 0;
    all->cid_count = 1;
    if (all->cid)
        all->cids = (uint64_t *)(void *)mem_copy(&all->cid, sizeof all->cid);
    else
        all->cid_count = clients_list(clients, &all->cids);
}

static void visit(Gather *gather, Worker *here) {
    Connz *all = CONTAINER_OF(gather, Connz, gather);
    if (!all->wants_open)
        return;
    if (!all->cids)
        list_cids(all, here->clients);
    for (all->work = 0; all->cid_at < all->cid_count; all->cid_at++) {
        if (all->work >= WORK_PER_STEP || !add_listed(all, here->clients, all->cids[all->cid_at])) {
            gather_visit_again(gather);
            return;
        }
    }
    if (here->leafnodes && !add_leafs(all, here)) {
        gather_visit_again(gather);
        return;
    }
    mem_free(all->cids);
    all->cids = NULL;
}

#define COMPARE(name, field, sign)                                                                 \
    static int name(const void *a, const void *b) {                                                \
        const ConnRow *x = a, *y = b;                                                              \
        if (x->field == y->field)                                                                  \
            return x->cid < y->cid ? -1 : x->cid > y->cid;                                         \
        return x->field < y->field ? -(sign) : (sign);                                             \
    }
COMPARE(by_cid, cid, 1)
COMPARE(by_start, start, 1)
COMPARE(by_subs, subs, -1)
COMPARE(by_pending, pending, -1)
COMPARE(by_msgs_to, msgs_to, -1)
COMPARE(by_msgs_from, msgs_from, -1)
COMPARE(by_bytes_to, bytes_to, -1)
COMPARE(by_bytes_from, bytes_from, -1)
COMPARE(by_last, last, -1)
COMPARE(by_idle, last, 1)
COMPARE(by_uptime, uptime, 1)
COMPARE(by_stop, stop, -1)
COMPARE(by_rtt, rtt, -1)

static int by_reason(const void *a, const void *b) {
    const ConnRow *x = a, *y = b;
    int order = strcmp(x->reason ? x->reason : "", y->reason ? y->reason : "");
    return order ? order : by_cid(a, b);
}

static const struct {
    Slice name;
    Comparer *compare;
    bool needs_closed;
} orders[] = {
    {LIT("cid"), by_cid, false},           {LIT("start"), by_start, false},
    {LIT("subs"), by_subs, false},         {LIT("pending"), by_pending, false},
    {LIT("msgs_to"), by_msgs_to, false},   {LIT("msgs_from"), by_msgs_from, false},
    {LIT("bytes_to"), by_bytes_to, false}, {LIT("bytes_from"), by_bytes_from, false},
    {LIT("last"), by_last, false},         {LIT("idle"), by_idle, false},
    {LIT("uptime"), by_uptime, false},     {LIT("stop"), by_stop, true},
    {LIT("reason"), by_reason, true},      {LIT("rtt"), by_rtt, false},
};

static void connz_free(Connz *all) {
    for (size_t i = 0; i < all->rows.len; i++)
        mem_free(all->rows.at[i].json);
    vec_done(&all->rows);
    buf_done(&all->user);
    buf_done(&all->mqtt_id);
    buf_done(&all->account);
    buf_done(&all->filter_subject);
    mem_free(all);
}

static void begin_page(Connz *all) {
    Buf *out = &all->page->body;
    size_t total = all->rows.len;
    size_t from = (uint64_t)all->offset < total ? (size_t)all->offset : total;
    size_t to = (uint64_t)all->limit < total - from ? from + (size_t)all->limit : total;
    sort_array(all->rows.at, total, all->compare);
    buf_append_char(out, '{');
    monitor_write_head(out, all->facts);
    buf_printf(
        out,
        ",\"num_connections\":%zu,\"total\":%zu,\"offset\":%lld,\"limit\":%lld,\"connections\":[",
        to - from, total, (long long)all->offset, (long long)all->limit);
    all->row_at = from;
    all->row_end = to;
}

/* False: the step is over before the end of the last one. */
static bool copy_rows(Connz *all) {
    Buf *out = &all->page->body;
    const size_t until = out->len + BYTES_PER_STEP;
    while (all->row_at < all->row_end && out->len < until) {
        const char *rest = all->rows.at[all->row_at].json + all->row_copied;
        const size_t len = strnlen(rest, until - out->len);
        buf_append_bytes(out, rest, len);
        all->row_copied += len;
        if (rest[len] != '\0')
            return false;
        all->row_copied = 0;
        if (++all->row_at < all->row_end)
            buf_append_char(out, ',');
    }
    return all->row_at == all->row_end;
}

static void finish(Gather *gather) {
    Connz *all = CONTAINER_OF(gather, Connz, gather);
    Buf *out = &all->page->body;
    if (out->len == 0 && (!all->wants_closed || add_all_closed(all, gather->main->clients)))
        begin_page(all);
    if (out->len == 0 || !copy_rows(all)) {
        gather_finish_again(gather);
        return;
    }
    buf_append_lit(out, "]}");
    page_finish(all->page);
    connz_free(all);
}

/* False: the page was failed. */
static bool read_state_and_sort(Connz *all) {
    Slice state = LIT("open"), sort = {0};
    Page *page = all->page;
    (void)page_text(page, LIT("state"), &state);
    all->wants_open = state.len == 0 || slice_equal_ignoring_case(state, LIT("open")) ||
                      slice_equal_ignoring_case(state, LIT("any")) ||
                      slice_equal_ignoring_case(state, LIT("all"));
    all->wants_closed = slice_equal_ignoring_case(state, LIT("closed")) ||
                        slice_equal_ignoring_case(state, LIT("any")) ||
                        slice_equal_ignoring_case(state, LIT("all"));
    if (!all->wants_open && !all->wants_closed) {
        page_fail(page, 400, "Error decoding state for %.*s", SLICE_ARG(state));
        return false;
    }
    if (!page_subs(page, &all->subs, &all->subs_detail))
        return false;
    all->compare = by_cid;
    if (!page_text(page, LIT("sort"), &sort) || sort.len == 0)
        return true;
    for (size_t i = 0; i < sizeof orders / sizeof orders[0]; i++) {
        if (!slice_equal(sort, orders[i].name))
            continue;
        if (orders[i].needs_closed && all->wants_open && !(i == 11 && all->wants_closed)) {
            page_fail(page, 400, "sort by %.*s only valid on closed connections", SLICE_ARG(sort));
            return false;
        }
        all->compare = orders[i].compare;
        return true;
    }
    page_fail(page, 400, "invalid sorting option: %.*s", SLICE_ARG(sort));
    return false;
}

static bool read_parameters(Connz *all) {
    Slice text;
    Page *page = all->page;
    if (page_text(page, LIT("user"), &text))
        buf_append(&all->user, text);
    if (page_text(page, LIT("mqtt_client"), &text))
        buf_append(&all->mqtt_id, text);
    if (page_text(page, LIT("acc"), &text))
        buf_append(&all->account, text);
    if (page_text(page, LIT("filter_subject"), &text))
        buf_append(&all->filter_subject, text);
    return page_bool(page, LIT("auth"), &all->auth) &&
           page_int(page, LIT("offset"), &all->offset) &&
           page_int(page, LIT("limit"), &all->limit) && page_u64(page, LIT("cid"), &all->cid) &&
           read_state_and_sort(all);
}

static void connz_page(Page *page, void *cookie) {
    Connz *all = mem_zalloc(sizeof *all);
    *all = (Connz){.gather = {.visit = visit, .finish = finish},
                   .page = page,
                   .facts = cookie,
                   .limit = 1024,
                   .leaf_subs = {.write = collect_leaf_sub, .cookie = all},
                   .now = clock_wall_ns()};
    if (!read_parameters(all)) {
        connz_free(all);
        return;
    }
    all->offset = all->offset < 0 ? 0 : all->offset;
    all->limit = all->cid ? 1 : all->limit <= 0 ? 1024 : all->limit;
    gather_start(&all->gather, page->home);
}

void connz_add_page(Pages *pages, const MonitorFacts *facts) {
    pages_add(pages, LIT("/connz"), connz_page, (void *)(uintptr_t)facts);
}
