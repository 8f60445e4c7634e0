/* The system requests BACKUP and BACKUPZ: the server backs its store up into its folder of
 * backup_dir, on a thread of its own. A request cannot name a path. */
#include <ctype.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/path_check.h"
#include "io/thread.h"
#include "proto/json_members.h"
#include "server/command/check_command.h"
#include "server/command/store_command.h"
#include "server/server_private.h"

typedef struct ServerBackup {
    Thread *thread;
    const char *dir;
    Buf target;
    AtomicCount is_stopped;
    AtomicCount is_over; /* published: the thread has set the rest */
    int code;
    Buf report;
} ServerBackup;

static void run(void *cookie) {
    ServerBackup *backup = cookie;
    backup->code = store_command_back_up(backup->dir, backup->target.ptr, &backup->is_stopped,
                                         &backup->report);
    if (backup->code == STORE_WHOLE)
        LOG_INFO("backup finished", "target=\"%s\"", backup->target.ptr);
    else
        LOG_ERR(backup->code == STORE_DAMAGED ? "backup has found damage" : "backup failed",
                "target=\"%s\" report=%.*s", backup->target.ptr,
                SLICE_ARG(slice_trim(buf_slice(&backup->report))));
    atomic_count_publish(&backup->is_over, true);
}

void server_end_backup(Server *server) {
    ServerBackup *backup = server->backup;
    if (!backup)
        return;
    atomic_count_set(&backup->is_stopped, true);
    thread_join(backup->thread);
    buf_done(&backup->target);
    buf_done(&backup->report);
    mem_free(backup);
    server->backup = NULL;
}

/* Any name becomes one folder, and no two the same. */
static void write_target(Buf *out, const Options *options) {
    const Slice name = options->server_name.len ? options->server_name : LIT("server");
    path_write_absolute(out, options->jetstream.backup_dir);
    buf_append_char(out, '/');
    for (size_t i = 0; i < name.len; i++) {
        const unsigned char c = (unsigned char)name.ptr[i];
        if (isalnum(c) || c == '-' || c == '_' || (c == '.' && i > 0))
            buf_append_char(out, (char)c);
        else
            buf_printf(out, "%%%02X", c);
    }
    (void)buf_text(out);
}

/* NULL: it has begun. */
static const char *begin(Server *server, Buf *scratch) {
    if (server->is_late_store || !server->store)
        return "JetStream does not run on this server";
    if (server->options->jetstream.backup_dir.len == 0)
        return "the jetstream block has no backup_dir: add it and reload the server";
    buf_append_lit(scratch, "backup_dir ");
    if (path_check_local(server->options->jetstream.backup_dir, scratch) != OK) {
        LOG_ERR("backup failed:", "%s", buf_text(scratch));
        return buf_text(scratch);
    }
    if (server->backup && !atomic_count_observe(&server->backup->is_over))
        return "a backup is running already";
    server_end_backup(server);
    ServerBackup *backup = server->backup = mem_zalloc(sizeof *backup);
    backup->dir = server->store_dir;
    write_target(&backup->target, server->options);
    if (thread_start("backup", run, backup, &backup->thread) == OK)
        return NULL;
    server_end_backup(server);
    return "the system gives the server no further thread";
}

static void backupz_page(Page *page, void *cookie) {
    const ServerBackup *backup = ((const Server *)cookie)->backup;
    const bool is_over = backup && atomic_count_observe(&backup->is_over);
    buf_append_char(&page->body, '{');
    json_add_bool(&page->body, "running", backup && !is_over);
    if (backup)
        json_add_text(&page->body, "target", buf_slice(&backup->target));
    if (is_over) {
        json_add_u64(&page->body, "exit_code", (uint64_t)backup->code);
        json_add_name(&page->body, "report");
        buf_append(&page->body, slice_trim(buf_slice(&backup->report)));
    }
    buf_append_char(&page->body, '}');
    page_finish(page);
}

static void backup_page(Page *page, void *cookie) {
    Buf scratch = {0};
    const char *why = begin(cookie, &scratch);
    if (why)
        page_fail(page, 500, "%s", why);
    else
        backupz_page(page, cookie);
    buf_done(&scratch);
}

void server_add_backup_pages(Server *server) {
    services_add_action(server->services, LIT("/backup"), backup_page, server);
    services_add_action(server->services, LIT("/backupz"), backupz_page, server);
}
