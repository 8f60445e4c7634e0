#include "admin/terminal.h"

#include <stdio.h>
#include <strings.h>

void terminal_write_bytes(Buf *out, int64_t bytes) {
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double amount = (double)bytes;
    size_t unit = 0;

    for (; amount >= 1024 && unit + 1 < sizeof units / sizeof units[0]; unit++)
        amount /= 1024;
    buf_printf(out, "%.*f %s", unit > 0, amount, units[unit]);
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
