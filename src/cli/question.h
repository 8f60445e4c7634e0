/* The answer to a question that a command has put on stdout. */
#pragma once

/* Both stdin and stdout are a terminal, so that somebody sees the question. */
bool terminal_is_attended(void);
/* Reads a line. False: it is not "yes". */
bool terminal_read_yes(void);
