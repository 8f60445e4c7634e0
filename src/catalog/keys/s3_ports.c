#include "catalog/keys/s3_ports.h"

#include "base/bytes.h"
#include "base/log.h"
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/keys/key_cache.h"

enum { MESSAGE_BYTES = sizeof(uint64_t) + 1 };
enum {
    FLAG_OPEN = 1,
    FLAG_NO_PORT = 2,
    FLAG_ENCRYPTED = 4,
    FLAG_KEYS_WITHOUT_QUORUM = 8,
    FLAG_REDIS_OPEN = 16
};
/* Servers are reloaded one after the other, so a short difference is not logged. */
enum { DIFFERENT_MESSAGES_MIN = 5 };

#define KEYS_DIFFER                                                                                \
    "Servers %.*s and %.*s have different keys in their s3 blocks, so one may accept a key that "  \
    "was removed from the other. Give them the same keys and reload them."

typedef struct HeardPort {
    uint8_t flags;
    uint64_t heard_ns;
    uint64_t different_messages; /* in a row */
} HeardPort;

static bool is_store_encrypted(const JetStream *js) {
    return journal_cipher(js->journal) != NULL;
}

Encryption s3_ports_cluster_encryption(const JetStream *js, Slice *out_server) {
    Encryption all = is_store_encrypted(js) ? ENCRYPTION_ON : ENCRYPTION_OFF;
    uint64_t number;
    void *value;

    *out_server = js->options->server_name;
    if (all == ENCRYPTION_ON && jetstream_is_yet_to_join(js)) {
        *out_server = LIT("another server");
        return ENCRYPTION_UNKNOWN;
    }
    for (size_t at = 0; all != ENCRYPTION_OFF && map64_next(&js->servers, &at, &number, &value);) {
        const RemoteServer *server = value;
        const Encryption encryption = (Encryption)atomic_count_get(&server->encryption);
        if (encryption != ENCRYPTION_ON && !atomic_count_get(&server->has_left)) {
            all = encryption;
            *out_server = remote_server_name(server);
        }
    }
    return all;
}

/* So that a server that restarts while a third one is down still knows about it. */
static void write_encrypted_members(const Catalog *catalog, Buf *out) {
    const Member *member;
    char number[sizeof(uint32_t)];

    for (size_t i = 0; (member = members_at(catalog->members, i)); i++) {
        if (member_is_gone(member) ||
            atomic_count_get(&member->server->encryption) != ENCRYPTION_ON)
            continue;
        bytes_put_u32(number, member->server->number);
        buf_append_bytes(out, number, sizeof number);
    }
}

static void note_encrypted_members(const Catalog *catalog, Slice list) {
    for (; list.len >= sizeof(uint32_t); list = slice_from_at(list, sizeof(uint32_t))) {
        const Member *member = members_find(catalog->members, bytes_get_u32(list.ptr));
        if (member && atomic_count_get(&member->server->encryption) == ENCRYPTION_UNKNOWN)
            atomic_count_set(&member->server->encryption, ENCRYPTION_ON);
    }
}

void s3_ports_tick(Catalog *catalog) {
    const JetStream *js = catalog->js;
    const S3PortFacts *port = &js->options->s3_port;
    char head[MESSAGE_BYTES];
    Buf body = {0};

    if ((!port->exists && !js->options->is_redis_port_open && catalog->s3_ports.len == 0 &&
         catalog_key_count(catalog) == 0) ||
        !jetstream_has_level(js, RECOVERY_LEVEL))
        return;
    bytes_put_u64(head, port->keys_digest);
    head[sizeof(uint64_t)] =
        (char)((port->is_open ? FLAG_OPEN : 0) | (port->exists ? 0 : FLAG_NO_PORT) |
               (js->options->is_redis_port_open ? FLAG_REDIS_OPEN : 0) |
               (is_store_encrypted(js) ? FLAG_ENCRYPTED : 0) |
               (js->options->keys_without_quorum ? FLAG_KEYS_WITHOUT_QUORUM : 0));
    buf_append_bytes(&body, head, sizeof head);
    write_encrypted_members(catalog, &body);
    js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_S3_PORT, buf_slice(&body));
    buf_done(&body);
}

