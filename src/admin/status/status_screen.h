/* A status report as text. It has a bounded number of lines, however large the cluster is. */
#pragma once

#include "admin/side.h"

/* operator_dir may be NULL. */
void status_screen_write(Buf *out, const json_t *report, const char *operator_dir);
