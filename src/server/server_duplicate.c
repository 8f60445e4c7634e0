#include "server/server_duplicate.h"

#include "base/log.h"
#include "io/disk.h"
#include "io/path_check.h"
#include "journal/raft/replica_renew.h"
#include "store/format/path.h"

static const char name[] = "DUPLICATE";

static void explain(const Server *server, const char *path) {
    FATAL("This store is a restored copy of a server that still runs:",
          "it must not take the place of \"%.*s\". For a rehearsal, use routes that do not lead to "
          "the live cluster. To replace that server, stop it. Then remove \"%s\" and start again",
          SLICE_ARG(server->facts.name), path);
}

typedef struct StopMail {
    Mail mail; /* first */
    Server *server;
} StopMail;

static void stop(Worker *here, Mail *mail) {
    server_shut_down(CONTAINER_OF(mail, StopMail, mail)->server);
    mem_free(mail);
}

void server_on_duplicate(void *cookie) {
    Server *server = cookie;

    if (server->is_stopping || server->exit_code || server->is_late_store || !server->store ||
        !journal_is_restoring(server->all[0]->journal))
        return;
    CLEANUP(path_free) char *path = path_join(server->store_dir, name);
    const Status status = disk_write_file(path, LIT(""), 0600); /* may block: the server ends */
    if (status != OK)
        LOG_ERR("The file DUPLICATE cannot be written:", "%s", status_text(status));
    explain(server, path);
    server->exit_code = 1;
    StopMail *mail = mem_alloc(sizeof *mail); /* the caller is in the middle of a handshake */
    *mail = (StopMail){{.arrive = stop}, server};
    worker_post(server->main, server->main, &mail->mail);
}

Status server_check_duplicate(const Server *server) {
    CLEANUP(path_free) char *path = path_join(server->store_dir, name);

    if (!server->jetstream_links || path_state(path) != PATH_PRESENT)
        return OK;
    explain(server, path);
    return ERR_EXISTS;
}
