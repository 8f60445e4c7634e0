#include "server/wiring.h"

#include "base/mem.h"
#include "catalog/plan/leader_balance.h"
#include "config/advertise.h"
#include "config/feature_flags.h"
#include "config/version.h"
#include "front/client/key/key_login.h"
#include "io/clock.h"
#include "proto/subject.h"

static uint64_t limit_of(int64_t value) {
    return value > 0 ? (uint64_t)value : 0;
}

static const AccountLimits *account_limits(const Options *options, Arena *arena) {
    AccountLimits *limits = arena_zalloc(arena, options->accounts.len * sizeof *limits);
    for (size_t i = 0; i < options->accounts.len; i++) {
        const AccountOptions *account = &options->accounts.at[i];
        limits[i] = (AccountLimits){limit_of(account->max_connections), limit_of(account->max_subs),
                                    limit_of(account->max_payload), account->max_connections >= 0};
    }
    return limits;
}

/* What clients are told instead of where this server listens. */
static void advertise_client(Slice text, ClientOptions *out) {
    Advertised address;
    Buf ignored = {0};
    Status status = advertise_parse(text, out->port, &ignored, &address);
    ASSERT(status == OK); /* options_check_start */
    out->host = address.host;
    out->port = address.port;
    buf_done(&ignored);
}

static ClientTls client_tls(const TlsOptions *tls) {
    return (ClientTls){.context = tls->context,
                       .timeout_ns = (uint64_t)(tls->timeout_s * NS_PER_S),
                       .is_on = tls->is_set,
                       .verifies = tls->verify,
                       .maps = tls->map};
}

static void wire_mqtt(const MqttOptions *mqtt, const ServerFacts *facts, ClientOptions *out) {
    out->mqtt_port = facts->mqtt_port;
    out->tls[LISTENER_MQTT] = client_tls(&mqtt->tls);
    out->listener_auth_timeout_ns[LISTENER_MQTT] =
        mqtt->login.timeout_s > 0 ? (uint64_t)(mqtt->login.timeout_s * NS_PER_S)
                                  : out->auth_timeout_ns;
}

void wiring_client_options(const Options *options, const ServerFacts *facts, Arena *arena,
                           ClientOptions *out) {
    *out = client_options_default();
    out->max_payload = (uint64_t)options->max_payload;
    out->max_control_line = (size_t)options->max_control_line;
    out->max_pending = (size_t)options->max_pending;
    out->max_connections = limit_of(options->max_connections);
    out->max_subs = limit_of(options->max_subs);
    out->max_sub_tokens = (unsigned)options->max_sub_tokens;
    out->ping_interval_ns = (uint64_t)options->ping_interval_ns;
    out->ping_max = (unsigned)options->ping_max;
    out->write_deadline_ns = (uint64_t)options->write_deadline_ns;
    out->auth_timeout_ns = (uint64_t)(options->authorization.timeout_s * NS_PER_S);
    out->listener_auth_timeout_ns[LISTENER_WEBSOCKET] =
        (uint64_t)(options->websocket.login.timeout_s * NS_PER_S);
    out->retries_writes = options->retries_writes;
    out->has_proxy_protocol = options->proxy_protocol;
    out->max_closed_clients = (size_t)options->max_closed_clients;
    out->max_traced_bytes = (size_t)limit_of(options->max_traced_bytes);
    out->no_header_support = options->no_header_support;
    out->no_fast_producer_stall = options->no_fast_producer_stall;
    out->no_short_first_ping = options->no_short_first_ping;
    out->trace_headers_only = options->trace_headers;
    out->tls[LISTENER_NATS] = client_tls(&options->tls);
    out->tls[LISTENER_WEBSOCKET] = client_tls(&options->websocket.tls);
    out->tls_fallback_ns = (uint64_t)options->tls.fallback_ns;
    out->tls_rate_limit = limit_of(options->tls.rate_limit);
    out->is_tls_first = options->tls.is_first;
    /* With handshake_first a client cannot do without TLS. */
    out->is_tls_optional =
        options->allow_non_tls && (!out->is_tls_first || out->tls_fallback_ns != 0);
    wire_mqtt(&options->mqtt, facts, out);
    out->tls[LISTENER_REDIS] = client_tls(&options->redis.tls);
    out->listener_auth_timeout_ns[LISTENER_REDIS] =
        (uint64_t)(options->redis.login.timeout_s * NS_PER_S);
    out->server_id = facts->id;
    out->keys = facts->keys;
    out->server_name = facts->name;
    out->version = LIT(VERSION_PROTOCOL);
    out->go = LIT("C23");
    out->host = options->host;
    out->port = facts->port;
    if (options->client_advertise.len > 0)
        advertise_client(options->client_advertise, out);
    out->websocket_host = options->websocket.host;
    out->websocket_port = facts->websocket_port;
    out->websocket_ping_interval_ns = (uint64_t)options->websocket.ping_interval_ns;
    out->jetstream = options->jetstream.is_enabled;
    out->cluster = facts->cluster;
    out->connect_urls = facts->urls.at[CLIENT_URLS];
    out->connect_url_count = facts->urls.count[CLIENT_URLS];
    out->websocket_urls = facts->urls.at[WEBSOCKET_URLS];
    out->websocket_url_count = facts->urls.count[WEBSOCKET_URLS];
    out->domain = options->jetstream.is_enabled ? options->jetstream.domain : (Slice){0};
    out->api_level = VERSION_API_LEVEL;
    out->tags = options->tags.at;
    out->tag_count = options->tags.count;
    out->metadata = options->metadata.at;
    out->metadata_count = options->metadata.count;
    Buf flags = {0};
    feature_flags_write(&flags, options);
    out->feature_flags = arena_copy(arena, buf_slice(&flags));
    buf_done(&flags);
    out->system_account = ACCOUNT_SYSTEM;
    out->account_limits = account_limits(options, arena);
    out->account_limit_count = options->accounts.len;
}

