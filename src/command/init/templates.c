#include "command/init/templates.h"

#include <ctype.h>

#include "monitor/page.h"
#include "proto/json_members.h"
#include "proto/url.h"

#define ALL_REGIONS ((Slice){0})

void template_write_word(Buf *out, Slice text) {
    bool is_plain = text.len > 0;
    for (size_t i = 0; i < text.len; i++)
        is_plain = is_plain && (isalnum((unsigned char)text.ptr[i]) || strchr("/._-", text.ptr[i]));
    if (is_plain)
        return buf_append(out, text);
    buf_append_char(out, '\'');
    for (size_t i = 0; i < text.len; i++)
        buf_append(out, text.ptr[i] == '\'' ? LIT("'\\''") : slice_from(text.ptr + i, 1));
    buf_append_char(out, '\'');
}

/* The addresses of a region's hosts, with quotes around the whole. */
static void write_urls(Buf *out, const InitSettings *settings, Slice region, const char *scheme,
                       int64_t port, const char *separator) {
    for (size_t i = 0, count = 0; i < settings->host_count; i++) {
        if (region.len && !slice_equal(region, init_region_of(settings, i)))
            continue;
        buf_printf(out, "%s%s", count++ ? separator : "\"", scheme);
        url_write_address(out, settings->hosts[i], (unsigned)port);
    }
    buf_append_char(out, '"');
}

void template_write_regions(Buf *out, const InitSettings *settings) {
    Slice region;
    for (size_t at = 0, count = 0; init_next_region(settings, &at, &region); count++)
        buf_printf(out, "%s%.*s", count ? "," : "", SLICE_ARG(region));
}

/* ---- holdwater.conf ---- */

void template_write_quoted(Buf *out, Slice value) {
    buf_append_char(out, '"');
    for (size_t i = 0; i < value.len; i++)
        buf_printf(out, "%s%c", strchr("\"\\", value.ptr[i]) ? "\\" : "", value.ptr[i]);
    buf_append_char(out, '"');
}

static void write_option(Buf *out, const char *name, Slice value) {
    if (value.len == 0)
        return;
    buf_printf(out, "%s: ", name);
    template_write_quoted(out, value);
    buf_append_char(out, '\n');
}

static void write_block_include(Buf *out, const InitSettings *settings, const char *file) {
    if (settings->common_block_digests.len)
        buf_printf(out, "  include \"%s\"\n", file);
}

static void write_address(Buf *out, const char *name, Slice host, int64_t port) {
    buf_printf(out, "%s: \"", name);
    url_write_address(out, host, (unsigned)port);
    buf_append_lit(out, "\"\n");
}

/* A host's own name often resolves to loopback there, and a public address may be on no interface.
 */
static Slice listen_host(const InitSettings *settings, Slice host) {
    if (settings->binds_host || init_is_local(settings))
        return host;
    return slice_find(host, ':') < host.len ? LIT("::") : LIT("0.0.0.0");
}

/* The clients of Sentinel are told the host of client_advertise, which the certificate has. */
static void write_redis(Buf *out, const InitSettings *settings, Slice host) {
    buf_append_lit(out, "\nredis {\n");
    write_address(out, "  listen", listen_host(settings, host), settings->redis_port);
    buf_append_lit(out, "  tls: $CERTIFICATES\n}\n");
}

static void write_jetstream(Buf *out, const InitSettings *settings, size_t host_at) {
    buf_printf(out, "\njetstream {\n  store_dir: \"%.*s", SLICE_ARG(settings->store_dir));
    if (init_is_local(settings) && (host_at > 0 || !settings->began_alone))
        buf_printf(out, "/%.*s", SLICE_ARG(settings->hosts[host_at]));
    buf_append_lit(out, "\"\n");
    if (settings->store_key.len)
        buf_append_lit(
            out, "  # Encrypts the store and its backups. No restore works without this key.\n"
                 "  cipher: aes\n");
    write_option(out, "  key", settings->store_key);
    if (init_has_several_regions(settings)) {
        buf_append_lit(out, "  read_replicas: \"");
        template_write_regions(out, settings);
        buf_append_lit(out, "\"\n");
    }
    if (settings->has_keys_without_quorum)
        buf_append_lit(out, "  # Applications can log in while the cluster has no meta leader.\n"
                            "  keys_without_quorum: true\n");
    if (settings->host_count > 1)
        buf_append_lit(out, "  min_replicas: 3\n");
    write_block_include(out, settings, INIT_COMMON_JETSTREAM);
    buf_append_lit(out, "}\n");
}

