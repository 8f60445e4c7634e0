/* holdwater-client: the commands that are clients of running servers. holdwater starts this program
 * for them, so that the server does not link libnats. */
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>

#include "move/cluster_backup.h"
#include "move/move_command.h"
#include "move/redis/copy_command.h"

int main(int argc, char **argv) {
    /* Threads of libnats may still be ending at the exit, and OpenSSL's clean-up would race them.
     */
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    if (argc > 1 && strcmp(argv[1], "move") == 0)
        return move_command_run(argc, argv);
    if (argc > 1 && strcmp(argv[1], "backup") == 0)
        return cluster_backup_run(argc, argv);
    if (argc > 1 && strcmp(argv[1], "copy-redis") == 0)
        return copy_command_run(argc, argv);
    (void)fputs(
        "This program is a part of holdwater: run \"holdwater move\", \"holdwater copy-redis\" or "
        "\"holdwater backup --cluster\".\n",
        stderr);
    return 2;
}
