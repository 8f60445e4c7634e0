#include "cli/commands.h"

#include <string.h>

/* clang-format off */
#define FLAGS(...) .flags = (const CommandFlag[]){__VA_ARGS__, {0}}
#define WORDS(least, most) .words_min = (least), .words_max = (most)

#define JSON_FLAG {"json", NULL, "Print the result as JSON"}
#define KEY_FILE_FLAG {"key-file", "FILE", "The key of an encrypted store (HOLDWATER_KEY)"}
#define HISTORY_FLAG {"history", "ID", "Which history, if the backups have several"}
#define AT_FLAG {"at", "TIME", "As it was then, such as 2026-12-01T09:00:00Z"}
#define WORK_DIR_FLAG {"work-dir", "DIR", "For temporary stores (TMPDIR, or /var/tmp)"}
#define OPERATOR_DIR_FLAG \
    {"operator-dir", "DIR", "The folder \"operator\" that init wrote (HOLDWATER_OPERATOR_DIR)"}
#define SERVER_FLAG {"server", "URLS", "Where to connect, separated by commas (NATS_URL)"}
#define SECRET_OUT_FLAG \
    {"out", "FILE", "Write the secret to this new file, which only you can read. It never overwrites"}
#define ASK_FLAGS {"dry-run", NULL, "Only show what it would do"}, {"force", NULL, "Do not ask"}
#define TLS_FLAGS(prefix)                                  \
    {prefix "tlsca", "FILE", "The CA of the servers"},     \
    {prefix "tlscert", "FILE", "A client certificate"},    \
    {prefix "tlskey", "FILE", "The key of that certificate"}
#define LOGIN_FLAGS(prefix)                                \
    {prefix "creds", "FILE", "A credentials file"},        \
    {prefix "nkey", "FILE", "An NKey seed"},               \
    TLS_FLAGS(prefix)

#define RELEASED_LOGIN "operator-dir server creds nkey tlsca tlscert tlskey "
#define RELEASED_SIDES \
    "from to from-tlsca from-tlscert from-tlskey to-tlsca to-tlscert to-tlskey to-creds to-nkey "

#define NEEDS_SYSTEM_USER "It needs a user of the system account."
#define STORE_EXIT_CODES "Exit code: 0 done; 1 done, but something is corrupt or missing; 2 not done."

static const FlagGroup GRANTS = {
    "Grants of a key",
    FLAGS({"kv", "BUCKET:ACCESS", "A key-value bucket"},
          {"bucket", "BUCKET:ACCESS", "An object bucket. a or ra writes to a versioned one by S3, but cannot delete versions"},
          {"stream", "STREAM:ACCESS", "A stream. With r the key uses only its own consumers, with rw all. Publishing needs --pub"},
          {"pub", "SUBJECT", "Publish, and send requests"},
          {"sub", "SUBJECT", "Subscribe, and answer requests"},
          {"redis", "BUCKET", "A key-value bucket with rwo, as the key's own Redis database. The first is database 0, with its channels"}),
    "Each is repeatable. ACCESS is r, w, rw, or rwo to configure and delete it too."};

static const FlagGroup LOGIN = {
    "Login options",
    FLAGS(OPERATOR_DIR_FLAG, LOGIN_FLAGS("")),
    "Without the folder, the defaults are NATS_USER and NATS_PASSWORD, NATS_TOKEN, NATS_CREDS, "
    "NATS_NKEY, NATS_CA, NATS_CERT and NATS_KEY, and then the server's configuration in "
    "HOLDWATER_CONFIG or of process 1."};

static const FlagGroup TARGET = {
    "Target options",
    FLAGS({"config", "FILE", "Or -c: take TARGET, DIR, the key and these options from a server's "
                             "configuration", "c"},
          {"from", "SERVER", "Whose backups", "server"},
          {"endpoint", "URL", "The S3 service (AWS_ENDPOINT_URL)"},
          {"s3-region", "NAME", "Its region (AWS_REGION)", "region"},
          {"ca-file", "FILE", "Its CA (AWS_CA_BUNDLE)"},
          {"credentials-file", "FILE", "Its key (AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY)"},
          KEY_FILE_FLAG, JSON_FLAG),
    "TARGET is a folder or s3://BUCKET/PREFIX. " STORE_EXIT_CODES};

static const FlagGroup INIT = {
    "Output options",
    FLAGS({"out", "DIR", "The folder with the cluster's files", .is_required = true},
          {"days", "N", "How long new certificates are valid (730)"})};

const Command COMMANDS[] = {
#define IN_SERVER(run, ...) {__VA_ARGS__},
#define IN_CLIENT(run, ...) {__VA_ARGS__, .is_in_client = true},
#include "cli/commands.def"
    {0},
};
/* clang-format on */

const Command *command_find(const char *name) {
    for (const Command *form = COMMANDS; form->name; form++)
        if (strcmp(form->name, name) == 0)
            return form;
    return NULL;
}

const Command *command_next_form(const Command *form) {
    return form[1].name && strcmp(form[1].name, form->name) == 0 ? form + 1 : NULL;
}

const CommandFlag *command_flag_at(const Command *form, size_t at) {
    const CommandFlag *flag = form->flags;

    for (const FlagGroup *const *group = form->groups;; flag = (*group++)->flags) {
        for (; flag && flag->name; flag++)
            if (at-- == 0)
                return flag;
        if (!*group)
            return NULL;
    }
}

const Command *command_find_by_group(const Command *form, const FlagGroup *group) {
    for (; form->name; form++)
        for (size_t i = 0; form->groups[i]; i++)
            if (form->groups[i] == group)
                return form;
    return NULL;
}
