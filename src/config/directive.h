/* Directive: one row says how one option is called, what values it takes and where they go. A block
 * is a table of rows and a struct; directives_read walks a map of the configuration over them. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/map.h"
#include "config/options.h"
#include "proto/nkey.h"

/* The state of reading one configuration. */
typedef struct OptionsReader {
    Options *options;
    const ConfSource *source;  /* of files that options name; NULL = none can be read */
    Buf *errors, *warnings;    /* lines "file:line:column: text" */
    Map accounts;              /* name -> index + 1 */
    Map users;                 /* name -> ConfValue where it was first */
    Map keys;                  /* the same of users with a key */
    Map64 origins;             /* address of an export, import or S3 login -> its ConfValue */
    size_t account;            /* whose block is being read */
    LeafRemoteOptions *remote; /* that is being read, or NULL */
    const ConfValue *authorization_at;
    bool is_for_other_host; /* its certificates are not here */
} OptionsReader;

typedef enum DirectiveKind {
    DIRECTIVE_BOOL,
    DIRECTIVE_INT,               /* int64_t within min..max, unless both are 0 */
    DIRECTIVE_SIZE,              /* int64_t; a number, or a text with K, M, G or T behind it */
    DIRECTIVE_TEXT,              /* Slice */
    DIRECTIVE_USER,              /* Slice; not empty because a variable is */
    DIRECTIVE_PASSWORD,          /* the same; plain or bcrypt */
    DIRECTIVE_TEXTS,             /* TextList: one text or several; adds */
    DIRECTIVE_DURATION,          /* int64_t ns; a number means seconds, with a warning */
    DIRECTIVE_DURATION_TEXT,     /* int64_t ns; a text only */
    DIRECTIVE_WHAT_HANDLER_SAYS, /* handler reads it */
    DIRECTIVE_IGNORED,  /* accepted without effect, since it has none here; noted when it is set */
    DIRECTIVE_HARMLESS, /* accepted without effect and without a word */
    DIRECTIVE_REFUSED,  /* leaving it out would change behaviour: an error unless it is empty, false
                           or 0 */
} DirectiveKind;

typedef void DirectiveHandler(OptionsReader *reader, const ConfValue *value, void *target);

typedef struct Directive {
    const char *names; /* "pid_file|pidfile": the first one is its name in messages */
    DirectiveKind kind;
    size_t offset; /* in the struct of the block */
    int64_t min, max;
    DirectiveHandler *handler; /* target is the struct plus offset */
    const char *field;  /* a change needs a restart: the name that a reload's refusal gives it */
    DirectiveKind held; /* with a handler and a field: what lies at offset */
} Directive;

typedef struct DirectiveTable {
    const Directive *rows;
    size_t count;
} DirectiveTable;

#define DIRECTIVE_TABLE(rows) ((DirectiveTable){(rows), sizeof(rows) / sizeof((rows)[0])})

/* Unknown keys are errors, unless some variable refers to them. */
void directives_read(OptionsReader *reader, DirectiveTable table, const ConfValue *map,
                     void *target);

/* NULL when unknown; any of its names, without regard to case. */
const Directive *directive_find(DirectiveTable table, Slice name);
/* The first of its names. */
Slice directive_name(const Directive *directive);

