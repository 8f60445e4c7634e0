#include "command/init/init_command.h"

#include <stdio.h>

#include "command/init/check.h"
#include "command/init/common_conf.h"
#include "command/init/next_steps.h"
#include "command/init/templates.h"
#include "command/store_key.h"
#include "config/options.h"
#include "config/s3_address.h"
#include "io/file_owner.h"
#include "io/path_check.h"

enum { GATEWAY_PORT = 7222 };

static Status read_backup_ca(Init *init) {
    const char *path = init->arguments.backup_ca_file.ptr;
    if (path == NULL)
        return OK;
    if (init_folder_read(&init->folder, path, &init->settings.backup_ca) != OK)
        return ERR_IO;
    if (!authority_is_certificate(init->settings.backup_ca))
        return init_fail(&init->error, "%s holds no PEM certificate", path);
    return OK;
}

/* --server-names and --store-key. */
static Status read_lost_cluster(Init *init) {
    const char *path = init->arguments.store_key_file.ptr;
    Slice *key = &init->settings.store_key;
    size_t names = 0;
    for (Slice rest = init->settings.server_names, name; slice_cut(&rest, ',', &name);)
        names++;
    if (names && names != init->settings.host_count)
        return init_fail(&init->error, "--server-names needs one name for each host");
    if (path == NULL)
        return OK;
    if (init_folder_read(&init->folder, path, key) != OK)
        return ERR_IO;
    *key = store_key_parse(*key, path, init->arena);
    bool is_line = key->len > 0;
    for (size_t i = 0; i < key->len; i++)
        is_line &= (unsigned char)key->ptr[i] >= ' ';
    return is_line ? OK : init_fail(&init->error, "%s must hold one line, the key", path);
}

/* The server's own parser judges the target, the endpoint and the times. */
static Status check_backup_block(Init *init) {
    Buf block = {0}, messages = {0};
    Options *options = NULL;
    template_write_backup(&block, &init->settings);
    Status status = options_parse(NULL, NULL, LIT("init"), buf_slice(&block), &(ConfSource){0},
                                  &messages, &messages, &options);
    if (status != OK) {
        const Slice line =
            slice_first(buf_slice(&messages), slice_find(buf_slice(&messages), '\n'));
        buf_append(&init->error, slice_from_at(line, slice_find(line, ' ') + 1)); /* no position */
    } else if (options->backup.every_ns == 0) {
        status = init_fail(&init->error, "--backup-every needs a time, such as 15m");
    } else {
        const char *fault = s3_address_check(options->backup.to, options->backup.endpoint);
        status = fault ? init_fail(&init->error, "backup: %s", fault) : OK;
    }
    options_free(options);
    buf_done(&block);
    buf_done(&messages);
    return status;
}

static Status put_files(Init *init) {
    CommonCopies common = {0};
    if (init_common_read(init, &common) != OK ||
        init_settings_check(&init->settings, init->arena, &init->error) != OK ||
        init_common_put(init, &common) != OK || init_put_files(init) != OK ||
        init_check_backup_login(init) != OK)
        return ERR_SYNTAX;
    return init_check_hosts(init);
}

static Status create(Init *init) {
    InitSettings *settings = &init->settings;
    *settings = init->arguments.settings;
    init_settings_add_hosts(settings, init->arguments.hosts, settings->name, init->arena);
    const size_t count = settings->host_count;
    settings->began_alone = count == 1;
    settings->has_keys_without_quorum = true;
    if (read_backup_ca(init) != OK || read_lost_cluster(init) != OK ||
        init_settings_check(settings, init->arena, &init->error) != OK)
        return ERR_SYNTAX;
    if (count != 1 && count != 3 && count != 5)
        return init_fail(&init->error,
                         "begin with one, three or five hosts, not %zu; --add-host adds more",
                         count);
    if (check_backup_block(init) != OK ||
        init_folder_check_absent(&init->folder, INIT_OPERATOR) != OK ||
        init_secrets_make(settings, ALL_SECRETS, init->arena, &init->error) != OK ||
        (!settings->store_key.len &&
         init_store_key_make(settings, init->arena, &init->error) != OK) ||
        authority_create(settings->name, init->arena, &init->error, &init->ca) != OK)
        return ERR_IO;
    init_folder_put(&init->folder, INIT_OPERATOR, "ca.key", init->ca.key);
    init_folder_put(&init->folder, INIT_OPERATOR, "ca.pem", init->ca.certificate);
    init_folder_put(&init->folder, INIT_OPERATOR, "store-key",
                    init_text(init->arena, "%.*s\n", SLICE_ARG(settings->store_key)));
    if (slice_ends_with(settings->backup_keep, LIT("m")))
        buf_printf(&init->warnings,
                   "Warning: --backup-keep %.*s means minutes. For months, give days, such as "
                   "90d.\n",
                   SLICE_ARG(settings->backup_keep));
    next_steps_write_created(&init->report, settings, init->folder.path);
    return put_files(init);
}

