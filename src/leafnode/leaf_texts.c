/* Reads and writes the INFO and CONNECT of leafnode connections. */
#include <string.h>

#include "leafnode/leaf_private.h"
#include "proto/base64.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/nkey.h"

#define FLAG(field)              JSON_ROW(LeafHello, field, #field, JSON_BOOL)
#define TEXT(field)              JSON_ROW(LeafHello, field, #field, JSON_STRING)
#define LIST(field, count, name) JSON_LIST_ROW(LeafHello, field, count, name, JSON_STRINGS)

static const JsonField import_fields[] = {
    LIST(import_allow, import_allow_count, "allow"),
    LIST(import_deny, import_deny_count, "deny"),
};
static const JsonSchema import_schema = JSON_SCHEMA("SubjectPermission", import_fields);
static const JsonField export_fields[] = {
    LIST(export_allow, export_allow_count, "allow"),
    LIST(export_deny, export_deny_count, "deny"),
};
static const JsonSchema export_schema = JSON_SCHEMA("SubjectPermission", export_fields);

static const JsonField hello_fields[] = {
    FLAG(headers),
    FLAG(jetstream),
    FLAG(is_hub),
    FLAG(isolate),
    FLAG(connect_info),
    FLAG(info_on_connect),
    FLAG(tls_required),
    FLAG(hw_checks_extensions),
    JSON_ROW(LeafHello, proto, "proto", JSON_INT),
    JSON_ROW(LeafHello, protocol, "protocol", JSON_INT),
    JSON_ROW(LeafHello, client_id, "client_id", JSON_UINT),
    TEXT(server_id),
    TEXT(server_name),
    TEXT(name),
    TEXT(version),
    TEXT(cluster),
    TEXT(domain),
    TEXT(remote_account),
    TEXT(compression),
    TEXT(compress_mode),
    TEXT(user),
    TEXT(pass),
    TEXT(auth_token),
    TEXT(nkey),
    TEXT(sig),
    TEXT(nonce),
    TEXT(jwt),
    TEXT(lang),
    TEXT(gateway),
    TEXT(proxy_sig),
    LIST(ws_connect_urls, ws_connect_url_count, "ws_connect_urls"),
    LIST(leafnode_urls, leafnode_url_count, "leafnode_urls"),
    LIST(deny_pub, deny_pub_count, "deny_pub"),
    JSON_OBJECT_ROW("import", &import_schema, offsetof(LeafHello, has_import)),
    JSON_OBJECT_ROW("export", &export_schema, offsetof(LeafHello, has_export)),
};
static const JsonSchema hello_schema = JSON_SCHEMA("Info", hello_fields);

Status leaf_read_hello(Slice json, Arena *arena, LeafHello *out) {
    *out = (LeafHello){0};
    return json_read(json, &hello_schema, JSON_LOOSE, arena, out, NULL);
}

static void add_rules(Buf *out, const char *name, const SubjectRules *rules) {
    if (!rules->has_allow && rules->allow_count == 0 && rules->deny_count == 0)
        return;
    json_add_name(out, name);
    buf_append_char(out, '{');
    if (rules->allow_count || rules->has_allow)
        json_add_list(out, "allow", rules->allow, rules->allow_count);
    if (rules->deny_count)
        json_add_list(out, "deny", rules->deny, rules->deny_count);
    buf_append_char(out, '}');
}

