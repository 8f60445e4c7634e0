/* operator/deploy.sh brings the hosts' folders to the hosts. It is this folder's deploy.sh, below
 * the few settings that differ between clusters. */
#pragma once

#include "command/init/settings.h"

#define INIT_DEPLOY_SCRIPT "deploy.sh"

/* Whether the script changes the systemd unit, so that the server may write to its backup folder,
 * or to any of its folders. */
bool deploy_script_has_backup_folder(const InitSettings *settings);
bool deploy_script_allows_folders(const InitSettings *settings);
void deploy_script_write(Buf *out, const InitSettings *settings);