/* Reads what an earlier run wrote. */
static Status load(Init *init) {
    InitFolder *folder = &init->folder;
    const char *path = init_folder_path(folder, INIT_OPERATOR, "init.json");
    Slice json;
    if (init_folder_read(folder, path, &json) != OK)
        return init_fail(&init->error, ". --out must be a folder that init has written");
    if (init_settings_parse(json, init->arena, &init->error, &init->before) != OK)
        return init_fail(&init->error, ": %s is corrupt", path);
    if (init_folder_read(folder, init_folder_path(folder, INIT_OPERATOR, "ca.pem"),
                         &init->ca.certificate) != OK ||
        init_folder_read(folder, init_folder_path(folder, INIT_OPERATOR, "ca.key"),
                         &init->ca.key) != OK)
        return ERR_IO;
    init->settings = init->before;
    init->settings.days = init->arguments.settings.days;
    return OK;
}

static Status put_changes(Init *init) {
    if (init_settings_check(&init->settings, init->arena, &init->error) != OK ||
        init_read_edited_secrets(init) != OK)
        return ERR_SYNTAX;
    if (put_files(init) != OK)
        return ERR_IO;
    next_steps_write_backup_folder(&init->report, &init->settings, &init->before);
    return OK;
}

static Status update(Init *init) {
    if (init->arguments.has_redis_port)
        init->settings.redis_port = init->arguments.settings.redis_port;
    if (put_changes(init) != OK)
        return ERR_IO;
    next_steps_write_updated(&init->report, &init->settings, init->folder.path, &init->before);
    return OK;
}

static Status add_hosts(Init *init) {
    InitSettings *settings = &init->settings;
    Slice region = init->arguments.region;

    if (!region.len && !init_has_several_regions(settings))
        region = init_region_of(settings, 0);
    if (init_region_size(settings, region) == 0) {
        buf_append_lit(&init->error, "--region must name one of ");
        template_write_regions(&init->error, settings);
        return ERR_SYNTAX;
    }
    init_settings_add_hosts(settings, init->arguments.hosts, region, init->arena);
    if (put_changes(init) != OK)
        return ERR_IO;
    next_steps_write_added(&init->report, settings, init->folder.path, &init->before);
    return OK;
}

static Status remove_hosts(Init *init) {
    if (init_settings_remove_hosts(&init->settings, init->arguments.hosts, init->arena,
                                   &init->error) != OK ||
        put_changes(init) != OK)
        return ERR_IO;
    next_steps_write_removed(&init->report, &init->settings, init->folder.path, &init->before);
    return OK;
}

static Status replace_host(Init *init) {
    InitSettings *settings = &init->settings;
    const Slice old = init->arguments.old_host, successor = init->arguments.hosts;
    const size_t at = init_find_host(settings, old);

    if (slice_find(old, ',') < old.len || slice_find(successor, ',') < successor.len)
        return init_fail(&init->error, "replace one host at a time");
    if (slice_equal(old, successor))
        return init_fail(&init->error, "a new host with the old name needs no new files: run "
                                       "operator/deploy.sh with --package");
    init_settings_add_hosts(settings, successor,
                            init_region_of(settings, at < settings->host_count ? at : 0),
                            init->arena);
    if (init_settings_remove_hosts(settings, old, init->arena, &init->error) != OK ||
        put_changes(init) != OK)
        return ERR_IO;
    next_steps_write_replaced(&init->report, settings, init->folder.path, &init->before);
    return OK;
}

static Status add_region(Init *init) {
    InitSettings *settings = &init->settings;
    const Slice region = init->arguments.region;
    const int64_t port = init->arguments.settings.gateway_port;

    if (init_region_size(settings, region))
        return init_fail(&init->error, "the region %.*s exists: use --add-host with --region",
                         SLICE_ARG(region));
    if (!settings->gateway_port)
        settings->gateway_port = port ? port : GATEWAY_PORT;
    if (port && port != settings->gateway_port)
        return init_fail(&init->error, "the gateways already have port %lld",
                         (long long)settings->gateway_port);
    /* Else the loss of one region of two would end all logins with stored keys. */
    settings->has_keys_without_quorum = true;
    init_settings_add_hosts(settings, init->arguments.hosts, region, init->arena);
    if (put_changes(init) != OK)
        return ERR_IO;
    next_steps_write_region(&init->report, settings, init->folder.path, &init->before);
    return OK;
}

