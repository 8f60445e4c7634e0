/* holdwater-client: the commands that are clients of running servers. holdwater starts this program
 * for them, so that the server does not link libnats. */
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>

#include "admin/cluster_backup.h"
#include "admin/failover_command.h"
#include "admin/key_command.h"
#include "admin/move/move_command.h"
#include "admin/redis/copy_command.h"
#include "admin/replicate_command.h"
#include "admin/restore/restore_command.h"
#include "admin/side.h"
#include "admin/status/status_command.h"
#include "admin/transfer_command.h"

/* server/command/client_command.c lists the command lines that are sent here. */
static const struct {
    const char *name;
    int (*run)(int argc, char **argv);
} COMMANDS[] = {
    {"backup", cluster_backup_run},     {"copy-redis", copy_command_run},
    {"failover", failover_command_run}, {"key", key_command_run},
    {"move", move_command_run},         {"replicate", replicate_command_run},
    {"restore", restore_command_run},   {"status", status_command_run},
    {"transfer", transfer_command_run},
};

int main(int argc, char **argv) {
    /* Threads of libnats may still be ending at the exit, and OpenSSL's clean-up would race them.
     */
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    sides_prepare_tls();
    for (size_t i = 0; argc > 1 && i < sizeof COMMANDS / sizeof COMMANDS[0]; i++)
        if (strcmp(argv[1], COMMANDS[i].name) == 0)
            return COMMANDS[i].run(argc, argv);
    (void)fputs("This program is a part of holdwater: see \"holdwater --help\".\n", stderr);
    return 2;
}
