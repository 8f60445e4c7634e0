/* A text that begins with "{config_dir}/" is a path below the folder of the file that it is in.
 * Other relative paths begin at the working directory, as in nats-server. */
#pragma once

#include "base/arena.h"
#include "proto/conf.h"

/* Makes all such texts below parent absolute paths, which are in arena. */
void config_dir_expand(const ConfValue *parent, Arena *arena);