void template_write_backup(Buf *out, const InitSettings *settings) {
    buf_append_lit(out, "\nbackup {\n");
    write_option(out, "  to", settings->backup_to);
    write_option(out, "  endpoint", settings->backup_endpoint);
    write_option(out, "  region", settings->backup_region);
    if (settings->backup_ca.len)
        write_option(out, "  ca_file", LIT("{config_dir}/backup-ca.pem"));
    write_option(out, "  access_key", settings->backup_access_key);
    write_option(out, "  secret_key", settings->backup_secret_key);
    write_option(out, "  every", settings->backup_every);
    write_option(out, "  keep", settings->backup_keep);
    buf_append_lit(out, "}\n");
}

/* What the cluster and gateway blocks have in common. */
static void begin_link(Buf *out, const char *block, const InitSettings *settings, size_t host_at,
                       int64_t port) {
    const Slice host = settings->hosts[host_at];
    buf_printf(out, "\n%s {\n", block);
    write_option(out, "  name", init_region_of(settings, host_at));
    write_address(out, "  listen", listen_host(settings, host), port);
    write_address(out, "  advertise", host, port);
    buf_printf(out,
               "  tls: $CERTIFICATES\n"
               "  authorization { user: route, password: \"%.*s\" }\n",
               SLICE_ARG(settings->route_password));
}

static void write_cluster(Buf *out, const InitSettings *settings, size_t host_at) {
    begin_link(out, "cluster", settings, host_at, settings->cluster_port);
    buf_append_lit(out, "  routes: [");
    write_urls(out, settings, init_region_of(settings, host_at), "nats://", settings->cluster_port,
               "\", \"");
    buf_append_lit(out, "]\n}\n");
}

static void write_gateway(Buf *out, const InitSettings *settings, size_t host_at) {
    Slice region;

    begin_link(out, "gateway", settings, host_at, settings->gateway_port);
    buf_append_lit(out, "  reject_unknown_cluster: true\n  gateways: [\n");
    for (size_t at = 0; init_next_region(settings, &at, &region);) {
        buf_printf(out, "    { name: \"%.*s\", urls: [", SLICE_ARG(region));
        write_urls(out, settings, region, "nats://", settings->gateway_port, "\", \"");
        buf_append_lit(out, "] }\n");
    }
    buf_append_lit(out, "  ]\n}\n");
}

const char TEMPLATE_COMMON[] =
    "# Settings for all hosts. Edit operator/common.conf, and run "
    "`holdwater init --update`, which\n"
    "# copies it to each host's folder. What holdwater.conf sets cannot "
    "be set here, except backup.\n"
    "# The blocks jetstream and accounts add to those of holdwater.conf.\n"
    "\n"
    "# The servers create these buckets if they are missing.\n"
    "# buckets: [\n"
    "#   { name: uploads, kind: objects }\n"
    "#   { name: settings, kind: kv, history: 5 }\n"
    "# ]\n"
    "\n"
    "# With this block, init takes its own out of each holdwater.conf.\n"
    "# backup {\n"
    "#   to: \"s3://backups/holdwater\"\n"
    "#   endpoint: \"https://s3.example\"\n"
    "#   access_key: \"...\"\n"
    "#   secret_key: \"...\"\n"
    "#   every: \"15m\"\n"
    "#   keep: \"14d\"\n"
    "# }\n";

/* A script may copy only the files of an earlier release. Its servers must start, but never without
 * their backup block. */
static void write_include(Buf *out, const InitSettings *settings) {
    if (settings->common_digest.len)
        buf_printf(out,
                   "# Settings for all hosts: a copy of operator/" INIT_COMMON ".\n"
                   "include%s \"" INIT_COMMON "\"\n\n",
                   settings->common_backup_to.len ? "" : "?");
}

