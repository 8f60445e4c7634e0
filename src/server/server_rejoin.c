/* A store that can no longer be part of its cluster is renamed, and the server starts again with an
 * empty one. */
#include "base/log.h"
#include "io/clock.h"
#include "io/disk.h"
#include "server/server_private.h"

void server_rejoin(Server *server, StoreFate why) {
    if (server->is_stopping || server->monitor.is_lame_duck)
        return;
    server->store_fate = why;
    server_shut_down(server);
}

void server_set_store_aside(Server *server) {
    Buf aside = {0};
    char reason[128];

    buf_printf(&aside, "%s.%s.%lld", server->store_dir,
               server->store_fate == STORE_REMOVED ? "removed" : "empty",
               (long long)(clock_wall_ns() / NS_PER_MS));
    if (disk_rename(server->store_dir, buf_text(&aside)) == OK) {
        LOG_WARNING("JetStream store set aside:",
                    "it is now \"%s\". The server restarts with an empty store to join its cluster",
                    buf_text(&aside));
        server->exit_code = SERVER_RESTARTS;
    } else {
        FATAL("Can't set the JetStream store aside:",
              "%s. Move the contents of \"%s\" elsewhere, and start the server again",
              server_os_error(reason), server->store_dir);
        server->exit_code = 1;
    }
    buf_done(&aside);
}
