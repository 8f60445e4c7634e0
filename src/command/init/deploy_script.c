#include "command/init/deploy_script.h"

static const unsigned char BODY[] = {
#include "deploy_script.inc"
};

/* The mount units that may hold path, escaped for systemd. Debian 12 lacks WantsMountsFor=. */
static void write_mount_units(Buf *out, Slice path) {
    Buf unit = {0};
    for (Slice part; slice_cut(&path, '/', &part);) {
        if (part.len == 0)
            continue;
        buf_append(out, unit.len ? LIT(" ") : LIT(""));
        buf_append(&unit, unit.len ? LIT("-") : LIT(""));
        for (size_t i = 0; i < part.len; i++) {
            if (strchr(unit.len ? "-+@" : "-+@.", part.ptr[i]))
                buf_printf(&unit, "\\x%02x", (unsigned char)part.ptr[i]);
            else
                buf_append_char(&unit, part.ptr[i]);
        }
        buf_printf(out, "%s.mount", buf_text(&unit));
    }
    buf_done(&unit);
}

static bool has_own_store_folder(const InitSettings *settings) {
    return !slice_equal(settings->store_dir, LIT(INIT_STORE_DIR));
}

bool deploy_script_has_backup_folder(const InitSettings *settings) {
    return !init_backs_up_to_s3(settings) &&
           !slice_equal(init_backup_target(settings), LIT(INIT_BACKUP_DIR));
}

bool deploy_script_allows_folders(const InitSettings *settings) {
    return has_own_store_folder(settings) || deploy_script_has_backup_folder(settings);
}

/* The server needs its store. It waits for a backup folder, but starts without it. */
static void write_folders(Buf *out, const InitSettings *settings) {
    const Slice store = settings->store_dir, backup = init_backup_target(settings);

    buf_printf(out, "store_dir=%.*s\nstore_unit=", SLICE_ARG(store));
    if (has_own_store_folder(settings))
        buf_printf(out, "'[Unit]\nRequiresMountsFor=%.*s\n[Service]\nReadWritePaths=%.*s'",
                   SLICE_ARG(store), SLICE_ARG(store));
    if (!deploy_script_has_backup_folder(settings))
        return buf_append_lit(out, "\nbackup_dir=\nbackup_unit=\n");
    buf_printf(out, "\nbackup_dir=%.*s\nbackup_unit='[Unit]\nWants=", SLICE_ARG(backup));
    write_mount_units(out, backup);
    buf_append_lit(out, "\nAfter=");
    write_mount_units(out, backup);
    buf_printf(out, "\n[Service]\nReadWritePaths=-%.*s'\n", SLICE_ARG(backup));
}

/* init_settings_check has made sure that hosts and folders need no quoting. */
void deploy_script_write(Buf *out, const InitSettings *settings) {
    buf_append_lit(out,
                   "#!/bin/sh\n"
                   "# Each run of `holdwater init` writes this script anew, so do not edit it.\n"
                   "hosts='");
    for (size_t i = 0; i < settings->host_count; i++)
        buf_printf(out, "%s%.*s", i ? " " : "", SLICE_ARG(settings->hosts[i]));
    buf_append_lit(out, "'\n");
    write_folders(out, settings);
    buf_append_char(out, '\n');
    buf_append_bytes(out, BODY, sizeof BODY);
}
