/* Builds Credentials from the options, and frees them. */
#include <string.h>

#include "auth/credentials_private.h"
#include "auth/secret.h"
#include "auth/trust.h"
#include "base/mem.h"
#include "io/atomic_count.h"

static AtomicCount last_id;

static Slice copy(Slice slice) {
    return slice_from(mem_copy(slice.ptr, slice.len), slice.len);
}

static void done_user(AuthUser *user) {
    mem_free((void *)(uintptr_t)user->name.ptr);
    mem_free((void *)(uintptr_t)user->password.ptr);
    mem_free((void *)(uintptr_t)user->prev_password.ptr);
    permissions_free(user->permissions);
}

static void free_user(AuthUser *user) {
    if (!user)
        return;
    done_user(user);
    mem_free(user);
}

static Status make_permissions(const PermissionsOptions *own, const PermissionsOptions *defaults,
                               Buf *out_error, Permissions **out_permissions) {
    const PermissionsOptions *options = own->is_set ? own : defaults;
    if (!options->is_set)
        return OK;
    return permissions_new(options, out_error, out_permissions);
}

static Status add_user(Credentials *credentials, const AuthOptions *options,
                       const UserOptions *from, Buf *out_error) {
    AuthUser *user = mem_zalloc(sizeof *user);
    user->name = copy(from->name);
    user->has_key = from->has_key;
    user->needs_proxy = from->needs_proxy;
    /* The no_auth_user needs no certificate. */
    user->needs_certificate =
        from->needs_certificate && !slice_equal(from->name, options->no_auth_user);
    user->password = copy(from->password);
    user->prev_password = copy(from->prev_password);
    user->account = from->account;
    user->connections = from->connections;
    Status status = make_permissions(&from->permissions, &options->default_permissions, out_error,
                                     &user->permissions);
    if (status != OK) {
        free_user(user);
        return status;
    }
    if (options->callout && user->account == options->callout->account &&
        callout_spares(options->callout, user->name))
        callout_guard(&user->permissions, false);
    Map *users = user->has_key ? &credentials->keys : &credentials->users;
    free_user(map_put(users, user->name, user));
    return OK;
}

static void keep_callout(Credentials *credentials, const CalloutOptions *from) {
    Arena *arena = credentials->arena;
    credentials->callout = (CalloutOptions){
        .issuer = arena_copy(arena, from->issuer),
        .account = from->account,
        .users = claim_list_copy(arena, from->users.at, from->users.count),
        .xkey = arena_copy(arena, from->xkey),
        .delegated_count = from->delegated_count,
        .accounts = claim_list_copy(arena, from->accounts.at, from->accounts.count),
    };
    if (from->delegated_count) {
        size_t bytes = from->delegated_count * sizeof *from->delegated;
        credentials->callout.delegated = memcpy(arena_alloc(arena, bytes), from->delegated, bytes);
    }
}

static Status fill_login(Credentials *credentials, const AuthOptions *options,
                         const ListenerLogin *from, Buf *out_error, Login *login) {
    static const PermissionsOptions none;
    if (from->no_auth_user.len &&
        !(login->no_auth_user = auth_find(credentials, from->no_auth_user))) {
        if (out_error)
            buf_printf(out_error,
                       "no_auth_user: \"%.*s\" not present as user or nkey in authorization "
                       "block or account configuration",
                       SLICE_ARG(from->no_auth_user));
        return ERR_NOT_FOUND;
    }
    if (from->token.len == 0 && from->user.len == 0)
        return OK;
    login->own.name = copy(from->token.len ? LIT("") : from->user);
    login->own.password = copy(from->token.len ? from->token : from->password);
    login->own.needs_proxy = options->needs_proxy;
    return make_permissions(&none, &options->default_permissions, out_error,
                            &login->own.permissions);
}

static Status check_key_jwt(Slice jwt, Buf *why) {
    Arena *arena = arena_new_small();
    UserClaims claims;
    buf_append_lit(why, "its jwt is not a user's: ");
    const Status status = claims_read_user(jwt, arena, why, &claims);
    arena_free(arena);
    return status == OK ? OK : ERR_SYNTAX;
}

