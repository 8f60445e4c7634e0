#include "command/client_command.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "base/buf.h"
#include "command/own_server.h"

/* holdwater-client cannot read a configuration. */
static void pass_own_server(void) {
    Buf json = {0};

    (void)unsetenv("HOLDWATER_OWN_SERVER");
    if (own_server_write_access(&json))
        (void)setenv("HOLDWATER_OWN_SERVER", buf_text(&json), 1);
    buf_done(&json);
}

int client_command_run(char **argv) {
    char own[PATH_MAX];
    Buf path = {0};

    if (!realpath((const char *)getauxval(AT_EXECFN), own)) {
        perror("cannot find the directory of holdwater");
        return 2;
    }
    buf_printf(&path, "%.*s/holdwater-client", (int)(strrchr(own, '/') - own), own);
    pass_own_server();
    (void)execv(buf_text(&path), argv);
    (void)fprintf(
        stderr,
        "%s: cannot run %s: %s\n"
        "Install it beside holdwater. A build makes it if libnats and hiredis are installed.\n",
        argv[1], buf_text(&path), strerror(errno));
    buf_done(&path);
    return 2;
}
