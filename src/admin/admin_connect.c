#include "admin/admin_connect.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "io/disk.h"
#include "proto/conf_clean.h"

enum { CLUSTER_FILE_BYTES_MAX = 1024 * 1024 };

static void default_from(const char **setting, const char *variable) {
    const char *value = getenv(variable);
    if (!*setting && value && value[0])
        *setting = value;
}

static bool has_login(const Side *side) {
    return side->creds || side->nkey || (side->urls && strchr(side->urls, '@'));
}

static void read_environment(Side *side) {
    default_from(&side->urls, "NATS_URL");
    default_from(&side->tls_ca, "NATS_CA");
    if (!side->tls_cert) {
        default_from(&side->tls_cert, "NATS_CERT");
        default_from(&side->tls_key, "NATS_KEY");
    }
    if (has_login(side))
        return;
    default_from(&side->creds, "NATS_CREDS");
    default_from(&side->nkey, "NATS_NKEY");
    default_from(&side->token, "NATS_TOKEN");
    default_from(&side->password, "NATS_PASSWORD");
    /* As for the nats tool, a user without a password is a token. */
    default_from(side->password ? &side->user : &side->token, "NATS_USER");
}

/* NULL for an empty text. */
static const char *keep(Admin *admin, const char *text) {
    return text[0] ? arena_copy(admin->arena, slice_of_text(text)).ptr : NULL;
}

static const char *path_in_folder(Admin *admin, const char *name) {
    Buf path = {0};

    if (!name[0] || name[0] == '/')
        return keep(admin, name);
    buf_printf(&path, "%s/%s", admin->operator_dir, name);
    const char *kept = keep(admin, buf_text(&path));
    buf_done(&path);
    return kept;
}

/* NULL unless servers is a list of texts. */
static const char *join_servers(Admin *admin, const json_t *servers) {
    Buf urls = {0};
    size_t i = 0;

    for (const char *url; (url = json_string_value(json_array_get(servers, i))) != NULL; i++)
        buf_printf(&urls, "%s%s", i ? "," : "", url);
    const char *kept = i == json_array_size(servers) ? keep(admin, buf_text(&urls)) : NULL;
    buf_done(&urls);
    return kept;
}

static bool read_folder(Admin *admin, AdminRole role) {
    const char *path = path_in_folder(admin, "cluster.json");
    const char *member = role == ADMIN_SYSTEM ? "system" : "app";
    Side *side = &admin->side;
    json_error_t problem;
    char *text;
    size_t len;

    const Status status = disk_read_file(path, CLUSTER_FILE_BYTES_MAX, &text, &len);
    if (status != OK)
        return side_fail(side,
                         "cannot read %s: %s. holdwater init writes it to the folder \"operator\"",
                         path, status_text(status));
    Slice json;
    const Status decoded = conf_clean(admin->arena, slice_from(text, len), &json, &admin->error);
    mem_free(text);
    if (decoded != OK) {
        buf_printf(&admin->error, " (%s)", path);
        return false;
    }
    json_auto_t *cluster = json_loadb(json.ptr, json.len, 0, &problem);
    if (!cluster) /* problem.text quotes the file */
        return side_fail(side, "%s is not valid JSON (line %d)", path, problem.line);
    if (!side->urls)
        side->urls = join_servers(admin, json_object_get(cluster, "servers"));
    if (!side->urls)
        return side_fail(side, "%s: \"servers\" must be a list of URLs", path);
    if (!side->tls_ca)
        side->tls_ca = path_in_folder(admin, text_of(cluster, "ca"));
    admin->app_account = keep(admin, text_of(json_object_get(cluster, "app"), "account"));
    if (has_login(side))
        return true;
    side->user = keep(admin, text_of(json_object_get(cluster, member), "user"));
    side->password = keep(admin, text_of(json_object_get(cluster, member), "password"));
    return (side->user && side->password) ||
           side_fail(side, "%s: \"%s\" must have a user and a password", path, member);
}

