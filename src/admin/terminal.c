#include "admin/terminal.h"

void terminal_write_bytes(Buf *out, int64_t bytes) {
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    double amount = (double)bytes;
    size_t unit = 0;

    for (; amount >= 1024 && unit + 1 < sizeof units / sizeof units[0]; unit++)
        amount /= 1024;
    buf_printf(out, "%.*f %s", unit > 0, amount, units[unit]);
}