void wiring_auth_options(const Options *options, AuthOptions *out) {
    *out = (AuthOptions){
        .users = options->authorization.users.at,
        .user_count = options->authorization.users.len,
        .token = options->authorization.token,
        .no_auth_user = options->no_auth_user,
        .trust = options->trust,
        .proxies = options->proxies.at,
        .proxy_count = options->proxies.count,
        .needs_proxy = options->authorization.needs_proxy,
        .callout =
            options->authorization.callout.issuer.len ? &options->authorization.callout : NULL,
    };
    if (options->websocket.port != 0)
        out->listeners[AUTH_LISTENER_WEBSOCKET] = options->websocket.login;
    if (options->mqtt.port != 0)
        out->listeners[AUTH_LISTENER_MQTT] = options->mqtt.login;
    if (options->redis.port != 0)
        out->listeners[AUTH_LISTENER_REDIS] = options->redis.login;
    if (options->s3.port != 0) {
        out->listeners[AUTH_LISTENER_S3].no_auth_user = options->s3.no_auth_user;
        out->access_keys = options->s3.keys;
        out->access_key_count = options->s3.key_count;
    }
}

/* Whole pages, within what the log can do. */
static uint64_t segment_bytes_of(const JetStreamServerOptions *js) {
    enum { LEAST = 64 * 1024, MOST = 256 * 1024 * 1024, PAGE = 4096 };
    if (js->segment_bytes <= 0)
        return 0;
    uint64_t bytes = (uint64_t)js->segment_bytes;
    bytes = bytes < LEAST ? LEAST : bytes > MOST ? MOST : bytes;
    return bytes / PAGE * PAGE;
}

static JetStreamAccountLimits jetstream_limits_of(const AccountJetStreamOptions *account) {
    return (JetStreamAccountLimits){
        .max_memory = account->max_memory,
        .max_file = account->max_file,
        .max_streams = account->max_streams,
        .max_consumers = account->max_consumers,
        .max_ack_pending = account->max_ack_pending,
        .max_memory_stream_bytes = account->memory_stream_max,
        .max_file_stream_bytes = account->file_stream_max,
        .max_bytes_required = account->max_bytes_required,
        .is_deduplicated = account->dedup,
    };
}