/* A container may have the system user in its variables, who cannot work on buckets. */
static void take_own_login(Admin *admin, const json_t *own, AdminRole role) {
    const json_t *system = json_object_get(own, "system");
    const json_t *login = role == ADMIN_SYSTEM ? system : json_object_get(own, "app");
    Side *side = &admin->side;

    if (!login || has_login(side) || side->token ||
        (side->user && (role == ADMIN_SYSTEM || strcmp(side->user, text_of(system, "user")) != 0)))
        return;
    side->user = keep(admin, text_of(login, "user"));
    side->password = keep(admin, text_of(login, "password"));
}

/* The logins of a server that was merely found go to no other server. */
static bool read_own_server(Admin *admin, AdminRole role) {
    const char *text = getenv("HOLDWATER_OWN_SERVER");
    json_auto_t *own = text ? json_loads(text, 0, NULL) : NULL;
    const bool is_named = json_is_true(json_object_get(own, "is_named"));
    Side *side = &admin->side;

    if (!own || (side->urls && (!is_named || has_login(side))))
        return true;
    if (json_object_get(own, "error"))
        return !is_named || side_fail(side, "HOLDWATER_CONFIG: %s", text_of(own, "error"));
    if (!side->urls)
        side->urls = keep(admin, text_of(own, "url"));
    if (!side->urls && is_named)
        return side_fail(side,
                         "HOLDWATER_CONFIG names a server without a fixed port: add --server");
    if (!side->urls)
        return true;
    if (!side->tls_ca) {
        side->tls_ca = keep(admin, text_of(own, "ca"));
        side->tls_name = keep(admin, text_of(own, "tls_name"));
    }
    take_own_login(admin, own, role);
    return true;
}

Admin admin_from_flags(const Arguments *arguments, const char *program) {
    Admin admin = {.operator_dir = flag_text(arguments, "operator-dir"),
                   .side = {.program = program, .urls = flag_text(arguments, "server")}};

    side_read_login_flags(&admin.side, arguments, "");
    return admin;
}

static bool lacks_login_or_ca(const Side *side) {
    if (side->open_status == NATS_CONNECTION_AUTH_FAILED)
        return !has_login(side) && !side->user && !side->token;
    return !side->tls_ca && (side->open_status == NATS_SSL_ERROR ||
                             side->open_status == NATS_SECURE_CONNECTION_REQUIRED);
}

bool admin_connect(Admin *admin, AdminRole role) {
    Side *side = &admin->side;

    admin->arena = arena_new_small();
    side->error = &admin->error;
    /* A command line with a server and a login may be meant for another cluster. */
    if (!(side->urls && has_login(side)))
        default_from(&admin->operator_dir, "HOLDWATER_OPERATOR_DIR");
    if (!admin->operator_dir)
        read_environment(side);
    if (!(admin->operator_dir ? read_folder : read_own_server)(admin, role))
        return false;
    if (!side->urls)
        side->urls = "nats://127.0.0.1:4222";
    if (side_open(side))
        return true;
    if (!admin->operator_dir && lacks_login_or_ca(side))
        buf_append_lit(
            &admin->error,
            ". For a cluster from holdwater init, --operator-dir DIR gives the login and "
            "the CA: DIR is the folder \"operator\" that init wrote");
    return false;
}

bool admin_check_system_user(Admin *admin) {
    Side *side = &admin->side;
    natsMsg *reply = NULL;
    const natsStatus status = natsConnection_RequestString(
        &reply, side->connection, "$SYS.REQ.SERVER.PING.IDZ", "", SIDE_ANSWER_MS);

    natsMsg_Destroy(reply);
    return status != NATS_NO_RESPONDERS ||
           side_fail(side, "this user is not in the system account. Use --operator-dir, or set "
                           "NATS_USER and NATS_PASSWORD");
}

void admin_close(Admin *admin) {
    side_close(&admin->side);
    buf_done(&admin->error);
    arena_free(admin->arena);
    admin->arena = NULL;
}