void template_write_config(Buf *out, const InitSettings *settings, size_t host_at) {
    const Slice host = settings->hosts[host_at], listen = listen_host(settings, host);
    buf_append_lit(out,
                   "# Written by `holdwater init`. {config_dir} is the folder of this file.\n");
    write_option(out, "server_name", init_server_name(settings, host_at));
    buf_append_lit(out, "CERTIFICATES: {\n"
                        "  cert_file: \"{config_dir}/server.pem\"\n"
                        "  key_file: \"{config_dir}/server.key\"\n"
                        "  ca_file: \"{config_dir}/ca.pem\"\n"
                        "  timeout: 10\n"
                        "}\n\n");
    write_include(out, settings);
    buf_append_lit(out, "# Clients. Their passwords are in operator/cluster.json.\n");
    write_address(out, "listen", listen, settings->client_port);
    write_address(out, "client_advertise", host, settings->client_port);
    buf_printf(out,
               "tls: $CERTIFICATES\n"
               "accounts {\n"
               "  APP { jetstream: enabled, users: [{ user: app, password: \"%.*s\" }] }\n"
               "  $SYS { users: [{ user: sys, password: \"%.*s\" }] }\n",
               SLICE_ARG(settings->app_hash), SLICE_ARG(settings->system_hash));
    write_block_include(out, settings, INIT_COMMON_ACCOUNTS);
    buf_append_lit(out, "}\n\n# Monitoring and the console.\n");
    write_address(out, "https", listen, settings->monitor_port);
    buf_printf(out, "monitor_auth { token: \"%.*s\" }\nconsole: on\n\ns3 {\n",
               SLICE_ARG(settings->monitor_token));
    write_address(out, "  listen", listen, settings->s3_port);
    buf_printf(out,
               "  tls: $CERTIFICATES\n"
               "  keys: [{ id: " INIT_S3_KEY_ID ", secret: \"%.*s\", user: app }]\n}\n",
               SLICE_ARG(settings->s3_secret));
    if (settings->redis_port)
        write_redis(out, settings, host);
    write_jetstream(out, settings, host_at);
    if (settings->common_backup_to.len == 0)
        template_write_backup(out, settings);
    if (settings->host_count > 1)
        write_cluster(out, settings, host_at);
    if (settings->host_region_count)
        write_gateway(out, settings, host_at);
}

/* ---- the operator's folder ---- */

/* Takes json. */
static void write_indented(Buf *out, Buf *json) {
    json_indent_some(&(JsonIndent){0}, out, buf_slice(json), json->len);
    buf_append_char(out, '\n');
    buf_done(json);
}

void template_write_settings(Buf *out, const InitSettings *settings) {
    Buf json = {0};
    init_settings_write(&json, settings);
    write_indented(out, &json);
}

static void add_regions(Buf *json, const InitSettings *settings) {
    Slice region;

    buf_append_lit(json, ",\"regions\":{");
    for (size_t at = 0, count = 0; init_next_region(settings, &at, &region); count++) {
        buf_printf(json, "%s\"%.*s\":[", count ? "," : "", SLICE_ARG(region));
        write_urls(json, settings, region, "tls://", settings->client_port, "\",\"");
        buf_append_char(json, ']');
    }
    buf_append_char(json, '}');
}

static void write_logins(Buf *out, const InitSettings *settings) {
    Buf json = {0};
    buf_append_lit(&json, "{\"servers\":[");
    write_urls(&json, settings, ALL_REGIONS, "tls://", settings->client_port, "\",\"");
    buf_append_lit(&json, "],\"ca\":\"ca.pem\",\"system\":{\"user\":\"sys\"");
    json_add_text(&json, "password", settings->system_password);
    buf_append_lit(&json, "},\"app\":{\"account\":\"APP\",\"user\":\"app\"");
    json_add_text(&json, "password", settings->app_password);
    buf_append_char(&json, '}');
    if (settings->host_region_count)
        add_regions(&json, settings);
    buf_append_char(&json, '}');
    write_indented(out, &json);
}

/* The nats and aws tools know no paths relative to their files. These name the place where the
 * folder was written, and env.sh overrides that. */
static void write_context(Buf *out, const InitSettings *settings, Slice region, Slice user,
                          Slice password) {
    Buf json = {0}, ca = {0};
    buf_printf(&ca, "%.*s/ca.pem", SLICE_ARG(settings->operator_dir));
    buf_append_lit(&json, "{\"url\":");
    write_urls(&json, settings, region, "tls://", settings->client_port, ",");
    json_add_text(&json, "user", user);
    json_add_text(&json, "password", password);
    json_add_text(&json, "ca", buf_slice(&ca));
    buf_append_char(&json, '}');
    write_indented(out, &json);
    buf_done(&ca);
}

void template_write_region_context(Buf *out, const InitSettings *settings, Slice region) {
    write_context(out, settings, region, LIT("app"), settings->app_password);
}

/* A stream is placed in the region of the client that creates it, so the context has only one. */
static void write_app_context(Buf *out, const InitSettings *settings) {
    template_write_region_context(out, settings, init_region_of(settings, 0));
}

static void write_system_context(Buf *out, const InitSettings *settings) {
    write_context(out, settings, ALL_REGIONS, LIT("sys"), settings->system_password);
}