static const JetStreamAccountLimits *tiers_of(const AccountOptions *account, Arena *arena) {
    static_assert((int)CLAIM_TIERS == (int)JETSTREAM_TIERS, "one for each number of replicas");
    if (account->tier_set == 0)
        return NULL;
    JetStreamAccountLimits *tiers = arena_alloc(arena, JETSTREAM_TIERS * sizeof *tiers);
    for (size_t i = 0; i < JETSTREAM_TIERS; i++) {
        tiers[i] = jetstream_limits_of(&account->tiers[i]);
        tiers[i].is_absent = !(account->tier_set >> i & 1);
    }
    return tiers;
}

static const Slice *copy_texts(const TextList *list, Arena *arena) {
    Slice *copy = arena_alloc(arena, (list->count + 1) * sizeof *copy);
    for (size_t i = 0; i < list->count; i++)
        copy[i] = arena_copy(arena, list->at[i]);
    return copy;
}

static void wire_keys(const Options *options, Arena *arena, JetStreamOptions *out) {
    out->s3_port =
        (S3PortFacts){options->s3.port != 0, options->s3.is_open, options->s3.keys_digest,
                      arena_copy(arena, options->s3.public_account)};
    out->is_redis_port_open = options->redis.is_open;
    out->keys_without_quorum = options->jetstream.keys_without_quorum;
    out->key_users = &CLIENTS_AS_KEY_USERS;
}

void wiring_jetstream_options(const Options *options, const ServerFacts *facts, Arena *arena,
                              JetStreamOptions *out) {
    const JetStreamServerOptions *js = &options->jetstream;
    const JetStreamLimitsOptions *limits = &js->limits;
    size_t count = options->accounts.len;
    bool *is_enabled = arena_zalloc(arena, count * sizeof *is_enabled);
    bool *shares_api = arena_zalloc(arena, count * sizeof *shares_api);
    JetStreamAccountLimits *account_limits_now =
        arena_zalloc(arena, count * sizeof *account_limits_now);

    for (size_t i = 0; i < count; i++) {
        const AccountJetStreamOptions *account = &options->accounts.at[i].jetstream;
        is_enabled[i] = options->accounts.at[i].has_jetstream;
        shares_api[i] = options_has_empty_domain(options, options->accounts.at[i].name);
        account_limits_now[i] = jetstream_limits_of(account);
        account_limits_now[i].read_replicas = arena_copy(
            arena, account->read_replicas.len ? account->read_replicas : js->read_replicas);
        account_limits_now[i].tiers = tiers_of(&options->accounts.at[i], arena);
    }
    out->is_enabled = true;
    out->max_memory = js->max_memory;
    out->max_file = js->max_file;
    out->journal.log.sync_interval_ns = (uint64_t)js->sync_interval_ns;
    out->journal.checkpoint_bytes = js->checkpoint_bytes > 0 ? (uint64_t)js->checkpoint_bytes : 0;
    out->journal.scrub_interval_ns = (uint64_t)js->scrub_interval_ns;
    out->journal.scrub_rate = js->scrub_rate > 0 ? (uint64_t)js->scrub_rate : 0;
    out->is_deduplicated = js->dedup;
    out->has_strict_reservations = js->strict_reservations;
    out->heal_after_ns = (uint64_t)js->heal_after_ns;
    out->even_leaders_after_ns = js->heal_after_ns ? EVEN_LEADERS_AFTER_NS : 0;
    out->min_replicas = (uint8_t)js->min_replicas;
    out->max_cluster_level = (uint8_t)js->max_cluster_level;
    out->max_in_flight = limit_of(js->max_buffered_msgs);
    out->stale_watcher_timeout_ns = js->stale_watcher_timeout_ns;
    out->upload_timeout_ns = js->upload_timeout_ns;
    out->max_in_flight_bytes = limit_of(js->max_buffered_bytes);
    out->journal.log.cipher = (CipherOptions){
        .kind = slice_equal(js->cipher, CIPHER_NAME_AES) ? CIPHER_AES : CIPHER_CHACHA,
        .key = arena_copy(arena, js->key),
        .key_before = arena_copy(arena, js->key_before),
    };
    out->journal.log.segment_bytes = segment_bytes_of(js);
    out->journal.is_cleaned = js->clean;
    out->domain = arena_copy(arena, js->domain);
    out->has_long_acks = feature_flag_is_on(options, FLAG_LONG_ACKS);
    out->has_long_replies = feature_flag_is_on(options, FLAG_LONG_REPLIES);
    out->cluster_name = facts->cluster;
    out->tags = copy_texts(&options->tags, arena);
    out->tag_count = options->tags.count;
    out->unique_tag = arena_copy(arena, js->unique_tag);
    out->max_ha_assets = js->limits.max_ha_assets;
    out->server_name = facts->name;
    out->server_id = facts->id;
    out->version = LIT(VERSION_PROTOCOL);
    out->limits = (ConfigLimits){
        .max_stream_bytes = -1,
        .duplicate_window_max_ns =
            limits->duplicate_window_ns > 0 ? limits->duplicate_window_ns : 0,
        .max_ack_pending = limits->max_ack_pending > 0 ? limits->max_ack_pending : 0,
        .max_request_batch = limits->max_request_batch > 0 ? limits->max_request_batch : 0,
        .is_strict = js->is_strict,
    };
    out->batch =
        (BatchLimits){limits->batch.max_inflight_per_stream, limits->batch.max_inflight_total,
                      limits->batch.max_msgs, limits->batch.timeout_ns};
    out->max_consumers_default =
        limits->max_consumers_default > 0 ? limits->max_consumers_default : -1;
    wire_keys(options, arena, out);
    out->account_is_enabled = is_enabled;
    out->account_shares_api = shares_api;
    out->account_limits = account_limits_now;
}