void s3_ports_on_message(Catalog *catalog, Slice server, Slice body) {
    const JetStream *js = catalog->js;
    const Member *member = catalog->members ? members_find_peer(catalog->members, server) : NULL;

    if (!member || body.len < MESSAGE_BYTES)
        return;
    const uint8_t flags = (uint8_t)body.ptr[sizeof(uint64_t)];
    atomic_count_set(&member->server->encryption,
                     flags & FLAG_ENCRYPTED ? ENCRYPTION_ON : ENCRYPTION_OFF);
    note_encrypted_members(catalog, slice_from_at(body, MESSAGE_BYTES));
    key_cache_note_server(js->keys, member->server->number, flags & FLAG_KEYS_WITHOUT_QUORUM);
    HeardPort *port = map64_get(&catalog->s3_ports, member->server->number);
    if (!port && (flags & FLAG_NO_PORT) && !(flags & FLAG_REDIS_OPEN))
        return;
    if (!port) {
        port = mem_zalloc(sizeof *port);
        map64_put(&catalog->s3_ports, member->server->number, port);
    }
    port->heard_ns = js->home->now_ns;
    port->flags = flags;
    /* Each region may have keys of its own. */
    if (!js->options->s3_port.exists || (flags & FLAG_NO_PORT) ||
        jetstream_is_far(js, member->server->number) ||
        bytes_get_u64(body.ptr) == js->options->s3_port.keys_digest)
        port->different_messages = 0;
    else if (++port->different_messages == DIFFERENT_MESSAGES_MIN)
        LOG_WARNING("Configured S3 keys differ:", KEYS_DIFFER, SLICE_ARG(js->options->server_name),
                    SLICE_ARG(server));
}

/* It is NULL if the member has not told of its ports of late. */
static const HeardPort *find_port(const Catalog *catalog, const Member *member) {
    const HeardPort *port = map64_get(&catalog->s3_ports, member->server->number);
    return port && catalog->js->home->now_ns < port->heard_ns + SERVER_SILENCE_NS ? port : NULL;
}

static void write_open(const Catalog *catalog, const char *protocol, bool is_own_open, uint8_t flag,
                       Buf *out) {
    const Member *member;
    Buf open = {0};

    if (is_own_open)
        buf_append(&open,
                   catalog->members ? catalog->js->options->server_name : LIT("this server"));
    for (size_t i = 0; catalog->members && (member = members_at(catalog->members, i)); i++) {
        const HeardPort *port = find_port(catalog, member);
        if (port && (port->flags & flag))
            buf_printf(&open, "%s%.*s", open.len ? ", " : "", SLICE_ARG(member_name(member)));
    }
    if (open.len)
        buf_printf(out,
                   "The %s port is open on %s: anybody who reaches it can read and write without a "
                   "key. To close it, give clients a login, and remove a top-level no_auth_user.\n",
                   protocol, buf_text(&open));
    buf_done(&open);
}

void s3_ports_write_warnings(const Catalog *catalog, Buf *out) {
    const JetStreamOptions *options = catalog->js->options;
    const Member *member;

    for (size_t i = 0; catalog->members && (member = members_at(catalog->members, i)); i++) {
        const HeardPort *port = find_port(catalog, member);
        if (port && port->different_messages)
            buf_printf(out, KEYS_DIFFER "\n", SLICE_ARG(options->server_name),
                       SLICE_ARG(member_name(member)));
    }
    write_open(catalog, "S3", options->s3_port.is_open, FLAG_OPEN, out);
    write_open(catalog, "Redis", options->is_redis_port_open, FLAG_REDIS_OPEN, out);
}