void leaf_write_info(Buf *out, const LeafFacts *facts, const LeafInfoParts *parts) {
    buf_append_lit(out, "INFO {");
    json_add_text_unless_empty(out, "server_id", facts->server_id);
    json_add_text_unless_empty(out, "server_name", facts->server_name);
    json_add_text_unless_empty(out, "version", facts->version);
    json_add_u64(out, "proto", LEAF_PROTO_TRACES);
    json_add_text_unless_empty(out, "git_commit", facts->git_commit);
    json_add_text_unless_empty(out, "go", facts->go);
    json_add_text_unless_empty(out, "host", facts->host);
    json_add_u64(out, "port", facts->port);
    json_add_bool(out, "headers", !facts->no_header_support);
    json_add_bool(out, "auth_required", true);
    json_add_true_if(out, "tls_required", parts->needs_tls);
    json_add_true_if(out, "tls_verify", parts->needs_tls && parts->verifies_tls);
    json_add_u64(out, "max_payload", facts->max_payload);
    json_add_true_if(out, "jetstream", facts->has_jetstream);
    json_add_text_unless_empty(out, "ip", parts->ip);
    json_add_u64(out, "client_id", parts->id);
    json_add_text_unless_empty(out, "nonce", parts->nonce);
    json_add_text_unless_empty(out, "cluster", facts->cluster);
    json_add_text_unless_empty(out, "domain", facts->domain);
    if (!parts->is_connected && parts->compression != COMPRESSION_UNSUPPORTED)
        json_add_text(out, "compression", compression_name(parts->compression));
    json_add_true_if(out, "connect_info", parts->is_connected);
    if (parts->is_connected) {
        json_add_text_unless_empty(out, "remote_account", parts->account);
        json_add_true_if(out, "acc_is_sys", parts->is_system);
    }
    json_add_u64(out, "api_lvl", facts->api_level);
    if (parts->permissions) {
        add_rules(out, "import", &parts->permissions->subscribe);
        SubjectRules export = parts->permissions->publish;
        export.has_allow &= !parts->permissions->has_responses; /* an empty list would stop them */
        add_rules(out, "export", &export);
    }
    json_add_bool(out, "hw_checks_extensions", true);
    json_add_bool(out, "info_on_connect", true);
    /* Also when it is empty: by this list nats-server knows a port for leafnodes. */
    json_add_list(out, "leafnode_urls", parts->urls.tcp, parts->urls.tcp_count);
    if (parts->urls.websocket_count)
        json_add_list(out, "ws_connect_urls", parts->urls.websocket, parts->urls.websocket_count);
    buf_append_lit(out, "} \r\n");
}

static void add_credentials(Buf *out, const LeafUrl *url) {
    if (url->user.len == 0)
        return;
    json_add_text_unless_empty(out, "user", url->user);
    json_add_text_unless_empty(out, "pass", url->password);
    if (!url->has_password) /* a user alone may be meant as a token */
        json_add_text_unless_empty(out, "auth_token", url->user);
}

/* The token or the public key, and the nonce signed by its owner. */
static Status add_signature(Buf *out, Slice token, Slice seed_text, Slice nonce) {
    uint8_t seed[NKEY_BYTES], signature[NKEY_SIGNATURE_BYTES];
    char key[NKEY_TEXT_LEN + 1];
    Buf text = {0};
    Status status = nkey_parse_seed(seed_text, NKEY_USER, seed);
    if (status == OK)
        status = nkey_public_of_seed(NKEY_USER, seed, key);
    if (status == OK)
        status = nkey_sign(seed, nonce, signature);
    explicit_bzero(seed, sizeof seed);
    if (status != OK)
        return status;
    base64_write_url(&text, slice_from(signature, sizeof signature));
    while (text.len && text.ptr[text.len - 1] == '=')
        text.len--;
    if (token.len)
        json_add_text(out, "jwt", token);
    else
        json_add_text(out, "nkey", slice_of_text(key));
    json_add_text(out, "sig", buf_slice(&text));
    buf_done(&text);
    return OK;
}

Status leaf_write_connect(Buf *out, const LeafFacts *facts, const LeafTarget *target, Slice account,
                          Slice nonce, CompressionMode compression) {
    const LeafRemoteOptions *options = &target->options;
    buf_append_lit(out, "CONNECT {");
    json_add_text_unless_empty(out, "version", facts->version);
    if (options->seed.len && add_signature(out, target->token, options->seed, nonce) != OK)
        return ERR_UNSUPPORTED;
    add_credentials(out, &options->urls[0]);
    json_add_text_unless_empty(out, "server_id", facts->server_id);
    json_add_text_unless_empty(out, "domain", facts->domain);
    json_add_text_unless_empty(out, "name", facts->server_name);
    json_add_true_if(out, "is_hub", options->is_hub);
    json_add_text_unless_empty(out, "cluster",
                               options->cluster_name.len ? options->cluster_name : facts->cluster);
    json_add_true_if(out, "headers", !facts->no_header_support);
    json_add_true_if(out, "jetstream",
                     facts->account_has_jetstream &&
                         facts->account_has_jetstream[options->account]);
    if (options->deny_import_count)
        json_add_list(out, "deny_pub", options->deny_imports, options->deny_import_count);
    json_add_true_if(out, "isolate", options->asks_isolation);
    json_add_text(out, "compress_mode", compression_name(compression));
    json_add_text_unless_empty(out, "remote_account", account);
    json_add_bool(out, "hw_checks_extensions", true);
    json_add_u64(out, "protocol", LEAF_PROTO_TRACES);
    buf_append_lit(out, "}\r\n");
    return OK;
}
