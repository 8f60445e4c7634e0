#include "command/init/settings.h"

#include <arpa/inet.h>
#include <ctype.h>

#include "io/path_check.h"
#include "proto/conf_clean.h"
#include "proto/json.h"
#include "tls/tls_codec.h"

enum {
    HOSTS_MAX = 15,
    HOST_BYTES_MAX = 253,
    LABEL_BYTES_MAX = 63,
    DAYS_MAX = 3650,
    REGION_HOSTS_MIN = 3,
    LISTENERS_MIN = 4,
    LISTENERS_MAX = 6,
};

#define ROW(member, kind) JSON_ROW(InitSettings, member, #member, JSON_##kind, )
#define OPTIONAL_ROW(member, kind)                                                                 \
    JSON_ROW(InitSettings, member, #member, JSON_##kind, .flags = JSON_OMIT_EMPTY)
static const JsonField rows[] = {
    JSON_LIST_ROW(InitSettings, hosts, host_count, "hosts", JSON_STRINGS, ),
    ROW(name, STRING),
    JSON_LIST_ROW(InitSettings, host_regions, host_region_count, "host_regions", JSON_STRINGS,
                  .flags = JSON_OMIT_EMPTY),
    OPTIONAL_ROW(server_names, STRING),
    OPTIONAL_ROW(other_names, STRING),
    ROW(operator_dir, STRING),
    ROW(store_dir, STRING),
    ROW(binds_host, BOOL),
    ROW(began_alone, BOOL),
    ROW(client_port, INT),
    ROW(cluster_port, INT),
    ROW(monitor_port, INT),
    ROW(s3_port, INT),
    OPTIONAL_ROW(redis_port, INT),
    OPTIONAL_ROW(gateway_port, INT),
    ROW(backup_to, STRING),
    ROW(backup_endpoint, STRING),
    ROW(backup_region, STRING),
    ROW(backup_every, STRING),
    ROW(backup_keep, STRING),
    ROW(backup_access_key, STRING),
    ROW(backup_secret_key, STRING),
    ROW(backup_ca, STRING),
    ROW(app_password, STRING),
    ROW(app_hash, STRING),
    ROW(system_password, STRING),
    ROW(system_hash, STRING),
    ROW(route_password, STRING),
    ROW(monitor_token, STRING),
    ROW(s3_secret, STRING),
    OPTIONAL_ROW(store_key, STRING),
    OPTIONAL_ROW(has_keys_without_quorum, BOOL),
    OPTIONAL_ROW(has_rclone, BOOL),
    OPTIONAL_ROW(texts_version, INT),
    OPTIONAL_ROW(common_digest, STRING),
    OPTIONAL_ROW(common_backup_to, STRING),
    OPTIONAL_ROW(common_block_digests, STRING),
};
static const JsonSchema schema = JSON_SCHEMA("settings", rows);

Status init_fail(Buf *error, const char *format, ...) {
    va_list args;
    va_start(args, format);
    buf_vprintf(error, format, args);
    va_end(args);
    return ERR_SYNTAX;
}

Slice init_text(Arena *arena, const char *format, ...) {
    Buf text = {0};
    va_list args;
    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    Slice kept = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return kept;
}

Status init_settings_parse(Slice json, Arena *arena, Buf *error, InitSettings *out) {
    InitSettings read = {0};
    if (conf_clean(arena, json, &json, error) != OK ||
        json_read(json, &schema, JSON_STRICT, arena, &read, error) != OK)
        return ERR_SYNTAX;
    if (!read.host_count || !read.app_password.len || !read.app_hash.len ||
        !read.system_password.len || !read.system_hash.len || !read.route_password.len ||
        !read.monitor_token.len || !read.s3_secret.len)
        return init_fail(error, "hosts or secrets are missing");
    if (read.host_region_count && read.host_region_count != read.host_count)
        return init_fail(error, "each host needs a region");
    *out = read;
    return OK;
}

void init_settings_write(Buf *out, const InitSettings *settings) {
    json_write(out, &schema, settings);
}

void init_settings_add_hosts(InitSettings *settings, Slice list, Slice region, Arena *arena) {
    const size_t bytes = (settings->host_count + list.len + 1) * sizeof(Slice);
    Slice *hosts = arena_alloc(arena, bytes), *regions = arena_alloc(arena, bytes);
    for (size_t i = 0; i < settings->host_count; i++) {
        hosts[i] = settings->hosts[i];
        regions[i] = init_region_of(settings, i);
    }
    for (Slice host; slice_cut(&list, ',', &host); settings->host_count++) {
        hosts[settings->host_count] = arena_copy(arena, host);
        regions[settings->host_count] = region;
    }
    settings->hosts = hosts;
    settings->host_regions = regions;
    if (settings->host_region_count || !slice_equal(region, settings->name))
        settings->host_region_count = settings->host_count;
}

static void remove_host(InitSettings *settings, size_t at, Arena *arena) {
    const InitSettings old = *settings;
    Slice names = LIT("");

    settings->hosts = arena_alloc(arena, old.host_count * sizeof(Slice));
    settings->host_regions = arena_alloc(arena, old.host_count * sizeof(Slice));
    settings->host_count = 0;
    for (size_t i = 0; i < old.host_count; i++) {
        if (i == at)
            continue;
        settings->hosts[settings->host_count] = old.hosts[i];
        settings->host_regions[settings->host_count++] = init_region_of(&old, i);
        names = init_text(arena, "%s,%.*s", names.ptr, SLICE_ARG(init_server_name(&old, i)));
    }
    settings->host_region_count -= old.host_region_count > 0;
    if (old.server_names.len)
        settings->server_names = slice_from_at(names, 1);
    settings->began_alone &= at > 0; /* else the next host would get the first one's store */
}

Status init_settings_remove_hosts(InitSettings *settings, Slice list, Arena *arena, Buf *error) {
    for (Slice host; slice_cut(&list, ',', &host);) {
        const size_t at = init_find_host(settings, host);
        if (at == settings->host_count) {
            json_go_quote(error, host);
            return init_fail(error, " is not among the hosts in operator/init.json");
        }
        remove_host(settings, at, arena);
    }
    if (settings->host_count < REGION_HOSTS_MIN)
        return init_fail(error, "at least three hosts must remain: first add one with --add-host");
    return OK;
}

size_t init_find_host(const InitSettings *settings, Slice host) {
    size_t at = 0;
    while (at < settings->host_count && !slice_equal(settings->hosts[at], host))
        at++;
    return at;
}

Slice init_region_of(const InitSettings *settings, size_t host_at) {
    return settings->host_region_count ? settings->host_regions[host_at] : settings->name;
}

static size_t count_in_region(const InitSettings *settings, Slice region, size_t end) {
    size_t count = 0;
    for (size_t i = 0; i < end; i++)
        count += slice_equal(init_region_of(settings, i), region);
    return count;
}

size_t init_region_size(const InitSettings *settings, Slice region) {
    return count_in_region(settings, region, settings->host_count);
}

bool init_next_region(const InitSettings *settings, size_t *at, Slice *out_region) {
    while (*at < settings->host_count) {
        *out_region = init_region_of(settings, *at);
        if (count_in_region(settings, *out_region, (*at)++) == 0)
            return true;
    }
    return false;
}

bool init_has_several_regions(const InitSettings *settings) {
    return init_region_size(settings, init_region_of(settings, 0)) < settings->host_count;
}

static bool is_loopback(Slice host) {
    return slice_equal(host, LIT("localhost")) || slice_equal(host, LIT("::1")) ||
           (tls_host_is_address(host) && slice_starts_with(host, LIT("127.")));
}

Slice init_server_name(const InitSettings *settings, size_t host_at) {
    Slice rest = settings->server_names, name;
    for (size_t i = 0; settings->server_names.len && slice_cut(&rest, ',', &name); i++)
        if (i == host_at)
            return name;
    return settings->hosts[host_at];
}

bool init_is_local(const InitSettings *settings) {
    return is_loopback(settings->hosts[0]);
}

Slice init_backup_target(const InitSettings *settings) {
    return settings->common_backup_to.len ? settings->common_backup_to : settings->backup_to;
}

bool init_backs_up_to_s3(const InitSettings *settings) {
    return slice_starts_with(init_backup_target(settings), LIT("s3://"));
}

static bool is_label(Slice label) {
    for (size_t i = 0; i < label.len; i++)
        if (!isalnum((unsigned char)label.ptr[i]) &&
            (label.ptr[i] != '-' || i == 0 || i == label.len - 1))
            return false;
    return label.len > 0 && label.len <= LABEL_BYTES_MAX;
}

/* A name that ends in a number is a mistyped address. */
static bool is_host_name(Slice host) {
    Slice label = {0};
    uint64_t number;
    for (Slice rest = host; slice_cut(&rest, '.', &label);)
        if (!is_label(label))
            return false;
    return host.len > 0 && host.len <= HOST_BYTES_MAX && slice_parse_u64(label, &number) != OK;
}

/* Each host has one spelling, so that equal hosts have equal names. NULL: it is no host. */
static const char *spelling_of(Slice host, Arena *arena) {
    char *text = arena_zalloc(arena, host.len + INET6_ADDRSTRLEN);
    const int family = slice_find(host, ':') < host.len ? AF_INET6 : AF_INET;
    struct in6_addr address;
    for (size_t i = 0; i < host.len; i++)
        text[i] = (char)tolower((unsigned char)host.ptr[i]);
    if (inet_pton(family, text, &address) == 1)
        return inet_ntop(family, &address, text, INET6_ADDRSTRLEN);
    return is_host_name(host) ? text : NULL;
}

static Slice address_of(Slice host) {
    return slice_equal(host, LIT("localhost")) ? LIT("127.0.0.1") : host;
}

static Status check_host(const InitSettings *settings, size_t at, Arena *arena, Buf *error) {
    const Slice host = settings->hosts[at];
    const char *name = spelling_of(host, arena);
    if (name == NULL) {
        json_go_quote(error, host);
        return init_fail(error, " is not a host name or an IP address. Separate hosts with commas, "
                                "without spaces, brackets or ports");
    }
    if (!slice_equal(host, slice_of_text(name)))
        return init_fail(error, "write the host %.*s as %s", SLICE_ARG(host), name);
    if (slice_equal(host, LIT("0.0.0.0")) || slice_equal(host, LIT("::")))
        return init_fail(error, "clients cannot connect to %s: give the host's own address", name);
    if (slice_equal(host, LIT("operator")))
        return init_fail(error, "\"operator\" is the name of your own folder: give that host's "
                                "full name or its address");
    for (size_t i = 0; i < at; i++)
        if (slice_equal(address_of(host), address_of(settings->hosts[i])))
            return init_fail(error, "the host %s would be in the cluster twice", name);
    if (is_loopback(host) != init_is_local(settings))
        return init_fail(error,
                         "%.*s and %s cannot reach each other: only one is a loopback address",
                         SLICE_ARG(settings->hosts[0]), name);
    return OK;
}

static Status check_server_name(const InitSettings *settings, size_t at, Buf *error) {
    const Slice name = init_server_name(settings, at);
    if (name.len == 0 || slice_find(name, ' ') < name.len)
        return init_fail(error, "separate --server-names with commas, without spaces");
    for (size_t i = 0; i < at; i++)
        if (slice_equal(name, init_server_name(settings, i)))
            return init_fail(error, "the server name %.*s would be in the cluster twice",
                             SLICE_ARG(name));
    return OK;
}

static Status check_regions(const InitSettings *settings, Buf *error) {
    Slice region;

    for (size_t at = 0; settings->host_region_count && init_next_region(settings, &at, &region);) {
        if (!is_label(region) || slice_equal(region, LIT("none")))
            return init_fail(error,
                             "a region's name has up to %d letters, digits and inner hyphens, and "
                             "is not \"none\"",
                             LABEL_BYTES_MAX);
        if (init_region_size(settings, region) < REGION_HOSTS_MIN)
            return init_fail(error,
                             "the region %.*s needs at least three hosts, for three replicas",
                             SLICE_ARG(region));
    }
    return OK;
}

static Status check_other_names(Slice list, Arena *arena, Buf *error) {
    for (Slice rest = list, name; list.len && slice_cut(&rest, ',', &name);) {
        if (slice_starts_with(name, LIT("*.")) ? is_host_name(slice_from_at(name, 2))
                                               : spelling_of(name, arena) != NULL)
            continue;
        json_go_quote(error, name);
        return init_fail(error, " in --other-names is not a host name or an IP address");
    }
    return OK;
}

static Status check_ports(const InitSettings *settings, Buf *error) {
    int64_t ports[LISTENERS_MAX] = {settings->client_port, settings->cluster_port,
                                    settings->monitor_port, settings->s3_port};
    size_t count = LISTENERS_MIN;

    if (settings->redis_port)
        ports[count++] = settings->redis_port;
    if (settings->host_region_count)
        ports[count++] = settings->gateway_port;
    for (size_t i = 0; i < count; i++) {
        if (ports[i] < IPPORT_RESERVED || ports[i] > UINT16_MAX)
            return init_fail(error, "the service can listen on ports 1024 to 65535, not on %lld",
                             (long long)ports[i]);
        for (size_t k = 0; k < i; k++)
            if (ports[k] == ports[i])
                return init_fail(error, "two listeners would have port %lld", (long long)ports[i]);
    }
    return OK;
}

/* The path also goes into a systemd unit and into commands for ssh. */
static Status check_folder(const char *flag, Slice path, Buf *error) {
    if (path_check_local(path, error) != OK)
        return init_fail(error, " (%s)", flag);
    bool is_plain =
        path.len > 1 && path.ptr[0] == '/' && slice_find_slice(path, LIT("/..")) == path.len;
    for (size_t i = 0; i < path.len; i++)
        is_plain =
            is_plain && (isalnum((unsigned char)path.ptr[i]) || strchr("/._-+@", path.ptr[i]));
    if (is_plain)
        return OK;
    return init_fail(error,
                     "%s needs a folder's absolute path, made of letters, digits and "
                     "/._-+@, without \"..\"",
                     flag);
}

static Status check_backup_folder(const InitSettings *settings, const char *source, Arena *arena,
                                  Buf *error) {
    const Slice folder = init_backup_target(settings);
    if (check_folder(source, folder, error) != OK)
        return ERR_SYNTAX;
    if (slice_starts_with(init_text(arena, "%.*s/", SLICE_ARG(folder)),
                          init_text(arena, "%.*s/", SLICE_ARG(settings->store_dir))))
        return init_fail(error, "%s must be outside the store's folder", source);
    return OK;
}

static Status check_backup(const InitSettings *settings, Arena *arena, Buf *error) {
    if (settings->common_backup_to.len)
        return init_backs_up_to_s3(settings)
                   ? OK
                   : check_backup_folder(settings, "\"to\" in operator/" INIT_COMMON, arena, error);
    if (init_backs_up_to_s3(settings))
        return settings->backup_access_key.len && settings->backup_secret_key.len
                   ? OK
                   : init_fail(error, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a key "
                                      "that may write to the backup bucket");
    if (check_backup_folder(settings, "--backup-to", arena, error) != OK)
        return ERR_SYNTAX;
    if (settings->backup_endpoint.len || settings->backup_region.len || settings->backup_ca.len)
        return init_fail(error, "an endpoint, region or CA needs --backup-to s3://BUCKET/PREFIX");
    return OK;
}

Status init_settings_check(const InitSettings *settings, Arena *arena, Buf *error) {
    const size_t count = settings->host_count;
    if (count > HOSTS_MAX)
        return init_fail(error, "init can set up %d hosts at most", HOSTS_MAX);
    for (size_t i = 0; i < count; i++)
        if (check_host(settings, i, arena, error) != OK ||
            check_server_name(settings, i, error) != OK)
            return ERR_SYNTAX;
    if (count == 2)
        return init_fail(error,
                         "a cluster of two hosts stops when either fails: use one, three or five");
    if (!is_label(settings->name))
        return init_fail(error, "--name takes up to %d letters, digits and inner hyphens",
                         LABEL_BYTES_MAX);
    if (settings->days < 1 || settings->days > DAYS_MAX)
        return init_fail(error, "--days must be 1 to %d", DAYS_MAX);
    if (check_regions(settings, error) != OK ||
        check_other_names(settings->other_names, arena, error) != OK ||
        check_ports(settings, error) != OK ||
        check_folder("--store-dir", settings->store_dir, error) != OK)
        return ERR_SYNTAX;
    return check_backup(settings, arena, error);
}
