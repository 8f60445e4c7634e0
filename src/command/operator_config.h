/* The configuration of a server, as `holdwater init` has written it beside the operator's folder.
 * It has the target of the backups and their keys. */
#pragma once

#include "base/status.h"
#include "cli/arguments.h"

#define OPERATOR_CONFIG_NO_TARGET                                                                  \
    "give TARGET or -c FILE, or source env.sh of the operator's folder"

/* This finds the configuration of the first host that has one. If neither --operator-dir nor
 * HOLDWATER_OPERATOR_DIR names a folder, it takes that of own_server.h, or gives ERR_NOT_FOUND.
 * After another failure out_error has the reason. */
MUST_CHECK Status operator_config_find(const Arguments *arguments, Buf *out_path, Buf *out_error);