static Status check_key(const Credentials *credentials, const AccessKey *key, Buf *why) {
    if (secret_is_hash(key->secret)) {
        buf_append_lit(why, "signatures need the secret itself, not a bcrypt hash");
        return ERR_SYNTAX;
    }
    if (credentials->trust && key->jwt.len)
        return check_key_jwt(key->jwt, why);
    if (credentials->trust)
        buf_append_lit(why, "with an operator it needs a jwt");
    else if (key->jwt.len)
        buf_append_lit(why, "a jwt needs an operator");
    else if (access_key_user(credentials, key))
        return OK;
    else if (key->user.len)
        buf_printf(why, "there is no user \"%.*s\"", SLICE_ARG(key->user));
    else
        buf_append_lit(why, "it needs a user");
    return ERR_NOT_FOUND;
}

static Status add_key(Credentials *credentials, const AccessKey *from, Buf *out_error) {
    Arena *arena = credentials->arena;
    AccessKey *key = arena_alloc(arena, sizeof *key);
    *key = (AccessKey){.id = arena_copy(arena, from->id),
                       .secret = arena_copy(arena, from->secret),
                       .user = arena_copy(arena, from->user),
                       .buckets = arena_copy(arena, from->buckets),
                       .jwt = arena_copy(arena, slice_trim(from->jwt))};
    Buf why = {0};
    const Status status = check_key(credentials, key, &why);
    if (status == OK)
        (void)map_put(&credentials->access_keys, key->id, key);
    else if (out_error)
        buf_printf(out_error, "s3 key \"%.*s\": %s", SLICE_ARG(key->id), buf_text(&why));
    buf_done(&why);
    return status;
}

static Status fill(Credentials *credentials, const AuthOptions *options, Buf *out_error) {
    const ListenerLogin top = {.token = options->token, .no_auth_user = options->no_auth_user};
    credentials->arena = arena_new_small();
    credentials->anonymous.account = options->open_account;
    credentials->proxies =
        claim_list_copy(credentials->arena, options->proxies, options->proxy_count);
    for (size_t i = 0; i < options->user_count; i++) {
        Status status = add_user(credentials, options, &options->users[i], out_error);
        if (status != OK)
            return status;
    }
    credentials->trust = options->trust ? trust_ref(options->trust) : NULL;
    if (options->callout)
        keep_callout(credentials, options->callout);
    credentials->is_required =
        options->trust || options->callout || options->user_count > 0 || options->token.len > 0;
    Status status = fill_login(credentials, options, &top, out_error, &credentials->top);
    for (size_t i = 0; i < AUTH_LISTENERS && status == OK; i++)
        status = fill_login(credentials, options, &options->listeners[i], out_error,
                            &credentials->listeners[i]);
    for (size_t i = 0; i < options->access_key_count && status == OK; i++)
        status = add_key(credentials, &options->access_keys[i], out_error);
    return status;
}

Status credentials_new(const AuthOptions *options, Buf *out_error, Credentials **out_credentials) {
    Credentials *credentials = mem_zalloc(sizeof *credentials);
    Status status = fill(credentials, options, out_error);
    if (status != OK) {
        credentials_free(credentials);
        return status;
    }
    credentials->id = atomic_count_add(&last_id, 1);
    *out_credentials = credentials;
    return OK;
}

uint64_t credentials_id(const Credentials *credentials) {
    return credentials->id;
}

static void free_users(Map *users) {
    Slice name;
    void *user;
    for (size_t i = 0; map_next(users, &i, &name, &user);)
        free_user(user);
    map_done(users);
}

void credentials_free(Credentials *credentials) {
    if (!credentials)
        return;
    free_users(&credentials->users);
    free_users(&credentials->keys);
    map_done(&credentials->access_keys);
    trust_unref(credentials->trust);
    arena_free(credentials->arena);
    done_user(&credentials->top.own);
    for (size_t i = 0; i < AUTH_LISTENERS; i++)
        done_user(&credentials->listeners[i].own);
    mem_free(credentials);
}
