#include "server/command/client_command.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "base/buf.h"

static const struct {
    const char *name;
    const char *flag; /* without it the command is the server's own; NULL: none is needed */
} COMMANDS[] = {
    {"backup", "--cluster"}, {"copy-redis", NULL}, {"failover", NULL},
    {"key", NULL},           {"move", NULL},       {"replicate", NULL},
    {"restore", "--stream"}, {"status", NULL},     {"transfer", NULL},
};

static bool has_flag(int argc, char **argv, const char *flag) {
    const size_t len = strlen(flag);
    for (int i = 2; i < argc; i++)
        if (strncmp(argv[i], flag, len) == 0 && (argv[i][len] == '\0' || argv[i][len] == '='))
            return true;
    return false;
}

bool client_command_is(int argc, char **argv) {
    for (size_t i = 0; argc > 1 && i < sizeof COMMANDS / sizeof COMMANDS[0]; i++)
        if (strcmp(argv[1], COMMANDS[i].name) == 0 &&
            (!COMMANDS[i].flag || has_flag(argc, argv, COMMANDS[i].flag)))
            return true;
    return false;
}

int client_command_run(char **argv) {
    char own[PATH_MAX];
    Buf path = {0};

    if (!realpath((const char *)getauxval(AT_EXECFN), own)) {
        perror("cannot find the directory of holdwater");
        return 2;
    }
    buf_printf(&path, "%.*s/holdwater-client", (int)(strrchr(own, '/') - own), own);
    (void)execv(buf_text(&path), argv);
    (void)fprintf(
        stderr,
        "%s: cannot run %s: %s\n"
        "Install it beside holdwater. A build makes it if libnats and hiredis are installed.\n",
        argv[1], buf_text(&path), strerror(errno));
    buf_done(&path);
    return 2;
}
