/* The servers that this one connects to, as the configuration and its reloads name them. */
#include "base/slice_list.h"
#include "leafnode/leaf_remote.h"

LeafRemotes *leaf_remotes_new(Leafnodes *main) {
    LeafRemotes *remotes = mem_zalloc(sizeof *remotes);
    remotes->main = main;
    return remotes;
}

void leaf_remote_free(LeafRemote *remote) {
    timer_cancel(remote->remotes->main->home, &remote->timer);
    timer_cancel(remote->remotes->main->home, &remote->migrate_timer);
    vec_done(&remote->urls);
    tls_context_unref(remote->options.tls.context);
    arena_free(remote->arena);
    arena_free(remote->told);
    mem_free(remote->print);
    mem_free(remote);
}

void leaf_remotes_free(LeafRemotes *remotes) {
    for (size_t i = 0; i < remotes->all.len; i++)
        leaf_remote_free(remotes->all.at[i]);
    vec_done(&remotes->all);
    tls_context_unref(remotes->usual_tls);
    mem_free(remotes);
}

static LeafUrl copy_url(Arena *arena, const LeafUrl *url) {
    LeafUrl copy = *url;
    copy.host = arena_copy(arena, url->host);
    copy.path = arena_copy(arena, url->path);
    copy.user = arena_copy(arena, url->user);
    copy.password = arena_copy(arena, url->password);
    return copy;
}

/* What has no texts, with a reference of the context. */
static TlsOptions copy_tls(const TlsOptions *from) {
    return (TlsOptions){.is_set = from->is_set,
                        .timeout_s = from->timeout_s,
                        .is_first = from->is_first,
                        .context = tls_context_ref(from->context)};
}

LeafRemoteOptions leaf_remote_copy_options(Arena *arena, const LeafRemoteOptions *from,
                                           const LeafUrl *urls, size_t count) {
    LeafRemoteOptions to = *from;
    LeafUrl *copies = arena_alloc(arena, (count + 1) * sizeof *copies);
    for (size_t i = 0; i < count; i++)
        copies[i] = copy_url(arena, &urls[i]);
    to.urls = copies;
    to.url_count = count;
    to.account_name = arena_copy(arena, from->account_name);
    to.seed = arena_copy(arena, from->seed);
    to.credentials = arena_copy(arena, from->credentials);
    to.cluster_name = arena_copy(arena, from->cluster_name);
    to.deny_imports = slice_list_copy(arena, from->deny_imports, from->deny_import_count);
    to.deny_exports = slice_list_copy(arena, from->deny_exports, from->deny_export_count);
    to.proxy = copy_url(arena, &from->proxy);
    to.tls = copy_tls(&from->tls);
    return to;
}

static void print_list(Buf *out, const Slice *list, size_t count) {
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%zu:%.*s,", list[i].len, SLICE_ARG(list[i]));
    buf_append_char(out, ';');
}

static void print_options(Buf *out, const LeafRemoteOptions *options) {
    for (size_t i = 0; i < options->url_count; i++) {
        const LeafUrl *url = &options->urls[i];
        print_list(out, (const Slice[]){url->host, url->user, url->password}, 3);
        buf_printf(out, "%u,%d%d%d%.*s", url->port, url->has_password, url->wants_tls,
                   url->is_websocket, SLICE_ARG(url->path));
    }
    print_list(out, (const Slice[]){options->seed, options->credentials, options->cluster_name}, 3);
    print_list(
        out, (const Slice[]){options->proxy.host, options->proxy.user, options->proxy.password}, 3);
    buf_printf(out, "%u,%lld,%d%d", options->proxy.port, (long long)options->proxy_timeout_ns,
               options->asks_deflate, options->asks_no_masking);
    buf_printf(out, "%d,%lld,", options->migrates, (long long)options->migrate_delay_ns);
    buf_printf(out, "%d,", options->allows_extensions);
    print_list(out, options->deny_imports, options->deny_import_count);
    print_list(out, options->deny_exports, options->deny_export_count);
    buf_printf(out, "%zu,%d%d%d%d%d,%lld,%lld", options->account, options->is_hub,
               options->is_in_order, options->ignores_discovered, options->is_isolated,
               options->asks_isolation, (long long)options->dial_timeout_ns,
               (long long)options->first_info_timeout_ns);
}

static void shuffle(LeafRemote *remote, Rand *rand) {
    for (size_t i = remote->urls.len; i > 1; i--) {
        size_t k = (size_t)rand_below(rand, i);
        LeafUrl url = remote->urls.at[i - 1];
        remote->urls.at[i - 1] = remote->urls.at[k];
        remote->urls.at[k] = url;
    }
}

LeafUrl leaf_remote_with_login(const LeafRemoteOptions *options, LeafUrl url) {
    for (size_t i = 0; i < options->url_count && url.user.len == 0; i++) {
        url.user = options->urls[i].user;
        url.password = options->urls[i].password;
        url.has_password = options->urls[i].has_password;
    }
    return url;
}

static LeafRemote *remote_new(LeafRemotes *remotes, const LeafRemoteOptions *options,
                              const Buf *print) {
    LeafRemote *remote = mem_zalloc(sizeof *remote);
    remote->remotes = remotes;
    remote->id = ++remotes->last_id;
    remote->arena = arena_new_small();
    remote->options =
        leaf_remote_copy_options(remote->arena, options, options->urls, options->url_count);
    for (size_t i = 0; i < remote->options.url_count; i++)
        vec_push(&remote->urls, leaf_remote_with_login(&remote->options, remote->options.urls[i]));
    if (!options->is_in_order)
        shuffle(remote, &remotes->main->home->rand);
    remote->print = mem_copy(print->ptr, print->len);
    remote->print_len = print->len;
    timer_init(&remote->timer, leaf_remote_on_timer);
    timer_init(&remote->migrate_timer, leaf_migrate_on_timer);
    return remote;
}

