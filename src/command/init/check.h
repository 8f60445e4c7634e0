/* Reads each host's configuration as its server will, before any file is written. */
#pragma once

#include "command/init/files.h"

/* This fails on what `holdwater -t` or a start would refuse, and adds their warnings to
 * init->warnings. It loads no certificate. Where a configuration needs a variable or a file that
 * only the host has, most faults are warnings. */
MUST_CHECK Status init_check_hosts(Init *init);
