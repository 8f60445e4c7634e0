/* holdwater-client: the commands that are clients of running servers. holdwater starts this program
 * for them, so that the server does not link libnats. */
#include <openssl/crypto.h>
#include <stdio.h>

#include "admin/balance_command.h"
#include "admin/bucket/data_commands.h"
#include "admin/bucket_command.h"
#include "admin/cluster_backup.h"
#include "admin/failover_command.h"
#include "admin/key_command.h"
#include "admin/move/move_command.h"
#include "admin/redis/copy_command.h"
#include "admin/repair/repair_commands.h"
#include "admin/replicate_command.h"
#include "admin/restore/restore_command.h"
#include "admin/side.h"
#include "admin/status/status_command.h"
#include "admin/transfer_command.h"

/* By the rows of COMMANDS. */
static CommandRun *const RUNS[] = {
#define IN_CLIENT(run, ...) run,
#define IN_SERVER(run, ...) NULL,
#include "cli/commands.def"
};

int main(int argc, char **argv) {
    Arguments arguments = {0};
    int code = EXIT_USAGE;

    /* Threads of libnats may still be ending at the exit, and OpenSSL's clean-up would race them.
     */
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    sides_prepare_tls();
    if (arguments_parse(argc, argv, &arguments) && arguments.command->is_in_client)
        code = arguments_run(&arguments, RUNS[arguments.command - COMMANDS]);
    else
        (void)fputs("This program is a part of holdwater: see \"holdwater --help\".\n", stderr);
    arguments_done(&arguments);
    return code;
}