static void write_aws_profile(Buf *out, const InitSettings *settings, Slice name, Slice host) {
    buf_printf(out, "[profile %.*s]\nendpoint_url = https://", SLICE_ARG(name));
    url_write_address(out, host, (unsigned)settings->s3_port);
    buf_printf(out,
               "\nregion = us-east-1\n"
               "aws_access_key_id = " INIT_S3_KEY_ID "\n"
               "aws_secret_access_key = %.*s\n"
               "ca_bundle = %.*s/ca.pem\n"
               "s3 =\n  addressing_style = path\n",
               SLICE_ARG(settings->s3_secret), SLICE_ARG(settings->operator_dir));
}

static void write_aws_profiles(Buf *out, const InitSettings *settings) {
    Slice region;

    if (init_region_size(settings, settings->name) == 0) /* env.sh selects this one */
        write_aws_profile(out, settings, settings->name, settings->hosts[0]);
    for (size_t at = 0; init_next_region(settings, &at, &region);)
        write_aws_profile(out, settings, region, settings->hosts[at - 1]);
}

static void write_prometheus_job(Buf *out, const InitSettings *settings) {
    buf_printf(out,
               "# Prometheus looks for ca.pem and monitor-token beside its configuration.\n"
               "scrape_configs:\n"
               "  - job_name: \"%.*s\"\n"
               "    scheme: https\n"
               "    tls_config: { ca_file: ca.pem }\n"
               "    authorization: { credentials_file: monitor-token }\n"
               "    static_configs:\n"
               "      - targets: [",
               SLICE_ARG(settings->name));
    write_urls(out, settings, ALL_REGIONS, "", settings->monitor_port, "\", \"");
    buf_append_lit(out, "]\n");
    if (settings->texts_version >= INIT_TEXTS_WITH_CLUSTER_LABEL)
        buf_printf(out,
                   "        # The alerts find a server that cannot be scraped by this label.\n"
                   "        labels: { holdwater_cluster: \"%.*s\" }\n",
                   SLICE_ARG(settings->name));
}

static void write_token(Buf *out, const InitSettings *settings) {
    buf_printf(out, "%.*s\n", SLICE_ARG(settings->monitor_token));
}

static void write_environment(Buf *out, const InitSettings *settings) {
    buf_append_lit(out, "# Source this file to point holdwater, nats and aws at the cluster. Bash "
                        "and zsh find the\n"
                        "# folder wherever it is; other shells use this path.\n"
                        "HOLDWATER_OPERATOR_DIR=");
    template_write_word(out, settings->operator_dir);
    buf_printf(
        out,
        "\nif [ -n \"${BASH_VERSION-}${ZSH_VERSION-}\" ]; then\n"
        "  HOLDWATER_OPERATOR_DIR=$(dirname \"$(realpath -- \"${BASH_SOURCE:-$0}\")\")\n"
        "fi\n"
        "export HOLDWATER_OPERATOR_DIR\n"
        "export NATS_CONTEXT=\"$HOLDWATER_OPERATOR_DIR/nats-app.json\"\n"
        "export NATS_CA=\"$HOLDWATER_OPERATOR_DIR/ca.pem\"\n"
        "export AWS_CONFIG_FILE=\"$HOLDWATER_OPERATOR_DIR/aws-config\" AWS_PROFILE=%.*s\n"
        "export AWS_CA_BUNDLE=\"$NATS_CA\"\n"
        "# These would override the context and the profile.\n"
        "unset NATS_URL NATS_USER NATS_PASSWORD NATS_TOKEN NATS_CREDS NATS_NKEY\n"
        "unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN AWS_DEFAULT_PROFILE\n"
        "unset AWS_ENDPOINT_URL AWS_ENDPOINT_URL_S3\n"
        "# So that a key's file, sourced after this one, replaces the profile's key.\n"
        "export AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY\n",
        SLICE_ARG(settings->name));
    if (settings->has_rclone)
        buf_append_lit(
            out,
            "export NATS_USER NATS_PASSWORD\n"
            "# Some releases of rclone fail on AWS_CA_BUNDLE. This keeps the system's CAs too.\n"
            "rclone() { AWS_CA_BUNDLE= SSL_CERT_FILE=\"$NATS_CA\" command rclone \"$@\"; }\n");
}

const OperatorFile OPERATOR_FILES[] = {
    {"cluster.json", write_logins},
    {"nats-app.json", write_app_context},
    {"nats-system.json", write_system_context},
    {"aws-config", write_aws_profiles},
    {"prometheus.yml", write_prometheus_job},
    {"monitor-token", write_token},
    {"env.sh", write_environment},
    {NULL, NULL},
};
