/* The command line of `holdwater init`, and the AWS variables that complete it. */
#pragma once

#include "server/init/settings.h"

typedef enum InitAction { INIT_CREATE, INIT_ADD, INIT_RENEW, INIT_HELP } InitAction;

typedef struct InitArguments {
    InitAction action;
    Slice out, hosts, backup_ca_file, store_key_file;
    InitSettings settings; /* those of a new cluster, without hosts and generated secrets */
} InitArguments;

extern const char INIT_USAGE[];

/* argv[0] is "init". The result borrows from argv and the environment. */
MUST_CHECK Status init_arguments_parse(int argc, char **argv, Buf *error, InitArguments *out);
