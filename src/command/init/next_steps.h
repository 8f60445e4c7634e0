/* What `holdwater init` prints when it has written the folder dir. Indented lines are commands. */
#pragma once

#include "command/init/secrets.h"

void next_steps_write_created(Buf *out, const InitSettings *settings, Slice dir);
void next_steps_write_added(Buf *out, const InitSettings *settings, Slice dir,
                            const InitSettings *before);
void next_steps_write_replaced(Buf *out, const InitSettings *settings, Slice dir,
                               const InitSettings *before);
void next_steps_write_removed(Buf *out, const InitSettings *settings, Slice dir,
                              const InitSettings *before);
void next_steps_write_region(Buf *out, const InitSettings *settings, Slice dir,
                             const InitSettings *before);
/* Writes nothing unless the backups move to a folder that the running servers cannot write to. */
void next_steps_write_backup_folder(Buf *out, const InitSettings *settings,
                                    const InitSettings *before);
void next_steps_write_updated(Buf *out, const InitSettings *settings, Slice dir,
                              const InitSettings *before);
void next_steps_write_rotated(Buf *out, const InitSettings *settings, Slice dir, SecretSet rotated);
void next_steps_write_renewed(Buf *out, const InitSettings *settings, Slice dir);
