#include "server/init/arguments.h"

#include <ctype.h>
#include <stdlib.h>

const char INIT_USAGE[] =
    "Usage: holdwater init --hosts A,B,C --out DIR [OPTION...]\n"
    "       holdwater init --add-host D[,E] --out DIR [--days N]\n"
    "       holdwater init --renew --out DIR [--days N]\n\n"
    "Writes configurations, certificates and logins for one, three or five hosts.\n"
    "Hosts are the names or IP addresses that clients and the other hosts connect to.\n\n"
    "    --backup-to TARGET      s3://BUCKET/PREFIX or a folder (" INIT_BACKUP_DIR ")\n"
    "                            S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY\n"
    "    --backup-endpoint URL   The S3 service (AWS_ENDPOINT_URL, or else AWS)\n"
    "    --backup-region NAME    Its region (AWS_REGION)\n"
    "    --backup-ca FILE        Its CA, if the hosts do not trust it yet\n"
    "    --backup-every TIME     Time between backups (15m)\n"
    "    --backup-keep TIME      How long they are kept (14d)\n"
    "    --store-dir DIR         The store on each host (" INIT_STORE_DIR ")\n"
    "    --port N                For clients (4222)\n"
    "    --cluster-port N        For the other servers (6222)\n"
    "    --monitor-port N        For monitoring and the console (8222)\n"
    "    --s3-port N             For S3 (9000)\n"
    "    --bind-host             Listen on the host's address only, not on all addresses\n"
    "    --name NAME             Of the cluster, AWS profile and Prometheus job (holdwater)\n"
    "    --days N                How long certificates are valid (730)\n\n"
    "To restore a lost cluster's backups on these hosts:\n"
    "    --server-names A,B,C    Its servers' names, one for each host (those of the hosts)\n"
    "    --store-key FILE        Its operator/store-key (a new key)\n";

typedef enum FlagUse { CHOOSES_ACTION, WITH_ANY_ACTION, WITH_CREATE } FlagUse;

typedef struct InitFlag {
    const char *name;
    FlagUse use;
    InitAction action;
    Slice *text;
    int64_t *number;
    bool *is_on;
    bool is_given;
} InitFlag;

static bool has_control(Slice text) {
    for (size_t i = 0; i < text.len; i++)
        if (iscntrl((unsigned char)text.ptr[i]))
            return true;
    return false;
}

static Status read_value(const InitFlag *flag, Slice value, Buf *error) {
    if (value.len == 0 || slice_starts_with(value, LIT("--")))
        return init_fail(error, "%s needs a value", flag->name);
    if (has_control(value))
        return init_fail(error, "%s has a control character", flag->name);
    if (flag->text)
        *flag->text = value;
    else if (slice_parse_i64(value, flag->number) != OK)
        return init_fail(error, "%s needs a number", flag->name);
    return OK;
}

static Status read_flags(InitFlag *flags, int argc, char **argv, Buf *error) {
    for (int i = 1; i < argc; i++) {
        Slice value = slice_of_text(argv[i]), name;
        (void)slice_cut(&value, '=', &name);
        InitFlag *flag = flags;
        while (flag->name && !slice_equal(name, slice_of_text(flag->name)))
            flag++;
        if (!flag->name)
            return init_fail(error, "unknown argument \"%.*s\": see holdwater init --help",
                             SLICE_ARG(name));
        if (flag->is_given)
            return init_fail(error, "%s is given twice", flag->name);
        flag->is_given = true;
        if (flag->text || flag->number) {
            if (read_value(flag, value.ptr ? value : slice_of_text(argv[++i]), error) != OK)
                return ERR_SYNTAX;
        } else if (value.ptr) {
            return init_fail(error, "%s takes no value", flag->name);
        } else if (flag->is_on) {
            *flag->is_on = true;
        }
    }
    return OK;
}

static Status choose_action(const InitFlag *flags, Buf *error, InitArguments *arguments) {
    int actions = 0;
    for (const InitFlag *flag = flags; flag->name; flag++)
        if (flag->is_given && flag->use == CHOOSES_ACTION) {
            arguments->action = flag->action;
            actions++;
        }
    if (arguments->action == INIT_HELP)
        return OK;
    if (actions != 1 || arguments->out.len == 0)
        return init_fail(
            error,
            "give --out, and one of --hosts, --add-host and --renew: see holdwater init --help");
    for (const InitFlag *flag = flags; flag->name; flag++)
        if (flag->is_given && flag->use == WITH_CREATE && arguments->action != INIT_CREATE)
            return init_fail(error, "%s is for a new cluster; an existing one keeps its settings",
                             flag->name);
    return OK;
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

static void trim_slashes(Slice *path) {
    while (path->len > 1 && path->ptr[path->len - 1] == '/')
        path->len--;
}

Status init_arguments_parse(int argc, char **argv, Buf *error, InitArguments *out) {
    InitArguments read = {.settings = {.name = LIT("holdwater"),
                                       .store_dir = LIT(INIT_STORE_DIR),
                                       .client_port = 4222,
                                       .cluster_port = 6222,
                                       .monitor_port = 8222,
                                       .s3_port = 9000,
                                       .days = 730,
                                       .backup_to = LIT(INIT_BACKUP_DIR),
                                       .backup_every = LIT("15m"),
                                       .backup_keep = LIT("14d")}};
    InitSettings *settings = &read.settings;
    InitFlag flags[] = {
        {"--hosts", CHOOSES_ACTION, INIT_CREATE, .text = &read.hosts},
        {"--add-host", CHOOSES_ACTION, INIT_ADD, .text = &read.hosts},
        {"--renew", CHOOSES_ACTION, .action = INIT_RENEW},
        {"--help", CHOOSES_ACTION, .action = INIT_HELP},
        {"-h", CHOOSES_ACTION, .action = INIT_HELP},
        {"--out", WITH_ANY_ACTION, .text = &read.out},
        {"--days", WITH_ANY_ACTION, .number = &settings->days},
        {"--name", WITH_CREATE, .text = &settings->name},
        {"--store-dir", WITH_CREATE, .text = &settings->store_dir},
        {"--bind-host", WITH_CREATE, .is_on = &settings->binds_host},
        {"--port", WITH_CREATE, .number = &settings->client_port},
        {"--cluster-port", WITH_CREATE, .number = &settings->cluster_port},
        {"--monitor-port", WITH_CREATE, .number = &settings->monitor_port},
        {"--s3-port", WITH_CREATE, .number = &settings->s3_port},
        {"--backup-to", WITH_CREATE, .text = &settings->backup_to},
        {"--backup-endpoint", WITH_CREATE, .text = &settings->backup_endpoint},
        {"--backup-region", WITH_CREATE, .text = &settings->backup_region},
        {"--backup-ca", WITH_CREATE, .text = &read.backup_ca_file},
        {"--backup-every", WITH_CREATE, .text = &settings->backup_every},
        {"--backup-keep", WITH_CREATE, .text = &settings->backup_keep},
        {"--server-names", WITH_CREATE, .text = &settings->server_names},
        {"--store-key", WITH_CREATE, .text = &read.store_key_file},
        {0},
    };
    if (read_flags(flags, argc, argv, error) != OK || choose_action(flags, error, &read) != OK)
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
