#include "catalog/account_transfer.h"

#include "base/log.h"
#include "catalog/account_change.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/meta/barrier.h"
#include "catalog/tombstones.h"
#include "proto/json_members.h"

enum { NAMED_COLLISIONS_MAX = 20 }; /* an error only counts further ones */

typedef struct Transfer {
    Slice from, to;
    AssetPage streams; /* of from */
} Transfer;

static const JsonField rows[] = {
    JSON_ROW(Transfer, from, "from", JSON_STRING),
    JSON_ROW(Transfer, to, "to", JSON_STRING),
};
static const JsonSchema schema = JSON_SCHEMA("AccountTransferRequest", rows);

/* Takes text. */
static ApiError explained(Arena *arena, unsigned code, Buf *text) {
    ApiError error = api_error(code);

    error.text = arena_copy(arena, buf_slice(text));
    buf_done(text);
    return error;
}

static ApiError account_error(Arena *arena, unsigned code, Slice account, const char *problem) {
    Buf text = {0};

    buf_printf(&text, "account \"%.*s\" %s", SLICE_ARG(account), problem);
    return explained(arena, code, &text);
}

static ApiError check_collisions(const Catalog *catalog, const Transfer *transfer, Arena *arena) {
    Buf text = {0};
    size_t count = 0;

    for (size_t i = 0; i < transfer->streams.count; i++) {
        const StreamConfig *config = transfer->streams.assets[i]->config;
        const bool is_taken = catalog_find(catalog, transfer->to, config->name) != NULL;
        if ((!is_taken && !catalog_overlaps(catalog, transfer->to, config)) ||
            ++count > NAMED_COLLISIONS_MAX)
            continue;
        if (count == 1)
            buf_printf(&text, "account \"%.*s\" already uses", SLICE_ARG(transfer->to));
        buf_printf(&text, "%s %s %.*s", count > 1 ? "," : "", is_taken ? "the name" : "subjects of",
                   SLICE_ARG(config->name));
    }
    if (count == 0)
        return API_OK;
    if (count > NAMED_COLLISIONS_MAX)
        buf_printf(&text, " and %zu more", count - NAMED_COLLISIONS_MAX);
    buf_append_lit(&text, "; nothing was transferred. Delete its streams that are in the way, or "
                          "choose another account");
    return explained(arena, JSStreamNameExistErr, &text);
}

/* Lists the streams in arena. The result follows from the catalog alone, as it must in apply. */
static ApiError check_streams(const Catalog *catalog, Transfer *transfer, Arena *arena) {
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &asset);)
        if (slice_equal(asset_account(asset), transfer->from))
            return account_error(arena, JSClusterNotAvailErr, transfer->from,
                                 "is restoring a stream");
    catalog_page(catalog, transfer->from, (Slice){0}, SIZE_MAX, arena, &transfer->streams);
    if (transfer->streams.count == 0 && !key_table_has_account(&catalog->keys, transfer->from))
        return account_error(arena, JSStreamNotFoundErr, transfer->from, "has no streams");
    return check_collisions(catalog, transfer, arena);
}

static ApiError check_server(const JetStream *js, const Transfer *transfer, Arena *arena) {
    Buf text = {0};

    if (!jetstream_enabled_account(js, transfer->to))
        return account_error(arena, JSNotEnabledForAccountErr, transfer->to,
                             "is unknown, or has no JetStream");
    if (jetstream_enabled_account(js, transfer->from))
        return account_error(arena, JSBadRequestErr, transfer->from,
                             "still serves its streams; turn JetStream off for it first");
    if (jetstream_has_level(js, RECOVERY_LEVEL))
        return API_OK;
    buf_append_lit(&text, "a transfer needs ");
    jetstream_write_missing_level(js, RECOVERY_LEVEL, &text);
    return explained(arena, JSClusterUnSupportFeatureErr, &text);
}

/* As if the new owner created each stream. */
static ApiError check_tombstones(const ApiCall *call, const Transfer *transfer) {
    ApiCall of_owner = {.home = call->home,
                        .js = call->js,
                        .account = jetstream_enabled_account(call->js, transfer->to)};
    ApiError error = API_OK;

    for (size_t i = 0; i < transfer->streams.count && !api_failed(error); i++) {
        const StreamConfig *config = transfer->streams.assets[i]->config;
        of_owner.stream = config->name;
        error = tombstones_check(&of_owner, config);
    }
    return error;
}

void catalog_on_account_transfer(ApiCall *call) {
    Catalog *catalog = call->js->catalog;
    Transfer transfer = {.from = LIT(""), .to = LIT("")};

    if (!api_read_body(call, &schema, JSON_STRICT, &transfer))
        return;
    ApiError error = check_server(call->js, &transfer, api_arena(call));
    if (!api_failed(error))
        error = check_streams(catalog, &transfer, api_arena(call));
    if (!api_failed(error))
        error = check_tombstones(call, &transfer);
    if (api_failed(error))
        api_reply_error(call, error);
    else
        catalog_append(catalog, catalog_new_proposal(catalog, call), RECORD_TRANSFER, transfer.from,
                       transfer.to);
}

static void carry_out(Catalog *catalog, const Transfer *transfer, ApiCall *call) {
    Buf answer;

    for (size_t i = 0; i < transfer->streams.count; i++) {
        account_change_begin(catalog, transfer->streams.assets[i]);
        account_change_finish(catalog, transfer->streams.assets[i], transfer->to);
    }
    catalog_transfer_keys(catalog, transfer->from, transfer->to);
    if (catalog->is_started)
        LOG_INFO("streams were transferred to another account", "from=%.*s to=%.*s streams=%zu",
                 SLICE_ARG(transfer->from), SLICE_ARG(transfer->to), transfer->streams.count);
    if (!call)
        return;
    worker_fence(catalog->js->home); /* all workers know the streams before the client does */
    api_begin_success(call, &answer);
    json_add_u64(&answer, "streams", transfer->streams.count);
    barrier_finish(call, &answer);
}

void account_transfer_apply(Catalog *catalog, const Record *record, ApiCall *call) {
    Transfer transfer = {.from = record->subject, .to = record->payload};
    Arena *arena = arena_new();
    const ApiError error =
        transfer.to.len ? check_streams(catalog, &transfer, arena) : api_error(JSBadRequestErr);

    if (!api_failed(error)) {
        catalog_write_again(catalog, record);
        carry_out(catalog, &transfer, call);
    } else if (call) {
        api_reply_error(call, error);
    }
    arena_free(arena);
}
