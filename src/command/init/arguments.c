#include "command/init/arguments.h"

#include <ctype.h>
#include <stdlib.h>

static bool has_control(Slice text) {
    for (size_t i = 0; i < text.len; i++)
        if (iscntrl((unsigned char)text.ptr[i]))
            return true;
    return false;
}

/* The values go into files that last, so a doubtful one is refused. */
static Status check_values(const Arguments *given, Buf *error) {
    for (size_t i = 0; i < given->flags.len; i++) {
        const CommandFlag *flag = given->flags.at[i].flag;
        const Slice value = slice_of_text(given->flags.at[i].value);
        if (flag_text_at(given, flag->name, 1))
            return init_fail(error, "--%s is given twice", flag->name);
        if (flag->value && (value.len == 0 || slice_starts_with(value, LIT("--"))))
            return init_fail(error, "--%s needs a value", flag->name);
        if (has_control(value))
            return init_fail(error, "--%s has a control character", flag->name);
    }
    return OK;
}

static Slice text_or(const Arguments *given, const char *name, const char *otherwise) {
    return flag_is_given(given, name) ? flag_slice(given, name) : slice_of_text(otherwise);
}

/* The first value that is no number sets the error. */
static int64_t number_or(const Arguments *given, const char *name, int64_t number, Buf *error) {
    if (flag_is_given(given, name) && slice_parse_i64(flag_slice(given, name), &number) != OK &&
        error->len == 0)
        (void)init_fail(error, "--%s needs a number", name);
    return number;
}

static Status read_aws_variables(InitSettings *settings, Buf *error) {
    const struct {
        const char *name;
        Slice *value;
    } variables[] = {
        {"AWS_ACCESS_KEY_ID", &settings->backup_access_key},
        {"AWS_SECRET_ACCESS_KEY", &settings->backup_secret_key},
        {"AWS_ENDPOINT_URL_S3", &settings->backup_endpoint},
        {"AWS_ENDPOINT_URL", &settings->backup_endpoint},
        {"AWS_REGION", &settings->backup_region},
        {"AWS_DEFAULT_REGION", &settings->backup_region},
    };
    if (slice_of_text(getenv("AWS_SESSION_TOKEN")).len)
        return init_fail(
            error,
            "AWS_SESSION_TOKEN is set, so this key will expire: backups need a permanent one");
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        if (variables[i].value->len == 0)
            *variables[i].value = slice_of_text(getenv(variables[i].name));
        if (has_control(*variables[i].value))
            return init_fail(error, "%s has a control character", variables[i].name);
    }
    return OK;
}

Status init_arguments_read_backup_login(Buf *error, Slice *out_access_key, Slice *out_secret_key) {
    InitSettings read = {0};

    if (read_aws_variables(&read, error) != OK)
        return ERR_SYNTAX;
    const Slice id = slice_trim(read.backup_access_key),
                secret = slice_trim(read.backup_secret_key);
    if (!id.len || !secret.len)
        return init_fail(error, "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to the new login "
                                "of the backup service. env.sh clears them");
    /* The file of an access key sets both pairs of variables. */
    if (slice_equal(id, LIT(INIT_S3_KEY_ID)) || slice_equal(id, slice_of_text(getenv("NATS_USER"))))
        return init_fail(error, "AWS_ACCESS_KEY_ID is also a login of this cluster. Set it and "
                                "AWS_SECRET_ACCESS_KEY to the login of the backup service");
    *out_access_key = id;
    *out_secret_key = secret;
    return OK;
}

static void trim_slashes(Slice *path) {
    while (path->len > 1 && path->ptr[path->len - 1] == '/')
        path->len--;
}

static InitAction action_of(const Arguments *given) {
    static const char *const flags[INIT_ACTIONS] = {[INIT_ADD_HOST] = "add-host",
                                                    [INIT_REMOVE_HOST] = "remove-host",
                                                    [INIT_ADD_REGION] = "add-region",
                                                    [INIT_ROTATE] = "rotate",
                                                    [INIT_RENEW] = "renew",
                                                    [INIT_UPDATE] = "update",
                                                    [INIT_REPLACE_HOST] = "replace-host"};

    for (InitAction action = INIT_ADD_HOST; action < INIT_ACTIONS; action++)
        if (flag_is_given(given, flags[action]))
            return action;
    return INIT_CREATE;
}

/* Whoever moves the client port may share the hosts with another cluster. */
static int64_t usual_redis_port(const Arguments *given) {
    return flag_is_given(given, "port") ? 0 : 6379;
}

Status init_arguments_read(const Arguments *given, Buf *error, InitArguments *out) {
    const InitAction action = action_of(given);
    InitArguments read = {
        .action = action,
        .out = flag_slice(given, "out"),
        .hosts = flag_slice(given, action == INIT_ADD_HOST       ? "add-host"
                                   : action == INIT_REMOVE_HOST  ? "remove-host"
                                   : action == INIT_REPLACE_HOST ? "with"
                                                                 : "hosts"),
        .old_host = flag_slice(given, "replace-host"),
        .region = text_or(given, "region", flag_text(given, "add-region")),
        .secrets = flag_slice(given, "rotate"),
        .backup_ca_file = flag_slice(given, "backup-ca"),
        .store_key_file = flag_slice(given, "store-key"),
        .has_redis_port = flag_is_given(given, "redis-port"),
        .settings = {.name = text_or(given, "name", "holdwater"),
                     .store_dir = text_or(given, "store-dir", INIT_STORE_DIR),
                     .server_names = flag_slice(given, "server-names"),
                     .other_names = flag_slice(given, "other-names"),
                     .binds_host = flag_is_given(given, "bind-host"),
                     .client_port = number_or(given, "port", 4222, error),
                     .cluster_port = number_or(given, "cluster-port", 6222, error),
                     .monitor_port = number_or(given, "monitor-port", 8222, error),
                     .s3_port = number_or(given, "s3-port", 9000, error),
                     .redis_port = number_or(given, "redis-port", usual_redis_port(given), error),
                     .gateway_port = number_or(given, "gateway-port", 0, error),
                     .days = number_or(given, "days", 730, error),
                     .backup_to = text_or(given, "backup-to", INIT_BACKUP_DIR),
                     .backup_endpoint = flag_slice(given, "backup-endpoint"),
                     .backup_region = flag_slice(given, "backup-region"),
                     .backup_every = text_or(given, "backup-every", "15m"),
                     .backup_keep = text_or(given, "backup-keep", "14d")}};
    InitSettings *settings = &read.settings;

    if (error->len || check_values(given, error) != OK)
        return ERR_SYNTAX;
    trim_slashes(&read.out);
    trim_slashes(&settings->store_dir);
    if (!init_backs_up_to_s3(settings))
        trim_slashes(&settings->backup_to);
    else if (read_aws_variables(settings, error) != OK)
        return ERR_SYNTAX;
    *out = read;
    return OK;
}