/* A backup block in common.conf has its own login. The settings get the new one only for theirs. */
static Status read_backup_login(Init *init) {
    InitSettings *settings = &init->settings;
    Slice id, secret, common = {0};

    if (init_arguments_read_backup_login(&init->error, &id, &secret) != OK)
        return ERR_SYNTAX;
    init->new_backup_login = init_backup_login_quote(id, secret, init->arena);
    (void)init_folder_preview(&init->folder,
                              init_folder_path(&init->folder, INIT_OPERATOR, INIT_COMMON), &common);
    if (settings->backup_access_key.len &&
        !init_backup_login_find(common, init->arena).access_key.len) {
        settings->backup_access_key = id;
        settings->backup_secret_key = secret;
    }
    return OK;
}

static Status rotate(Init *init) {
    if (init_secrets_parse(init->arguments.secrets, &init->error, &init->rotated) != OK ||
        (init->rotated & BACKUP_LOGIN && read_backup_login(init) != OK) ||
        init_secrets_make(&init->settings, init->rotated, init->arena, &init->error) != OK ||
        put_changes(init) != OK)
        return ERR_IO;
    next_steps_write_rotated(&init->report, &init->settings, init->folder.path, init->rotated);
    return OK;
}

static Status renew(Init *init) {
    if (init->arguments.settings.other_names.len) {
        init->settings.other_names = init->arguments.settings.other_names;
        init_put_settings(init);
    }
    Status status = init_settings_check(&init->settings, init->arena, &init->error);
    for (size_t i = 0; i < init->settings.host_count && status == OK; i++)
        status = init_put_certificate(init, init->settings.hosts[i]);
    if (status != OK)
        return status;
    init_put_deploy_script(init);
    next_steps_write_renewed(&init->report, &init->settings, init->folder.path);
    return OK;
}

static Status run(Init *init) {
    static Status (*const actions[INIT_ACTIONS])(Init *) = {[INIT_CREATE] = create,
                                                            [INIT_ADD_HOST] = add_hosts,
                                                            [INIT_REMOVE_HOST] = remove_hosts,
                                                            [INIT_REPLACE_HOST] = replace_host,
                                                            [INIT_ADD_REGION] = add_region,
                                                            [INIT_ROTATE] = rotate,
                                                            [INIT_RENEW] = renew,
                                                            [INIT_UPDATE] = update};
    const InitAction action = init->arguments.action;
    if (path_check_local(init->arguments.out, &init->error) != OK)
        return ERR_SYNTAX;
    init->folder =
        (InitFolder){.arena = init->arena, .error = &init->error, .path = init->arguments.out};
    file_owner_follow_folders();
    if ((action != INIT_CREATE && load(init) != OK) || actions[action](init) != OK)
        return ERR_IO;
    return init_folder_commit(&init->folder);
}

static void print_report(Init *init) {
    /* Apple's limit is 825 days, and a certificate begins in the past. */
    enum { APPLE_DAYS_MAX = 820 };

    (void)fputs(buf_text(&init->report), stdout);
    (void)fflush(stdout);
    (void)fputs(buf_text(&init->warnings), stderr);
    if (init->settings.days > APPLE_DAYS_MAX)
        (void)fprintf(stderr,
                      "Warning: macOS and iOS refuse certificates that last this long. If clients "
                      "run there, use --renew with --days %d or less.\n",
                      APPLE_DAYS_MAX);
}

int init_command_run(const Arguments *arguments) {
    Init init = {.arena = arena_new()};
    Status status = init_arguments_read(arguments, &init.error, &init.arguments);
    if (status == OK)
        status = run(&init);
    if (status == OK)
        print_report(&init);
    else
        (void)fprintf(stderr, "init: %s\n", buf_text(&init.error));
    vec_done(&init.folder.files);
    buf_done(&init.error);
    buf_done(&init.report);
    buf_done(&init.warnings);
    buf_done(&init.old_text);
    buf_done(&init.text);
    arena_free(init.arena);
    return status == OK ? 0 : 2;
}
