/* Brings the files of a folder from one state of the settings to the next. */
#pragma once

#include "command/init/arguments.h"
#include "command/init/authority.h"
#include "command/init/backup_login.h"
#include "command/init/folder.h"
#include "command/init/secrets.h"

#define INIT_OPERATOR LIT("operator")

/* One run of the command. */
typedef struct Init {
    Arena *arena;
    InitArguments arguments;
    InitSettings before, settings; /* before has no hosts if the cluster is new */
    SecretSet rotated;
    Slice edited_secrets[INIT_SECRETS]; /* see init_read_edited_secrets; empty: not edited */
    BackupLogin new_backup_login, edited_backup_login; /* empty: not rotated, or not edited */
    PemPair ca;
    InitFolder folder;
    Buf error, report, warnings;
    Buf old_text, text; /* of one file, from before and from settings */
} Init;

/* A secret that was changed by hand may have leaked, so no further file gets the old one. Fails if
 * a secret that is to be rotated cannot be found. */
MUST_CHECK Status init_read_edited_secrets(Init *init);
Slice init_with_rotated_secrets(const Init *init, Slice text);
MUST_CHECK Status init_put_certificate(Init *init, Slice host);
/* An edited file gets rotated secrets in place. For other changes a new version goes beside it. */
MUST_CHECK Status init_put_files(Init *init);
void init_put_settings(Init *init);
/* Servers on this machine get no script. */
void init_put_deploy_script(Init *init);
/* This fails unless each host has got init->new_backup_login. It follows init_put_files. */
MUST_CHECK Status init_check_backup_login(Init *init);
