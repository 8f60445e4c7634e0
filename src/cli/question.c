#include "cli/question.h"

#include <stdio.h>
#include <strings.h>
#include <unistd.h>

bool terminal_is_attended(void) {
    return isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
}

bool terminal_read_yes(void) {
    char line[64], word[sizeof line];

    (void)fflush(stdout);
    if (fgets(line, sizeof line, stdin) && sscanf(line, "%63s", word) == 1 &&
        strcasecmp(word, "yes") == 0)
        return true;
    (void)putchar('\n');
    return false;
}
