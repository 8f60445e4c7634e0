#include "server/system/accountz.h"

#include "base/mem.h"
#include "bus/bus.h"
#include "front/client/clients.h"
#include "io/clock.h"
#include "leafnode/leafnodes.h"
#include "monitor/gather.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "server/system/accountz_exports.h"

/* More pending responses than that are not listed. */
enum { RESPONSES_SHOWN_MAX = 1024 };

/* The detail of one account: it is gathered, as each worker knows only its own connections. */
typedef struct AccountDetail {
    Gather gather;
    Page *page;
    const VarzFacts *facts;
    Account *account;
    ClientsStats clients;
    LeafStats leafs;
    Buf mappings;  /* members of an object */
    Buf responses; /* an object, still open */
    size_t response_count;
} AccountDetail;

static void write_mapping(void *cookie, Slice from, const MappingDest *dests, size_t count) {
    Buf *out = cookie;
    buf_append(out, out->len ? LIT(",") : LIT(""));
    json_write_string(out, from);
    buf_append_lit(out, ":[");
    for (size_t i = 0; i < count; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "subject", dests[i].dest);
        json_add_u64(out, "weight", dests[i].weight_percent);
        json_add_text_unless_empty(out, "cluster", dests[i].cluster);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

static void visit(Gather *gather, Worker *here) {
    AccountDetail *detail = CONTAINER_OF(gather, AccountDetail, gather);
    size_t account = account_index(detail->account);
    ClientsStats stats;
    clients_account_stats(here->clients, account, &stats);
    clients_stats_add(&detail->clients, &stats);
    if (here->index == 0) /* all have the same */
        account_each_mapping(detail->account, write_mapping, &detail->mappings);
    if (here->bus)
        detail->response_count += account_each_response(
            bus_account(here->bus, account), RESPONSES_SHOWN_MAX - detail->response_count,
            accountz_write_response, &detail->responses);
    if (here->leafnodes)
        leafnodes_account_stats(here->leafnodes, account, &detail->leafs);
}

static void write_head(Buf *out, const MonitorFacts *facts) {
    buf_append_char(out, '{');
    monitor_write_head(out, facts);
    json_add_text_unless_empty(out, "system_account", facts->system_account);
}

static void write_token(Buf *out, const AccountJwt *token) {
    const AccountClaims *claims = &token->claims;
    json_add_text(out, "jwt", token->text);
    json_add_text(out, "issuer_key", claims->jwt.issuer);
    json_add_text(out, "name_tag", claims->jwt.name.len ? claims->jwt.name : claims->jwt.subject);
    if (claims->tags.count)
        json_add_list(out, "tags", claims->tags.at, claims->tags.count);
    json_add_name(out, "decoded_jwt");
    buf_append(out, claims->jwt.payload);
    accountz_write_revocations(out, "revoked_user", claims->revocations, claims->revocation_count);
}

static const AccountJwt *token_of(const Options *options, Slice name) {
    return options->trust ? trust_find_account(options->trust, name, &(size_t){0}) : NULL;
}

Slice accountz_name_tag(const Options *options, Slice name) {
    const AccountJwt *token = token_of(options, name);
    return token && token->claims.jwt.name.len ? token->claims.jwt.name : name;
}

bool accountz_is_expired(const Options *options, Slice name) {
    const AccountJwt *token = token_of(options, name);
    int64_t expires_s = token ? token->claims.jwt.expires_s : 0;
    return expires_s != 0 && expires_s <= clock_wall_ns() / NS_PER_S;
}

static void finish(Gather *gather) {
    AccountDetail *detail = CONTAINER_OF(gather, AccountDetail, gather);
    const MonitorFacts *facts = detail->facts->monitor;
    const Options *options = detail->facts->options;
    const JetStreamOptions *js = facts->jetstream;
    Slice name = account_name(detail->account);
    size_t index = account_index(detail->account);
    const AccountOptions *account = &options->accounts.at[index];
    const AccountJwt *token =
        options->trust ? trust_find_account(options->trust, name, &index) : NULL;
    Buf *out = &detail->page->body;
    write_head(out, facts);
    buf_append_lit(out, ",\"account_detail\":{");
    json_add_text(out, "account_name", name);
    json_add_time(out, "update_time", token ? token->read_ns : facts->config_load_ns);
    json_add_true_if(out, "is_system", slice_equal(name, facts->system_account));
    json_add_bool(out, "expired", accountz_is_expired(options, name));
    json_add_bool(out, "complete", account->grants.len == account->imports.count);
    bool has_jetstream = js && js->account_is_enabled[index];
    json_add_bool(out, "jetstream_enabled", has_jetstream);
    json_add_u64(out, "leafnode_connections", detail->leafs.open);
    json_add_u64(out, "client_connections", detail->clients.open);
    json_add_u64(out, "subscriptions", detail->clients.subscriptions);
    if (detail->mappings.len) {
        buf_append_lit(out, ",\"mappings\":{");
        buf_append(out, buf_slice(&detail->mappings));
        buf_append_char(out, '}');
    }
    accountz_write_exports(out, options, index, facts->system_account, has_jetstream);
    if (token && token->text.len)
        write_token(out, token);
    else
        json_add_text(out, "name_tag", name);
    if (detail->response_count)
        buf_printf(out, ",\"responses\":%s}", buf_text(&detail->responses));
    buf_append_lit(out, "}}");
    buf_done(&detail->mappings);
    buf_done(&detail->responses);
    page_finish(detail->page);
    mem_free(detail);
}

static void write_names(Buf *out, Bus *bus, bool has_system) {
    buf_append_lit(out, ",\"accounts\":[");
    for (size_t i = 0; i < bus_account_count(bus); i++) {
        if (i == ACCOUNT_SYSTEM && !has_system)
            continue;
        if (i)
            buf_append_char(out, ',');
        json_write_string(out, account_name(bus_account(bus, i)));
    }
    buf_append_char(out, ']');
}

static void accountz_page(Page *page, void *cookie) {
    const VarzFacts *varz = cookie;
    const MonitorFacts *facts = varz->monitor;
    Bus *bus = page->home->all[0]->bus; /* accounts come only while no worker runs */
    Slice name = {0};
    if (page_text(page, LIT("acc"), &name) && name.len) {
        Account *account = bus_account_by_name(bus, name);
        if (account == NULL ||
            (account_index(account) == ACCOUNT_SYSTEM && facts->system_account.len == 0)) {
            page_fail(page, 400, "Account %.*s does not exist", SLICE_ARG(name));
            return;
        }
        AccountDetail *detail = mem_zalloc(sizeof *detail);
        *detail = (AccountDetail){.gather = {.visit = visit, .finish = finish},
                                  .page = page,
                                  .facts = varz,
                                  .account = account};
        buf_append_char(&detail->responses, '{');
        gather_start(&detail->gather, page->home);
        return;
    }
    write_head(&page->body, facts);
    write_names(&page->body, bus, facts->system_account.len > 0);
    buf_append_char(&page->body, '}');
    page_finish(page);
}

void accountz_add_page(Pages *pages, const VarzFacts *facts) {
    pages_add(pages, LIT("/accountz"), accountz_page, (void *)(uintptr_t)facts);
}
