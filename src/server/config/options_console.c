/* The console's options. */
#include "server/config/directive.h"

void read_console(OptionsReader *reader, const ConfValue *value, void *target) {
    ConsoleMode *mode = target;
    bool is_on;
    if (reader_flag(reader, value, &is_on))
        *mode = is_on ? CONSOLE_ON : CONSOLE_OFF;
}

void read_console_hosts(OptionsReader *reader, const ConfValue *value, void *target) {
    TextList *hosts = target;
    if (!reader_texts(reader, value, hosts))
        return;
    for (size_t i = 0; i < hosts->count; i++) {
        Slice host = hosts->at[i];
        bool is_name = host.len > 0;
        for (const char *other = ":/*, "; *other; other++)
            is_name = is_name && slice_find(host, *other) == host.len;
        if (!is_name)
            reader_fail(reader, value,
                        "console_hosts: \"%.*s\" is no host name; expected one without scheme, "
                        "port or wildcard, such as \"state.example.com\"",
                        SLICE_ARG(host));
    }
}
