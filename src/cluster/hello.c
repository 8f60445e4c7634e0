#include "cluster/hello.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include "proto/base64.h"
#include "proto/json.h"

#define FIELD(field, kind) JSON_ROW(Hello, field, #field, kind, .flags = JSON_OMIT_EMPTY)
#define FLAG(field)        FIELD(field, JSON_BOOL)
#define TEXT(field)        FIELD(field, JSON_STRING)

static const JsonField hello_fields[] = {
    FIELD(link, JSON_INT),
    TEXT(server_id),
    TEXT(server_name),
    TEXT(version),
    TEXT(cluster),
    TEXT(gateway),
    FLAG(dynamic),
    FLAG(congestion),
    FLAG(reroutes),
    FLAG(generations),
    FLAG(authors),
    FLAG(raft_lanes),
    FLAG(slow_receivers),
    FLAG(checks_extensions),
    TEXT(compression),
    FIELD(jetstream_id, JSON_UINT),
    TEXT(nonce),
    FLAG(auth_required),
    FLAG(agreed),
    TEXT(salt),
    TEXT(user),
    TEXT(proof),
    TEXT(prev_proof),
    FLAG(is_lane),
    FIELD(lane, JSON_INT),
    FLAG(tunnels),
    TEXT(tunnel_to),
    TEXT(via),
    TEXT(lang),
    FIELD(client_id, JSON_UINT),
    FIELD(route_pool_size, JSON_INT),
};
static const JsonSchema hello_schema = JSON_SCHEMA("Hello", hello_fields);

Status hello_read(Slice json, Arena *arena, Hello *out) {
    *out = (Hello){0};
    return json_read(json, &hello_schema, JSON_LOOSE, arena, out, NULL);
}

void hello_write(Buf *out, const char *verb, const Hello *hello) {
    buf_printf(out, "%s ", verb);
    json_write(out, &hello_schema, hello);
    buf_append_lit(out, "\r\n");
}

void hello_prove(Buf *out, Slice secret, Slice nonce, Slice server_id) {
    unsigned char code[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    Buf said = {0};
    buf_append(&said, nonce);
    buf_append_char(&said, ' ');
    buf_append(&said, server_id);
    const char *key = secret.len ? secret.ptr : "";
    if (HMAC(EVP_sha256(), key, (int)secret.len, (const unsigned char *)said.ptr, said.len, code,
             &len) != NULL)
        base64_write_url(out, slice_from(code, len));
    buf_done(&said);
}

bool hello_is_proof(Slice proof, Slice secret, Slice nonce, Slice server_id) {
    Buf right = {0};
    hello_prove(&right, secret, nonce, server_id);
    bool fits = right.len > 0 && right.len == proof.len &&
                CRYPTO_memcmp(right.ptr, proof.ptr, proof.len) == 0;
    buf_done(&right);
    return fits;
}

static const JsonField member_fields[] = {
    JSON_ROW(GossipMember, id, "id", JSON_STRING),
    JSON_ROW(GossipMember, name, "name", JSON_STRING),
    JSON_ROW(GossipMember, address, "address", JSON_STRING, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(GossipMember, gateway_address, "gateway_address", JSON_STRING,
             .flags = JSON_OMIT_EMPTY),
    JSON_ROW(GossipMember, cluster, "cluster", JSON_STRING, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(GossipMember, jetstream, "jetstream", JSON_BOOL, .flags = JSON_OMIT_EMPTY),
};
static const JsonSchema member_schema = JSON_SCHEMA("Member", member_fields);
static const JsonField gossip_fields[] = {
    JSON_ROW(Gossip, cluster, "cluster", JSON_STRING),
    JSON_ROW(Gossip, dynamic, "dynamic", JSON_BOOL),
    JSON_ROW(Gossip, ldm, "ldm", JSON_BOOL),
    JSON_ROW(Gossip, counts, "counts", JSON_BOOL),
    JSON_ROW(Gossip, jetstream, "jetstream", JSON_INT),
    JSON_ROW(Gossip, jetstream_id, "jetstream_id", JSON_UINT),
    JSON_ROW(Gossip, address, "address", JSON_STRING),
    JSON_ROW(Gossip, gateway_address, "gateway_address", JSON_STRING, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(Gossip, gateway_host, "gateway_host", JSON_STRING, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(Gossip, gateway_port, "gateway_port", JSON_INT, .flags = JSON_OMIT_EMPTY),
    JSON_LIST_ROW(Gossip, client_urls, client_url_count, "client_urls", JSON_STRINGS),
    JSON_LIST_ROW(Gossip, websocket_urls, websocket_url_count, "websocket_urls", JSON_STRINGS),
    JSON_LIST_ROW(Gossip, leafnode_urls, leafnode_url_count, "leafnode_urls", JSON_STRINGS),
    JSON_LIST_ROW(Gossip, redis_urls, redis_url_count, "redis_urls", JSON_STRINGS),
    JSON_STRUCTS_ROW(Gossip, members, member_count, GossipMember, "members", &member_schema,
                     "[]Member"),
    JSON_STRUCTS_ROW(Gossip, gateways, gateway_count, GossipMember, "gateways", &member_schema,
                     "[]Member"),
};
static const JsonSchema gossip_schema = JSON_SCHEMA("News", gossip_fields);

Status gossip_read(Slice json, Arena *arena, Gossip *out) {
    *out = (Gossip){0};
    return json_read(json, &gossip_schema, JSON_LOOSE, arena, out, NULL);
}

void gossip_write(Buf *out, const Gossip *gossip) {
    json_write(out, &gossip_schema, gossip);
}

const GossipMember *gossip_find_member(const Gossip *gossip, Slice id) {
    for (size_t i = 0; i < gossip->member_count; i++)
        if (slice_equal(gossip->members[i].id, id))
            return &gossip->members[i];
    return NULL;
}
