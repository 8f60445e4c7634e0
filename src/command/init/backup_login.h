/* The login in the backup block of a configuration, which init or the operator has written. */
#pragma once

#include "command/init/settings.h"

/* The values as a configuration has them, with their quotes, or as variables. */
typedef struct BackupLogin {
    Slice access_key, secret_key;
} BackupLogin;

BackupLogin init_backup_login_quote(Slice access_key, Slice secret_key, Arena *arena);
/* Both are empty unless config itself has a backup block with both options. */
BackupLogin init_backup_login_find(Slice config, Arena *arena);
/* This returns config unchanged if init_backup_login_find finds nothing in it. */
Slice init_backup_login_set(Slice config, BackupLogin login, Arena *arena);
bool init_backup_login_equal(BackupLogin a, BackupLogin b);
