/* The settings that the flags of `holdwater init` and the AWS variables give. */
#pragma once

#include "cli/arguments.h"
#include "command/init/settings.h"

typedef enum InitAction {
    INIT_CREATE,
    INIT_ADD_HOST,
    INIT_REMOVE_HOST,
    INIT_REPLACE_HOST,
    INIT_ADD_REGION,
    INIT_ROTATE,
    INIT_RENEW,
    INIT_UPDATE,
    INIT_ACTIONS
} InitAction;

typedef struct InitArguments {
    InitAction action;
    Slice out, hosts, old_host, region, secrets, backup_ca_file, store_key_file;
    InitSettings settings; /* those of a new cluster, without hosts and generated secrets */
    bool has_redis_port;   /* The flag is given, so --update changes that port. */
} InitArguments;

/* The result borrows from the command line and the environment. */
MUST_CHECK Status init_arguments_read(const Arguments *given, Buf *error, InitArguments *out);
/* This reads the new login of --rotate backup from the AWS variables. */
MUST_CHECK Status init_arguments_read_backup_login(Buf *error, Slice *out_access_key,
                                                   Slice *out_secret_key);
