#include "config/example.h"

enum {
    TEXT = 1 << CONF_STRING,
    FLAG = 1 << CONF_BOOL,
    NUMBER = 1 << CONF_INT,
    LIST = 1 << CONF_ARRAY,
    BLOCK = 1 << CONF_MAP,
};

static const struct {
    const char *names;
    unsigned types;
    const char *example;
} options[] = {
    {"listen|http|https", TEXT | NUMBER, "\"127.0.0.1:4222\""},
    {"jetstream", BLOCK | FLAG | TEXT, "{ max_file: 10GB }"},
    {"cluster", BLOCK, "{ name: east, port: 6222 }"},
    {"leafnodes|leaf", BLOCK, "{ port: 7422 }"},
    {"websocket|ws", BLOCK, "{ port: 8080, no_tls: true }"},
    {"mqtt", BLOCK, "{ port: 1883 }"},
    {"redis", BLOCK, "{ port: 6379 }"},
    {"s3", BLOCK, "{ port: 9000 }"},
    {"backup", BLOCK, "{ to: \"/var/backups/holdwater\" }"},
    {"buckets", LIST, "[photos, { name: config, kind: kv }]"},
    {"authorization", BLOCK, "{ user: app, password: $PASSWORD }"},
    {"monitor_auth", BLOCK, "{ token: $MONITOR_TOKEN }"},
    {"remotes", LIST, "[{ url: \"nats://hub:7422\" }]"},
    {"users", LIST, "[{ user: app, password: $APP_PASSWORD }]"},
    {"permissions|default_permissions", BLOCK, "{ publish: \"orders.>\" }"},
    {"publish|subscribe", TEXT | LIST | BLOCK, "[\"orders.>\"]"},
    {"exports", LIST, "[{ stream: \"orders.>\" }]"},
    {"imports", LIST, "[{ stream: { account: SHOP, subject: \"orders.>\" } }]"},
    {"operator", TEXT | LIST, "\"operator.jwt\""},
    {"server_tags", TEXT | LIST, "[\"zone:a\"]"},
};

const char *example_instead_of(const ConfValue *value) {
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++)
        for (Slice names = slice_of_text(options[i].names), name; slice_cut(&names, '|', &name);)
            if (slice_equal_ignoring_case(name, value->key))
                return options[i].types & 1u << value->type ? NULL : options[i].example;
    return NULL;
}
