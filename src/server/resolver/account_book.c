#include "server/resolver/account_book.h"

#include <openssl/evp.h>

#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/sort.h"
#include "base/vec.h"
#include "config/import_grants.h"
#include "io/clock.h"

/* The bus numbers accounts in 16 bits, and those of the configuration take numbers too. */
enum { ENTRIES_MAX = 65000 };

typedef struct Entry {
    char key[NKEY_TEXT_LEN + 1];
    AccountJwt *token;              /* NULL: it was removed */
    size_t index;                   /* in the accounts of the options; SIZE_MAX until it is there */
    size_t refused, refused_before; /* of its imports; only an increase is logged */
    unsigned age;                   /* calls of account_book_age since its token came */
    uint64_t put_number;            /* of the last account_book_put; 0: its file was evicted */
    uint64_t version;
    int64_t removed_s; /* when the JWT that was removed last was issued */
    bool is_stale;
} Entry;

struct AccountBook {
    Map by_key; /* -> Entry, owned */
    int64_t due_s;
    uint64_t puts;
};

AccountBook *account_book_new(void) {
    return mem_zalloc(sizeof(AccountBook));
}

void account_book_free(AccountBook *book) {
    Slice key;
    void *value;
    if (!book)
        return;
    for (size_t i = 0; map_next(&book->by_key, &i, &key, &value);) {
        Entry *entry = value;
        account_jwt_unref(entry->token);
        mem_free(entry);
    }
    map_done(&book->by_key);
    mem_free(book);
}

AccountBook *account_book_copy(const AccountBook *book) {
    AccountBook *copy = mem_alloc(sizeof *copy);
    Slice key;
    void *value;
    *copy = *book;
    copy->by_key = (Map){0};
    for (size_t i = 0; map_next(&book->by_key, &i, &key, &value);) {
        Entry *entry = mem_alloc(sizeof *entry);
        *entry = *(const Entry *)value;
        if (entry->token)
            (void)account_jwt_ref(entry->token);
        (void)map_put(&copy->by_key, slice_from(entry->key, NKEY_TEXT_LEN), entry);
    }
    return copy;
}

void account_book_restore(AccountBook *book, AccountBook *copy) {
    const AccountBook given_up = *book;
    *book = *copy;
    *copy = given_up;
    account_book_free(copy);
}

/* ---- checks of a JWT ---- */

static bool is_listed(const TextList *list, Slice text) {
    for (size_t i = 0; i < list->count; i++)
        if (slice_equal(list->at[i], text))
            return true;
    return false;
}

bool account_book_is_pinned_out(const OperatorOptions *operators, Slice account) {
    return operators->pinned.count && !is_listed(&operators->pinned, account);
}

static Status check_mappings(const AccountClaims *claims, Buf *error) {
    for (size_t i = 0; i < claims->mapping_count; i++) {
        const ClaimMapping *from = &claims->mappings[i];
        Mapping *mapping = NULL;
        Status status =
            mapping_new(from->from, from->dests, from->count, (Slice){0}, error, &mapping);
        if (status != OK)
            return status;
        mapping_free(mapping);
    }
    return OK;
}

static Status check(const OperatorOptions *operators, const AccountClaims *claims, Slice subject,
                    Buf *error) {
    const char *why = NULL;
    if (subject.len && !slice_equal(subject, claims->jwt.subject))
        why = "subject does not match jwt content";
    else if (!is_listed(&operators->keys, claims->jwt.issuer))
        why = "not signed by a trusted operator";
    else if (account_book_is_pinned_out(operators, claims->jwt.subject))
        why = "not listed as operator pinned account";
    if (why) {
        buf_printf(error, "%s", why);
        return ERR_DENIED;
    }
    return check_mappings(claims, error);
}

Status account_book_read(const OperatorOptions *operators, Slice token, Slice subject,
                         Buf *out_error, AccountJwt **out_token) {
    AccountJwt *read;
    Status status = account_jwt_read(token, out_error, &read);
    if (status != OK)
        return status;
    status = check(operators, &read->claims, subject, out_error);
    if (status == OK)
        *out_token = read;
    else
        account_jwt_unref(read);
    return status;
}

/* ---- entries ---- */

