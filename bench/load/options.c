#include "options.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "measure.h"

Options options = {
    .storage = "memory",
    .name = "b",
    .ack = "explicit",
    .keys = 1000,
    .size = 128,
    .conns = 1,
    .pubs = 1,
    .subs = 1,
    .subjects = 1,
    .window = 1,
    .replicas = 1,
    .batch = 100,
    .history = 1,
    .watchers = 50,
    .updates = 100,
    .responders = 1,
    .winbytes = 4 << 20,
    .gap_ms = 1,
};

static double number(const char *text) {
    char *end;
    double value = strtod(text, &end);
    if (end == text || *end || !(value >= 0 && value <= INT_MAX))
        die("%s is not a number from 0 to %d", text, INT_MAX);
    return value;
}

static void add_server(char *text) {
    const char *host = strsep(&text, ":");
    struct in_addr address;
    if (!text || inet_pton(AF_INET, host, &address) != 1 || options.server_count == SERVERS_MAX)
        die("-s takes up to %d of IP:PORT", SERVERS_MAX);
    options.host[options.server_count] = host;
    options.port[options.server_count++] = (int)number(text);
}

static void add_pid(char *text) {
    if (options.pid_count == SERVERS_MAX)
        die("--pid takes up to %d processes", SERVERS_MAX);
    options.pids[options.pid_count++] = (int)number(text);
}

typedef struct Option {
    const char *name;
    const char **text;
    uint64_t *count;
    double *real;
    int *small;
    bool *flag;
    void (*add)(char *item);
} Option;

static const Option table[] = {
    {"-s", .add = add_server},
    {"--pid", .add = add_pid},
    {"-w", .text = &options.workload},
    {"--gap", .real = &options.gap_ms},
    {"--storage", .text = &options.storage},
    {"--ack", .text = &options.ack},
    {"--name", .text = &options.name},
    {"--n", .count = &options.n},
    {"--warm", .count = &options.warm},
    {"--keys", .count = &options.keys},
    {"--after", .count = &options.after},
    {"--winbytes", .count = &options.winbytes},
    {"--time", .real = &options.time},
    {"--rate", .real = &options.rate},
    {"--hold", .real = &options.hold},
    {"--window", .small = &options.window},
    {"--size", .small = &options.size},
    {"--conns", .small = &options.conns},
    {"--pubs", .small = &options.pubs},
    {"--subs", .small = &options.subs},
    {"--subjects", .small = &options.subjects},
    {"--groups", .small = &options.groups},
    {"--replicas", .small = &options.replicas},
    {"--batch", .small = &options.batch},
    {"--history", .small = &options.history},
    {"--watchers", .small = &options.watchers},
    {"--updates", .small = &options.updates},
    {"--responders", .small = &options.responders},
    {"--spread", .flag = &options.spread},
    {"--core", .flag = &options.core},
    {"--seqkeys", .flag = &options.seqkeys},
    {"--reuse", .flag = &options.reuse},
    {"--tls", .flag = &options.tls},
    {"--user", .text = &options.user},
    {"--password", .text = &options.password},
    {"--spin", .flag = &options.spin},
};

static const Option *find(const char *name) {
    for (size_t i = 0; i < sizeof table / sizeof *table; i++)
        if (strcmp(table[i].name, name) == 0)
            return &table[i];
    die("unknown option %s", name);
}

void options_parse(char **words) {
    for (; *words; words++) {
        const Option *option = find(*words);
        if (option->flag) {
            *option->flag = true;
            continue;
        }
        char *text = *++words;
        if (!text)
            die("%s needs a value", option->name);
        if (option->text)
            *option->text = text;
        else if (option->count)
            *option->count = (uint64_t)number(text);
        else if (option->real)
            *option->real = number(text);
        else if (option->small)
            *option->small = (int)number(text);
        else
            while (text)
                option->add(strsep(&text, ","));
    }
    if (!options.workload || !options.server_count)
        die("usage: loadgen -w WORKLOAD -s IP:PORT[,...] [--pid PID[,...]] [options]");
    if (!options.keys || !options.conns || !options.pubs || !options.subjects || !options.window)
        die("--keys, --conns, --pubs, --subjects and --window must be at least 1");
    if (strlen(options.name) > 32)
        die("--name has at most 32 characters");
}
