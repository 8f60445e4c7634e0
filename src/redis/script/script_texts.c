#include "redis/script/script_texts.h"

#include "base/ascii.h"
#include "base/list.h"
#include "base/map.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "io/lock.h"
#include "io/memory_use.h"
#include "object/digests.h"

enum {
    MEMORY_PARTS = 32,
    /* A text counts as so much more than its bytes. That bounds their number too. */
    TEXT_EXTRA_BYTES = 1024,
};

typedef struct Text {
    Link link;
    ScriptSha sha;
    bool is_loaded;
    int64_t added_ns;
    Shared *bytes;
} Text;

typedef struct Scope {
    Map texts;
    List by_use[2]; /* Text.is_loaded is the index. The least recently used text is first. */
    size_t bytes;
    Slice name;
    char name_bytes[];
} Scope;

static Lock lock = LOCK_INITIALIZER;
static Map scopes;
static size_t total_bytes;
static AtomicCount are_refused;

void scripts_allow(bool are_allowed) {
    atomic_count_set(&are_refused, !are_allowed);
}

bool scripts_are_allowed(void) {
    return !atomic_count_get(&are_refused);
}

/* A bucket's name has no blank, so no two scopes are alike. */
Slice script_scope(Arena *arena, const Account *account, Slice first_bucket) {
    const Slice name = account_name(account);
    const size_t len = first_bucket.len + 1 + name.len;
    char *scope = arena_alloc(arena, len);

    (void)bytes_put(bytes_put(bytes_put(scope, first_bucket), LIT(" ")), name);
    return slice_from(scope, len);
}

ScriptSha script_sha_of(Slice text) {
    Digests digests;
    ScriptSha sha;

    digests_of(text, DIGEST_BIT(DIGEST_SHA1), &digests);
    for (size_t i = 0; i < sizeof sha.hex; i++)
        sha.hex[i] = "0123456789abcdef"[digests.bytes[DIGEST_SHA1][i / 2] >> (i % 2 ? 0 : 4) & 15];
    return sha;
}

bool script_sha_parse(Slice text, ScriptSha *out_sha) {
    if (text.len != sizeof out_sha->hex)
        return false;
    for (size_t i = 0; i < text.len; i++)
        out_sha->hex[i] = ascii_lower(text.ptr[i]);
    return true;
}

static Text *use(Scope *scope, const ScriptSha *sha, bool is_loaded) {
    Text *text = scope ? map_get(&scope->texts, script_sha_slice(sha)) : NULL;

    if (text) {
        text->is_loaded |= is_loaded;
        list_remove(&text->link);
        list_push_back(&scope->by_use[text->is_loaded], &text->link);
    }
    return text;
}

Shared *script_texts_find(Slice scope, const ScriptSha *sha) {
    lock_take(&lock);
    const Text *text = use(map_get(&scopes, scope), sha, false);
    Shared *bytes = text ? shared_ref(text->bytes) : NULL;
    lock_give(&lock);
    return bytes;
}

/* False means that this was its last text, and the scope is freed. */
static bool drop(Scope *scope, Text *text) {
    const size_t bytes = shared_len(text->bytes) + TEXT_EXTRA_BYTES;

    list_remove(&text->link);
    (void)map_remove(&scope->texts, script_sha_slice(&text->sha));
    shared_unref(text->bytes);
    mem_free(text);
    total_bytes -= bytes;
    scope->bytes -= bytes;
    if (scope->bytes)
        return true;
    (void)map_remove(&scopes, scope->name);
    map_done(&scope->texts);
    mem_free(scope);
    return false;
}

static void drop_oldest(Scope *scope) {
    const List *list = &scope->by_use[list_is_empty(&scope->by_use[false])];
    (void)drop(scope, CONTAINER_OF(list->next, Text, link));
}

static Scope *largest_scope(void) {
    Scope *largest = NULL;
    Slice name;
    void *scope;

    for (size_t i = 0; map_next(&scopes, &i, &name, &scope);)
        if (!largest || ((Scope *)scope)->bytes > largest->bytes)
            largest = scope;
    return largest;
}

static Scope *make_room(Slice name, size_t bytes, size_t total_max) {
    Scope *scope;

    while ((scope = map_get(&scopes, name)) && scope->bytes + bytes > SCRIPT_SCOPE_BYTES_MAX)
        drop_oldest(scope);
    while (total_bytes + bytes > total_max && (scope = largest_scope()))
        drop_oldest(scope);
    scope = map_get(&scopes, name);
    if (scope)
        return scope;
    scope = mem_zalloc(sizeof *scope + name.len);
    scope->name = bytes_keep(&(char *){scope->name_bytes}, name);
    list_init(&scope->by_use[false]);
    list_init(&scope->by_use[true]);
    (void)map_put(&scopes, scope->name, scope);
    return scope;
}

void script_texts_add(Slice name, const ScriptSha *sha, Slice bytes, bool is_loaded) {
    const int64_t now_ns = clock_wall_ns();

    lock_take(&lock);
    Text *known = use(map_get(&scopes, name), sha, is_loaded);
    if (known)
        known->added_ns = now_ns;
    lock_give(&lock);
    if (known)
        return;
    const size_t part = memory_use().limit / MEMORY_PARTS, size = bytes.len + TEXT_EXTRA_BYTES;
    Text *text = mem_alloc(sizeof *text);
    *text = (Text){
        .sha = *sha, .is_loaded = is_loaded, .added_ns = now_ns, .bytes = shared_new(bytes.len)};
    (void)bytes_put(shared_bytes(text->bytes), bytes);

    lock_take(&lock);
    if (use(map_get(&scopes, name), sha, is_loaded)) { /* Another thread was faster. */
        shared_unref(text->bytes);
        mem_free(text);
    } else {
        Scope *scope =
            make_room(name, size, part > SCRIPT_SCOPE_BYTES_MAX ? part : SCRIPT_SCOPE_BYTES_MAX);
        (void)map_put(&scope->texts, script_sha_slice(&text->sha), text);
        list_push_back(&scope->by_use[is_loaded], &text->link);
        scope->bytes += size;
        total_bytes += size;
    }
    lock_give(&lock);
}

void script_texts_flush(Slice name, int64_t before_ns) {
    Slice sha;
    void *text;

    lock_take(&lock);
    Scope *scope = map_get(&scopes, name);
    for (size_t i = 0; scope && map_next(&scope->texts, &i, &sha, &text);)
        if (((Text *)text)->added_ns < before_ns && !drop(scope, text))
            break;
    lock_give(&lock);
}