void wiring_trace(Account *account, const AccountOptions *options) {
    unsigned percent = options->trace_percent ? (unsigned)options->trace_percent : 100;
    account_set_trace(account, options->trace_dest, percent);
}

Mapping **wiring_mappings(const AccountOptions *account, Slice cluster) {
    size_t count = account->mappings.len;
    if (count == 0)
        return NULL;
    Mapping **all = mem_alloc(count * sizeof(Mapping *));
    for (size_t i = 0; i < count; i++) {
        const MappingOptions *mapping = &account->mappings.at[i];
        Status status =
            mapping_new(mapping->from, mapping->dests, mapping->count, cluster, NULL, &all[i]);
        ASSERT(status == OK); /* was checked when it was read */
    }
    return all;
}

static bool imports_as(const AccountOptions *account, Slice local) {
    for (size_t i = 0; i < account->grants.len; i++) {
        const ImportGrant *grant = &account->grants.at[i];
        if (grant->spec.is_service &&
            subject_overlaps(local, renaming_local_pattern(grant->renaming)))
            return true;
    }
    return false;
}

static ImportSpec copy_spec(ImportSpec spec, Arena *arena) {
    spec.remote = arena_copy(arena, spec.remote);
    spec.local = arena_copy(arena, spec.local);
    spec.export = arena_copy(arena, spec.export);
    spec.terms.latency_subject = arena_copy(arena, spec.terms.latency_subject);
    return spec;
}

/* With a domain, $JS.<domain>.API is a second name of $JS.API, also where that is imported. */
ImportSpecs wiring_imports(const Options *options, size_t index, Arena *arena) {
    const AccountOptions *account = &options->accounts.at[index];
    Slice domain = options->jetstream.is_enabled ? options->jetstream.domain : (Slice){0};
    const size_t most = account->grants.len * (domain.len ? 2 : 1);
    ImportSpecs all = {.at = arena_alloc(arena, most * sizeof *all.at)};
    for (size_t i = 0; i < account->grants.len; i++) {
        ImportSpec spec = account->grants.at[i].spec;
        all.at[all.count++] = copy_spec(spec, arena);
        if (domain.len == 0 || !spec.is_service || !slice_starts_with(spec.local, LIT("$JS.API.")))
            continue;
        Buf local = {0};
        Renaming *fits = NULL;
        buf_printf(&local, "$JS.%.*s%.*s", SLICE_ARG(domain),
                   SLICE_ARG(slice_from_at(spec.local, 3)));
        spec.local = buf_slice(&local);
        if (!imports_as(account, spec.local) &&
            renaming_new(spec.remote, spec.local, NULL, &fits) == OK)
            all.at[all.count++] = copy_spec(spec, arena);
        renaming_free(fits);
        buf_done(&local);
    }
    return all;
}
