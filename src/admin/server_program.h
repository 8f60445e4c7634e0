/* Runs holdwater, which lies beside this program, for what needs the server's code. */
#pragma once

#include <stdio.h>
#include <sys/types.h>

/* words: its command line, which ends with NULL. Returns 0 or an errno. The caller closes the
 * output and waits for the child, if they are set, also after a failure. */
int server_program_start(const char *const *words, pid_t *out_child, FILE **out_output);