/* "file:line:column: text" */
void reader_fail(OptionsReader *reader, const ConfValue *at, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void reader_warn(OptionsReader *reader, const ConfValue *at, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* odd_texts.c: of all values below parent. */
void options_note_odd_texts(Options *options, const ConfValue *parent);
/* This looks at all values below parent too. As a plain token, {{account-hash()}} would silently
 * match other subjects. */
void reader_refuse_account_functions(OptionsReader *reader, const ConfValue *parent);

/* False, empty, zero, "disabled": an option that asks for nothing. */
bool value_asks_nothing(const ConfValue *value);

/* False after an error was noted. A bare 2m, which the language reads as two million, is taken for
 * two minutes, with a warning. */
bool reader_want(OptionsReader *reader, const ConfValue *value, ConfType type);
/* Also in quotes. */
bool reader_integer(OptionsReader *reader, const ConfValue *value, int64_t *out_number);
bool reader_flag(OptionsReader *reader, const ConfValue *value, bool *out_flag);
bool reader_duration(OptionsReader *reader, const ConfValue *value, bool takes_seconds,
                     int64_t *out_ns);
/* A text; from the environment also what looks like a number or the like. */
bool reader_text(OptionsReader *reader, const ConfValue *value, Slice *out_text);
/* Notes an error at the block unless prev_password is empty, or both passwords are plain. */
void reader_check_prev_password(OptionsReader *reader, const ConfValue *block, Slice password,
                                Slice prev_password);
/* Notes an error when the value is a variable that is empty: one that was to keep people out. */
bool reader_is_left_empty(OptionsReader *reader, const ConfValue *value);
/* One text or an array of texts, added to list. */
bool reader_texts(OptionsReader *reader, const ConfValue *value, TextList *list);
/* A map of texts. */
bool reader_pairs(OptionsReader *reader, const ConfValue *value, TextPairs *pairs);
/* "host:port", "[::1]:4222" or a port. */
bool reader_address(OptionsReader *reader, const ConfValue *value, Slice *out_host,
                    int64_t *out_port);
/* Where another server is. */
typedef struct ServerUrl {
    Slice scheme, host, user, password; /* empty = none */
    Slice path;                         /* the same, or "/x" */
    uint16_t port;
    bool has_password;
    const char *hint; /* ends an error message; "" unless the login seems to contain a "/" */
} ServerUrl;
/* port: for a URL without one. False: it is none. out_shown: the part that messages may show. */
bool reader_url(OptionsReader *reader, Slice text, uint16_t port, ServerUrl *out, Slice *out_shown);
/* Without regard to case. */
bool key_is(const ConfValue *value, const char *name);

/* The tables of blocks, for handlers and for options_compare. */
DirectiveTable options_top_table(void);
DirectiveTable options_jetstream_table(void);
DirectiveTable options_websocket_table(void);
DirectiveTable options_mqtt_table(void);
DirectiveTable options_redis_table(void);
DirectiveTable options_s3_table(void);
DirectiveTable options_leafnodes_table(void);
DirectiveTable options_cluster_table(void);
DirectiveTable options_gateway_table(void);

/* Handlers of the files that are named after the blocks. read_auth_timeout: a double, seconds. */
DirectiveHandler read_websocket, read_mqtt, read_redis, read_leafnodes, read_cluster,
    read_auth_timeout, read_leaf_compression, read_cluster_compression, read_accounts,
    read_authorization, read_global_mappings, read_mappings, read_permissions;

/* This fills in the defaults of the redis block, once the host of clients is known. */
void options_finish_redis(Options *options);
/* The users are complete. */
void options_note_redis_logins(Options *options);

/* After command_line_apply: what that says of the cluster. ERR_SYNTAX: text in errors. */
MUST_CHECK Status options_apply_cluster_flags(OptionsReader *reader);

/* options_gateway.c has these. options_resolve_gateway runs when the cluster's name is known. */
DirectiveHandler read_gateway;
void options_resolve_gateway(Options *options);

/* options_s3.c has these. check_s3_logins runs after the command line, which may name a user, and
 * explains an ERR_SYNTAX in errors. options_resolve_s3 fills in the defaults, after those of the
 * top level. */
DirectiveHandler read_s3;
MUST_CHECK Status check_s3_logins(OptionsReader *reader);
void options_resolve_s3(Options *options);
/* When all users are known. */
void options_note_s3_logins(Options *options);

/* options_buckets.c has this, which runs when the accounts are resolved. source has the
 * environment. An ERR_SYNTAX is explained in errors. */
MUST_CHECK Status options_read_buckets(OptionsReader *reader, const ConfSource *source);

/* options_backup.c has this. */
DirectiveHandler read_backup;
void options_note_odd_backup(Options *options);

/* Handlers of options_nkeys.c. read_user_key: at a user's name. */
DirectiveHandler read_user_key, read_leaf_key, read_account_key, read_remote_seed;
/* options_console.c has these. */
DirectiveHandler read_console, read_console_hosts, read_monitor_auth;
/* options_exports.c has these. check_exports runs when all is read without errors, and grants the
 * imports. */
DirectiveHandler read_exports, read_imports;
void check_exports(OptionsReader *reader);
/* options_callout.c has this, which runs when all is read. */
void check_allowed_accounts(OptionsReader *reader);
/* Add to the oddities what starts, but cannot work as it is meant. */
void options_note_odd_operator(Options *options);
void options_note_odd_ocsp(Options *options);
/* options_callout.c has these. */
DirectiveHandler read_callout;
/* options_logins.c has these. read_listener_login reads a listener's authorization block into a
 * ListenerLogin. */
DirectiveHandler read_listener_login, read_proxies;
/* Notes the parts of logins that have no effect, as in nats-server. After the command line. */
void options_note_odd_logins(Options *options);
/* False without a key, after an error was noted unless it is just empty. whose: "a user". */
bool reader_public_key(OptionsReader *reader, const ConfValue *value, NkeyKind kind,
                       const char *whose, Slice *out_key);
/* map: the entry of a user with a key. False after an error was noted. */
bool reader_check_key_user(OptionsReader *reader, const ConfValue *map);

/* Handlers of options_operator.c. */
DirectiveHandler read_operator_again, read_trusted_keys, read_resolver, read_preload, read_pinned;
/* Before anything else is read: an operator may name the system account. */
void reader_operators(OptionsReader *reader);

/* Handlers of a tls block: for a listener, for connecting to another server, and for both. */
DirectiveHandler read_tls, read_remote_tls, read_link_tls;
/* options_ocsp.c has these. */
DirectiveHandler read_ocsp, read_ocsp_peer, read_ocsp_cache;

/* Adds it when it is new. */
size_t reader_account(OptionsReader *reader, Slice name);
/* Checks of the authorization block that need to know everything. */
void check_authorization(OptionsReader *reader);

/* "write_timeout", which several blocks have: a bool, true for "retry". */
DirectiveHandler reader_write_timeout;
