/* The options of the console, and the login of its port. */
#include "config/directive.h"
#include "proto/conf_password.h"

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

void read_monitor_auth(OptionsReader *reader, const ConfValue *value, void *target) {
    enum { TOKEN_BYTES_MAX = 512 }; /* so that its header is read whole */
    static const Directive rows[] = {{"token", DIRECTIVE_USER, 0, 0, 0, NULL, NULL, 0}};
    const Slice *token = target;
    const size_t errors_before = reader->errors->len;
    directives_read(reader, DIRECTIVE_TABLE(rows), value, target);
    bool is_valid = token->len > 0 && token->len <= TOKEN_BYTES_MAX &&
                    conf_password_kind(*token) == PASSWORD_PLAIN;
    for (size_t i = 0; i < token->len; i++)
        is_valid = is_valid && token->ptr[i] > ' ' && token->ptr[i] <= '~';
    if (!is_valid && reader->errors->len == errors_before)
        reader_fail(reader, value,
                    "monitor_auth needs a token of 1 to %d ASCII characters without spaces, "
                    "which is not a bcrypt hash",
                    TOKEN_BYTES_MAX);
}