static LeafRemote *find_print(const LeafRemotes *remotes, const Buf *print) {
    for (size_t i = 0; i < remotes->all.len; i++) {
        LeafRemote *remote = remotes->all.at[i];
        if (!remote->is_gone &&
            slice_equal(slice_from(remote->print, remote->print_len), buf_slice(print)))
            return remote;
    }
    return NULL;
}

void leaf_remote_dial_after(LeafRemote *remote, uint64_t delay_ns) {
    Worker *home = remote->remotes->main->home;
    if (remote->remotes->is_started && !remote->is_under_way && !remote->is_gone)
        timer_set(home, &remote->timer, home->now_ns + delay_ns);
}

static bool is_kept(const LeafOptions *options, const LeafRemote *remote) {
    Buf print = {0};
    bool is_found = false;
    for (size_t i = 0; i < options->remote_count && !is_found; i++) {
        buf_clear(&print);
        print_options(&print, &options->remotes[i]);
        is_found = !options->remotes[i].is_disabled &&
                   slice_equal(slice_from(remote->print, remote->print_len), buf_slice(&print));
    }
    buf_done(&print);
    return is_found;
}

static void leave(LeafRemotes *remotes, size_t at) {
    LeafRemote *remote = remotes->all.at[at];
    remote->is_gone = true;
    leaf_migrate_cancel(remote);
    timer_cancel(remotes->main->home, &remote->timer);
    if (!remote->is_under_way) {
        leaf_remote_free(remote);
        vec_remove_ordered(&remotes->all, at);
        return;
    }
    leaf_close_elsewhere(remotes->main, leaf_home_of(remotes->main, remote->options.account), 0,
                         remote->id, "Client Closed");
}

/* New certificates are for the next time that it connects. */
static void renew_tls(LeafRemote *remote, const TlsOptions *now) {
    TlsContext *old = remote->options.tls.context;
    remote->options.tls = copy_tls(now);
    tls_context_unref(old);
}

static void renew_compression(LeafRemote *remote, const Compression *now) {
    if (remote->is_under_way)
        leaf_recompress(remote->remotes->main, remote->id, &remote->options.compression, now);
    remote->options.compression = *now;
}

/* A hub may want TLS although nothing was said of it here. */
static void make_usual_tls(LeafRemotes *remotes, const LeafOptions *options) {
    const TlsOptions usual = {0};
    Buf why = {0};
    for (size_t i = 0; i < options->remote_count && !remotes->usual_tls; i++)
        if (!options->remotes[i].tls.is_set &&
            tls_context_new(&usual, &why, &remotes->usual_tls) != OK)
            LOG_ERR("No leafnodes with TLS:", "%s", buf_text(&why));
    buf_done(&why);
}

void leaf_remotes_configure(LeafRemotes *remotes, const LeafOptions *options) {
    make_usual_tls(remotes, options);
    remotes->is_isolated = options->is_isolated;
    remotes->retries_writes = options->retries_writes;
    remotes->reconnect_ns =
        options->reconnect_ns > 0 ? (uint64_t)options->reconnect_ns : LEAF_RECONNECT_NS;
    remotes->dial_timeout_ns =
        options->dial_timeout_ns > 0 ? (uint64_t)options->dial_timeout_ns : LEAF_DIAL_TIMEOUT_NS;
    remotes->write_deadline_ns =
        options->write_deadline_ns > 0 ? (uint64_t)options->write_deadline_ns : 0;
    for (size_t i = remotes->all.len; i-- > 0;)
        if (!remotes->all.at[i]->is_gone && !is_kept(options, remotes->all.at[i]))
            leave(remotes, i);
    Buf print = {0};
    for (size_t i = 0; i < options->remote_count; i++) {
        if (options->remotes[i].is_disabled)
            continue;
        buf_clear(&print);
        print_options(&print, &options->remotes[i]);
        LeafRemote *known = find_print(remotes, &print);
        if (known) {
            renew_tls(known, &options->remotes[i].tls);
            renew_compression(known, &options->remotes[i].compression);
            continue;
        }
        LeafRemote *remote = remote_new(remotes, &options->remotes[i], &print);
        vec_push(&remotes->all, remote);
        leaf_remote_dial_after(remote, 0);
    }
    buf_done(&print);
}

void leaf_remotes_start(LeafRemotes *remotes) {
    remotes->is_started = true;
    for (size_t i = 0; i < remotes->all.len; i++)
        leaf_remote_dial_after(remotes->all.at[i], 0);
}

void leaf_remotes_stop(LeafRemotes *remotes) {
    remotes->is_started = false;
    for (size_t i = 0; i < remotes->all.len; i++)
        timer_cancel(remotes->main->home, &remotes->all.at[i]->timer);
}

bool leafnodes_lack_remote(const Leafnodes *main) {
    for (size_t i = 0; main && i < main->main->remotes->all.len; i++) {
        const LeafRemote *remote = main->main->remotes->all.at[i];
        if (!remote->is_gone && !remote->is_connected)
            return true;
    }
    return false;
}