bool account_book_has_room(const AccountBook *book, Slice key) {
    return book->by_key.len < ENTRIES_MAX || map_get(&book->by_key, key);
}

bool account_book_put(AccountBook *book, AccountJwt *token) {
    Slice key = token->claims.jwt.subject;
    Entry *entry = map_get(&book->by_key, key);
    if (!account_book_has_room(book, key)) {
        LOG_ERR("Account is left out:", "%.*s: the server has %d accounts", SLICE_ARG(key),
                ENTRIES_MAX);
        account_jwt_unref(token);
        return false;
    }
    if (!entry) {
        entry = mem_zalloc(sizeof *entry);
        entry->index = SIZE_MAX;
        memcpy(entry->key, key.ptr, NKEY_TEXT_LEN);
        (void)map_put(&book->by_key, slice_from(entry->key, NKEY_TEXT_LEN), entry);
    }
    entry->version++;
    entry->age = 0;
    entry->is_stale = false;
    entry->put_number = ++book->puts;
    if (entry->token && slice_equal(entry->token->text, token->text)) {
        account_jwt_unref(token);
        return false;
    }
    account_jwt_unref(entry->token);
    if (token->claims.data > 0)
        LOG_WARNING("Limit has no effect, as in nats-server:", "account=%s data=%lld", entry->key,
                    (long long)token->claims.data);
    if (token->claims.flaw.len)
        LOG_WARNING("Account JWT is not valid:",
                    "account=%s: %.*s. It stays in use; correct it before the next push",
                    entry->key, SLICE_ARG(token->claims.flaw));
    if (token->claims.ignored.len)
        LOG_WARNING("Part of an account JWT has no effect:", "account=%s: %.*s", entry->key,
                    SLICE_ARG(token->claims.ignored));
    entry->token = token;
    entry->refused = 0;
    return true;
}

bool account_book_remove(AccountBook *book, Slice key) {
    Entry *entry = map_get(&book->by_key, key);
    if (!entry || !entry->token)
        return false;
    entry->version++;
    entry->removed_s = entry->token->claims.jwt.issued_s;
    account_jwt_unref(entry->token);
    entry->token = NULL;
    return true;
}

uint64_t account_book_version(const AccountBook *book, Slice key) {
    const Entry *entry = map_get(&book->by_key, key);
    return entry ? entry->version : 0;
}

int64_t account_book_removed_s(const AccountBook *book, Slice key) {
    const Entry *entry = map_get(&book->by_key, key);
    return entry ? entry->removed_s : 0;
}

void account_book_mark_stale(AccountBook *book, Slice key) {
    Entry *entry = map_get(&book->by_key, key);
    if (entry)
        entry->is_stale = true;
}

bool account_book_is_stale(const AccountBook *book, Slice key) {
    const Entry *entry = map_get(&book->by_key, key);
    return entry && entry->is_stale;
}

const AccountJwt *account_book_find(const AccountBook *book, Slice key) {
    const Entry *entry = map_get(&book->by_key, key);
    return entry ? entry->token : NULL;
}

void account_book_each(const AccountBook *book, void (*each)(void *cookie, const AccountJwt *token),
                       void *cookie) {
    Slice key;
    void *value;
    for (size_t i = 0; map_next(&book->by_key, &i, &key, &value);) {
        const Entry *entry = value;
        if (entry->token)
            each(cookie, entry->token);
    }
}

static bool has_storage(const AccountJetStreamClaims *claims) {
    return claims->memory != 0 || claims->disk != 0;
}

bool account_jwt_has_jetstream(const AccountJwt *token) {
    bool has_any = has_storage(&token->claims.jetstream);
    for (size_t i = 0; i < CLAIM_TIERS; i++)
        has_any |= has_storage(&token->claims.tiers[i]);
    return has_any;
}

void account_book_age(AccountBook *book, AccountEvict *evict, void *cookie) {
    Slice key;
    void *value;
    for (size_t i = 0; map_next(&book->by_key, &i, &key, &value);) {
        Entry *entry = value;
        if (++entry->age == 2 && entry->token && entry->put_number && evict(cookie, entry->token))
            entry->put_number = 0;
    }
}

static int by_put_number(const void *a, const void *b) {
    const Entry *const *left = a, *const *right = b;
    return ((*left)->put_number > (*right)->put_number) -
           ((*left)->put_number < (*right)->put_number);
}

