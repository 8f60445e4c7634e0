/* The commands that repair a server or a cluster. Each returns the exit code: 0 done; 1 done, but
 * something is left; 2 not done. */
#pragma once

#include "cli/arguments.h"

int accept_loss_command_run(const Arguments *arguments);
int cancel_move_command_run(const Arguments *arguments);
int evacuate_command_run(const Arguments *arguments);
int give_up_command_run(const Arguments *arguments);
int give_up_server_command_run(const Arguments *arguments);
int remove_server_command_run(const Arguments *arguments);
int rescue_command_run(const Arguments *arguments);
int scale_command_run(const Arguments *arguments);
int scrub_command_run(const Arguments *arguments);
