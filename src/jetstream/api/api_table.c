/* The table of endpoints: subject, body, scope and handler of each. */
#include <string.h>

#include "catalog/catalog.h"
#include "catalog/catalog_loss.h"
#include "catalog/keys/key_api.h"
#include "catalog/plan/balance_request.h"
#include "jetstream/api/api_private.h"
#include "jetstream/extension/hw_api.h"
#include "jetstream/extension/txn.h"
#include "proto/subject.h"
#include "stream/archive/snapshot.h"
#include "stream/lifecycle/stream_offline.h"

#define PAGED     ",\"total\":0,\"offset\":0,\"limit\":0"
#define NO_FIELDS {NULL, 0}

/* A verb comes before any verb that is a prefix of it. */
static const ApiEndpoint endpoints[] = {
    {LIT("HW.TXN"), 0, 0, API_BODY_REQUIRED, API_ANYWHERE, 0, LIT("hw_transaction_response"),
     NO_FIELDS, txn_on_request},
    {LIT("INFO"), 0, 0, API_BODY_FREE, API_CATALOG, API_OF_ACCOUNT | API_READS,
     LIT("account_info_response"), NO_FIELDS, catalog_on_account_info},
    {LIT("STREAM.CREATE"), 1, 1, API_BODY_FREE, API_CATALOG, API_HAS_CONFIG,
     LIT("stream_create_response"), NO_FIELDS, catalog_on_stream_create},
    {LIT("STREAM.UPDATE"), 1, 1, API_BODY_FREE, API_CATALOG, API_HAS_CONFIG,
     LIT("stream_update_response"), NO_FIELDS, catalog_on_stream_update},
    {LIT("STREAM.DELETE"), 1, 1, API_BODY_EMPTY, API_CATALOG, 0, LIT("stream_delete_response"),
     NO_FIELDS, catalog_on_stream_delete},
    {LIT("STREAM.NAMES"), 0, 0, API_BODY_FREE, API_CATALOG, API_READS, LIT("stream_names_response"),
     LIT(PAGED ",\"streams\":null"), catalog_on_stream_names},
    {LIT("STREAM.LIST"), 0, 0, API_BODY_FREE, API_CATALOG, API_READS, LIT("stream_list_response"),
     LIT(PAGED ",\"streams\":[]"), catalog_on_stream_list},
    {LIT("STREAM.INFO"), 1, 1, API_BODY_FREE, API_STREAM,
     API_SETTLED | API_READS | API_READS_CUT_OFF, LIT("stream_info_response"), LIT(PAGED),
     api_on_stream_info},
    {LIT("STREAM.PURGE"), 1, 1, API_BODY_FREE, API_STREAM, 0, LIT("stream_purge_response"),
     LIT(",\"purged\":0"), api_on_stream_purge},
    {LIT("STREAM.ACCEPT_LOSS"), 1, 1, API_BODY_EMPTY, API_STREAM, 0, LIT("hw_accept_loss_response"),
     NO_FIELDS, api_on_stream_accept_loss},
    {LIT("STREAM.MSG.GET"), 1, 1, API_BODY_REQUIRED, API_STREAM,
     API_QUIET | API_SETTLED | API_READS | API_READS_CUT_OFF, LIT("stream_msg_get_response"),
     NO_FIELDS, api_on_stream_msg_get},
    {LIT("STREAM.MSG.DELETE"), 1, 1, API_BODY_REQUIRED, API_STREAM, 0,
     LIT("stream_msg_delete_response"), NO_FIELDS, api_on_stream_msg_delete},
    {LIT("STREAM.SNAPSHOT"), 1, 1, API_BODY_REQUIRED, API_STREAM, 0,
     LIT("stream_snapshot_response"), NO_FIELDS, api_on_stream_snapshot},
    {LIT("STREAM.RESTORE"), 1, 1, API_BODY_REQUIRED, API_CATALOG, API_HAS_CONFIG,
     LIT("stream_restore_response"), LIT(",\"deliver_subject\":\"\""), catalog_on_stream_restore},
    {LIT("CONSUMER.CREATE"), 1, UINT8_MAX, API_BODY_FREE, API_STREAM,
     API_BODY_FIRST | API_HAS_CONFIG, LIT("consumer_create_response"), NO_FIELDS,
     api_on_consumer_create},
    {LIT("CONSUMER.DURABLE.CREATE"), 2, 2, API_BODY_FREE, API_STREAM,
     API_BODY_FIRST | API_HAS_CONFIG, LIT("consumer_create_response"), NO_FIELDS,
     api_on_consumer_durable_create},
    {LIT("CONSUMER.NAMES"), 1, 1, API_BODY_FREE, API_STREAM, API_SETTLED | API_READS,
     LIT("consumer_names_response"), LIT(PAGED ",\"consumers\":[]"), api_on_consumer_names},
    {LIT("CONSUMER.LIST"), 1, 1, API_BODY_FREE, API_STREAM, API_SETTLED | API_READS,
     LIT("consumer_list_response"), LIT(PAGED ",\"consumers\":[]"), api_on_consumer_list},
    {LIT("CONSUMER.INFO"), 2, 2, API_BODY_EMPTY, API_STREAM,
     API_SETTLED | API_READS | API_BODY_FIRST, LIT("consumer_info_response"), NO_FIELDS,
     api_on_consumer_info},
    {LIT("CONSUMER.DELETE"), 2, 2, API_BODY_EMPTY, API_STREAM, 0, LIT("consumer_delete_response"),
     NO_FIELDS, api_on_consumer_delete},
    {LIT("CONSUMER.PAUSE"), 2, 2, API_BODY_FREE, API_STREAM, API_BODY_FIRST,
     LIT("consumer_pause_response"),
     LIT(",\"paused\":false,\"pause_until\":\"0001-01-01T00:00:00Z\""), api_on_consumer_pause},
    {LIT("CONSUMER.UNPIN"), 2, 2, API_BODY_FREE, API_STREAM, API_BODY_FIRST,
     LIT("consumer_unpin_response"), NO_FIELDS, api_on_consumer_unpin},
    {LIT("CONSUMER.RESET"), 2, 2, API_BODY_FREE, API_STREAM, API_BY_CONSUMER,
     LIT("consumer_reset_response"), LIT(",\"reset_seq\":0"), api_on_consumer_reset},

    {LIT("HW.KEYS"), 1, 1, API_BODY_FREE, API_STREAM, API_QUIET | API_SETTLED | API_READS,
     LIT("hw_keys_response"), NO_FIELDS, api_on_hw_keys},
    {LIT("HW.ELEMENTS"), 1, 1, API_BODY_REQUIRED, API_STREAM, API_QUIET | API_READS,
     LIT("hw_elements_response"), NO_FIELDS, api_on_hw_elements},
    {LIT("HW.OBJECT.GET"), 1, 1, API_BODY_FREE, API_ANYWHERE, API_QUIET,
     LIT("hw_object_get_response"), NO_FIELDS, api_on_hw_object_get},
    {LIT("HW.REDIS.READ"), 1, 1, API_BODY_FREE, API_STREAM, API_QUIET | API_READS,
     LIT("hw_redis_response"), NO_FIELDS, api_on_hw_redis_read},
    {LIT("HW.REDIS.WRITE"), 1, 1, API_BODY_FREE, API_STREAM, API_QUIET, LIT("hw_redis_response"),
     NO_FIELDS, api_on_hw_redis_write},
    {LIT("HW.TOUCH"), 1, 1, API_BODY_REQUIRED, API_STREAM, API_QUIET, LIT("hw_touch_response"),
     NO_FIELDS, api_on_hw_touch},
    {LIT("HW.S3KEY.CREATE"), 0, 0, API_BODY_FREE, API_ANYWHERE, API_OF_ACCOUNT | API_BODY_FIRST,
     LIT("hw_s3key_create_response"), NO_FIELDS, key_api_on_create},
    {LIT("HW.S3KEY.LIST"), 0, 0, API_BODY_FREE, API_ANYWHERE,
     API_OF_ACCOUNT | API_BODY_FIRST | API_QUIET | API_READS, LIT("hw_s3key_list_response"),
     NO_FIELDS, key_api_on_list},
    {LIT("HW.S3KEY.CONNECTIONS"), 0, 0, API_BODY_FREE, API_ANYWHERE,
     API_OF_ACCOUNT | API_BODY_FIRST | API_QUIET, LIT("hw_s3key_connections_response"), NO_FIELDS,
     key_api_on_connections},
    {LIT("HW.S3KEY.UPDATE"), 0, 0, API_BODY_FREE, API_ANYWHERE, API_OF_ACCOUNT | API_BODY_FIRST,
     LIT("hw_s3key_update_response"), NO_FIELDS, key_api_on_update},
    {LIT("HW.S3KEY.ROTATE"), 0, 0, API_BODY_FREE, API_ANYWHERE, API_OF_ACCOUNT | API_BODY_FIRST,
     LIT("hw_s3key_rotate_response"), NO_FIELDS, key_api_on_rotate},
    {LIT("HW.S3KEY.SET"), 0, 0, API_BODY_FREE, API_ANYWHERE, API_OF_ACCOUNT | API_BODY_FIRST,
     LIT("hw_s3key_set_response"), NO_FIELDS, key_api_on_set},
    {LIT("HW.S3KEY.REVOKE"), 0, 0, API_BODY_FREE, API_ANYWHERE, API_OF_ACCOUNT | API_BODY_FIRST,
     LIT("hw_s3key_revoke_response"), NO_FIELDS, key_api_on_revoke},

    {LIT("STREAM.LEADER.STEPDOWN"), 1, 1, 0, API_STREAM, API_CLUSTER,
     LIT("stream_leader_stepdown_response"), NO_FIELDS, api_on_stream_step_down},
    {LIT("STREAM.PEER.REMOVE"), 1, 1, API_BODY_REQUIRED, API_CATALOG, API_CLUSTER,
     LIT("stream_remove_peer_response"), NO_FIELDS, catalog_on_peer_remove},
    {LIT("STREAM.PEER.EVACUATE"), 1, 1, API_BODY_REQUIRED, API_CATALOG, API_CLUSTER,
     LIT("stream_evacuate_peer_response"), NO_FIELDS, catalog_on_peer_evacuate},
    {LIT("STREAM.CANCEL_MOVE"), 1, 1, API_BODY_FREE, API_CATALOG, API_CLUSTER,
     LIT("stream_cancel_move_response"), NO_FIELDS, catalog_on_cancel_move},
    {LIT("CONSUMER.LEADER.STEPDOWN"), 2, 2, 0, API_STREAM, API_CLUSTER,
     LIT("consumer_leader_stepdown_response"), NO_FIELDS, api_on_stream_step_down},
    {LIT("CONSUMER.PEER.REMOVE"), 2, 2, API_BODY_REQUIRED, API_STREAM, API_CLUSTER,
     LIT("consumer_remove_peer_response"), NO_FIELDS, api_on_consumer_peer_remove},
    {LIT("CONSUMER.PEER.EVACUATE"), 2, 2, API_BODY_REQUIRED, API_STREAM, API_CLUSTER,
     LIT("consumer_evacuate_peer_response"), NO_FIELDS, api_on_consumer_peer_remove},
    {LIT("META.LEADER.STEPDOWN"), 0, 0, 0, API_CATALOG, API_CLUSTER | API_SYSTEM,
     LIT("meta_leader_stepdown_response"), NO_FIELDS, api_on_catalog_step_down},
    {LIT("META.RESCUE"), 0, 0, API_BODY_FREE, API_ANYWHERE, API_CLUSTER | API_SYSTEM,
     LIT("meta_rescue_response"), NO_FIELDS, catalog_on_meta_rescue},
    {LIT("META.FAILOVER"), 0, 0, API_BODY_REQUIRED, API_ANYWHERE, API_SYSTEM | API_QUIET,
     LIT("hw_failover_response"), NO_FIELDS, catalog_on_failover},
    {LIT("META.BALANCE.PLAN"), 0, 0, API_BODY_EMPTY, API_CATALOG, API_SYSTEM | API_QUIET,
     LIT("hw_balance_plan_response"), NO_FIELDS, catalog_on_balance_plan},
    {LIT("META.BALANCE.MOVE"), 0, 0, API_BODY_REQUIRED, API_CATALOG, API_SYSTEM | API_QUIET,
     LIT("hw_balance_move_response"), NO_FIELDS, catalog_on_balance_move},
    {LIT("SERVER.ACCEPT_LOSS"), 0, 0, API_BODY_EMPTY, API_ANYWHERE, API_OF_ACCOUNT | API_BODY_FIRST,
     LIT("hw_accept_loss_response"), NO_FIELDS, catalog_on_accept_loss},
    {LIT("SERVER.REMOVE"), 0, 0, API_BODY_REQUIRED, API_CATALOG, API_CLUSTER | API_SYSTEM,
     LIT("meta_server_remove_response"), NO_FIELDS, catalog_on_server_remove},
    {LIT("SERVER.EVACUATE"), 0, 0, API_BODY_REQUIRED, API_CATALOG, API_CLUSTER | API_SYSTEM,
     LIT("meta_server_evacuate_response"), NO_FIELDS, catalog_on_server_evacuate},
    {LIT("ACCOUNT.PURGE"), 1, 1, API_BODY_FREE, API_CATALOG,
     API_SYSTEM | API_INITIATED | API_BODY_FIRST, LIT("account_purge_response"), NO_FIELDS,
     catalog_on_account_purge},
    {LIT("ACCOUNT.TRANSFER"), 0, 0, API_BODY_REQUIRED, API_CATALOG, API_SYSTEM,
     LIT("hw_account_transfer_response"), NO_FIELDS, catalog_on_account_transfer},
    {LIT("ACCOUNT.STREAM.SCALE"), 2, 2, API_BODY_REQUIRED, API_CATALOG,
     API_CLUSTER | API_SYSTEM | API_NAMES_ACCOUNT, LIT("stream_update_response"), NO_FIELDS,
     catalog_on_stream_scale},
    {LIT("ACCOUNT.STREAM.MOVE"), 2, 2, API_BODY_FREE, API_CATALOG,
     API_CLUSTER | API_SYSTEM | API_NAMES_ACCOUNT, LIT("stream_update_response"), NO_FIELDS,
     catalog_on_stream_move},
    {LIT("ACCOUNT.STREAM.CANCEL_MOVE"), 2, 2, API_BODY_FREE, API_CATALOG,
     API_CLUSTER | API_SYSTEM | API_NAMES_ACCOUNT, LIT("stream_cancel_move_response"), NO_FIELDS,
     catalog_on_cancel_move},
};

const ApiEndpoint *api_find_endpoint(Slice tail, Slice *out_stream, Slice *out_consumer,
                                     Slice *out_rest) {
    for (size_t i = 0; i < sizeof endpoints / sizeof endpoints[0]; i++) {
        const ApiEndpoint *endpoint = &endpoints[i];
        if (!slice_starts_with(tail, endpoint->verb))
            continue;
        Slice names = slice_from_at(tail, endpoint->verb.len), none = {NULL, 0};
        if (names.len && names.ptr[0] != '.')
            continue;
        names = names.len ? slice_from_at(names, 1) : none;
        size_t count = names.ptr ? subject_token_count(names) : 0;
        if (count < endpoint->tokens_min || count > endpoint->tokens_max)
            return NULL;
        *out_stream = *out_consumer = *out_rest = none;
        (void)(slice_cut(&names, '.', out_stream) && slice_cut(&names, '.', out_consumer));
        if (names.ptr)
            *out_rest = names;
        return endpoint;
    }
    return NULL;
}