void account_book_trim(AccountBook *book, size_t limit, AccountEvict *evict, void *cookie) {
    VEC(Entry *) kept = {0};
    Slice key;
    void *value;
    for (size_t i = 0; map_next(&book->by_key, &i, &key, &value);) {
        Entry *entry = value;
        if (entry->token && entry->put_number)
            vec_push(&kept, entry);
    }
    size_t excess = kept.len > limit ? kept.len - limit : 0;
    if (excess > 0)
        sort_vec(&kept, by_put_number);
    for (size_t i = 0; i < kept.len && excess > 0; i++) {
        if (evict(cookie, kept.at[i]->token)) {
            kept.at[i]->put_number = 0;
            excess--;
        }
    }
    vec_done(&kept);
}

static void add_to_sum(void *cookie, const AccountJwt *token) {
    uint8_t *sum = cookie;
    unsigned char hash[EVP_MAX_MD_SIZE];
    if (EVP_Digest(token->text.ptr, token->text.len, hash, NULL, EVP_sha256(), NULL) == 1)
        for (size_t i = 0; i < ACCOUNT_BOOK_SUM_BYTES; i++)
            sum[i] ^= hash[i];
}

void account_book_sum(const AccountBook *book, uint8_t out_sum[ACCOUNT_BOOK_SUM_BYTES]) {
    memset(out_sum, 0, ACCOUNT_BOOK_SUM_BYTES);
    account_book_each(book, add_to_sum, out_sum);
}

/* ---- options ---- */

/* For these limits 0 means unlimited, like -1. */
static int64_t unless_zero(int64_t limit) {
    return limit == 0 ? -1 : limit;
}

static AccountJetStreamOptions jetstream_of(const AccountJetStreamClaims *claims, bool dedup) {
    return (AccountJetStreamOptions){
        .max_memory = claims->memory,
        .max_file = claims->disk,
        .max_streams = unless_zero(claims->streams),
        .max_consumers = unless_zero(claims->consumers),
        .max_ack_pending = unless_zero(claims->max_ack_pending),
        .memory_stream_max = unless_zero(claims->memory_stream),
        .file_stream_max = unless_zero(claims->disk_stream),
        .max_bytes_required = claims->max_bytes_required,
        .dedup = dedup,
    };
}

/* With tiers, the account as a whole has no limits. */
static void fill_jetstream(AccountOptions *account, const AccountJwt *token) {
    const AccountClaims *claims = &token->claims;
    static const AccountJetStreamClaims unlimited = {.memory = -1, .disk = -1};
    bool dedup = account->jetstream.dedup;
    account->has_jetstream = account_jwt_has_jetstream(token);
    account->jetstream = jetstream_of(claims->tier_set ? &unlimited : &claims->jetstream, dedup);
    account->tier_set = claims->tier_set;
    for (size_t i = 0; i < CLAIM_TIERS; i++)
        account->tiers[i] = jetstream_of(&claims->tiers[i], dedup);
}

/* The mappings borrow from the token, which the options keep alive through their trust. */
static void fill_mappings(MappingList *list, const AccountClaims *claims) {
    list->len = 0;
    for (size_t i = 0; i < claims->mapping_count; i++) {
        const ClaimMapping *one = &claims->mappings[i];
        vec_push(list, ((MappingOptions){one->from, one->dests, one->count}));
    }
}

/* True: the account's JetStream settings have changed. */
static bool fill_account(Options *options, const AccountJwt *token, size_t index) {
    AccountOptions *account = &options->accounts.at[index];
    const AccountClaims *claims = &token->claims;
    const AccountOptions before = *account;

    account->is_configured = true;
    account->max_connections = claims->connections;
    account->max_leafs = claims->leafs;
    account->max_subs = claims->subs;
    account->max_payload = claims->payload;
    account->trace_dest = claims->trace_dest;
    account->trace_percent = claims->trace_percent;
    fill_jetstream(account, token);
    account->has_jetstream &= index != ACCOUNT_SYSTEM;
    fill_mappings(&account->mappings, claims);
    options_map_domain(options, account);
    account->exports = claims->exports;
    account->imports = claims->imports;
    return !options_keep_account_jetstream(&before, account);
}

/* Clears what a removed account borrowed from its token. */
static void empty_account(AccountOptions *account) {
    vec_clear(&account->mappings);
    account->trace_dest = (Slice){0};
    account->exports = (ExportList){0};
    account->imports = (ImportList){0};
}

typedef struct Refusals {
    const AccountBook *book;
    const Options *options;
} Refusals;

static void log_refusal(void *cookie, const ImportRefusal *refusal) {
    const Refusals *all = cookie;
    Slice importer = all->options->accounts.at[refusal->account].name;
    Slice reason = refusal->reason.len ? refusal->reason : LIT("the exporter is not known");
    Entry *entry = map_get(&all->book->by_key, importer);
    if (entry && ++entry->refused > entry->refused_before)
        LOG_WARNING("Import is not in effect:", "account=%.*s exporter=%.*s subject=%.*s: %.*s",
                    SLICE_ARG(importer), SLICE_ARG(refusal->import->account),
                    SLICE_ARG(refusal->import->remote), SLICE_ARG(reason));
}

int64_t account_book_due_s(const AccountBook *book) {
    return book->due_s;
}

/* The account's index if the options have its name already: the system account, or one of an
 * earlier configuration. Else the next free one. */
static size_t find_index(const Options *options, size_t earlier, Slice key, bool *out_is_new) {
    size_t index = 0;
    while (index < earlier && !slice_equal(options->accounts.at[index].name, key))
        index++;
    *out_is_new = index == earlier;
    return *out_is_new ? options->accounts.len : index;
}

bool account_book_awaits_system(const AccountBook *book, const Options *options) {
    return operator_is_set(&options->operators) &&
           options->operators.resolver.kind != RESOLVER_MEMORY &&
           nkey_is_public(options->system_account, NKEY_ACCOUNT) &&
           !account_book_find(book, options->system_account);
}

bool account_book_apply(AccountBook *book, Options *options) {
    const OperatorOptions *operators = &options->operators;
    const size_t earlier = options->accounts.len;
    bool is_rearranged = false;
    Slice key;
    void *value;

    if (!operator_is_set(operators))
        return false;
    options->accounts.at[ACCOUNT_GLOBAL].has_jetstream =
        false; /* with operators, no client is in it */
    for (size_t i = 0; map_next(&book->by_key, &i, &key, &value);) {
        Entry *entry = value;
        bool is_new = false;
        if (entry->index >= options->accounts.len)
            entry->index = find_index(options, earlier, key, &is_new);
        if (is_new)
            vec_push(&options->accounts,
                     account_options_unlimited(arena_copy(options->arena, key)));
        is_rearranged |= is_new;
        if (entry->token)
            is_rearranged |= fill_account(options, entry->token, entry->index);
        else
            empty_account(&options->accounts.at[entry->index]);
        entry->refused_before = entry->refused;
        entry->refused = 0;
    }
    AccountJwt **tokens = mem_zalloc((options->accounts.len + 1) * sizeof *tokens);
    for (size_t i = 0; map_next(&book->by_key, &i, &key, &value);) {
        const Entry *entry = value;
        tokens[entry->index] = account_book_is_pinned_out(operators, key)
                                   ? NULL
                                   : entry->token; /* a reload may have pinned it out */
    }
    AccountJwt *stand_in = NULL;
    if (account_book_awaits_system(book, options))
        tokens[ACCOUNT_SYSTEM] = stand_in =
            account_jwt_stand_in(options->system_account, operators->keys.at[0]);
    const TrustOptions trust = {.issuers = operators->keys.at,
                                .issuer_count = operators->keys.count,
                                .strict_issuers = operators->strict_keys.at,
                                .strict_issuer_count = operators->strict_keys.count,
                                .accounts = tokens,
                                .account_count = options->accounts.len,
                                .is_configured = operators->resolver.kind == RESOLVER_MEMORY,
                                .sentinel = operators->sentinel};
    Trust *before = options->trust;
    options->trust = trust_new(&trust);
    trust_unref(before);
    account_jwt_unref(stand_in);
    mem_free(tokens);
    book->due_s = options_grant_imports(options, clock_wall_ns() / NS_PER_S, log_refusal,
                                        &(Refusals){book, options});
    return is_rearranged;
}
