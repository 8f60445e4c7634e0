#include "catalog/account_change.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/source/source.h"
#include "stream/write/stream_subscriptions.h"

/* To the stream's home, behind the changes of the directory. */
typedef struct AccountMail {
    Mail mail; /* first */
    uint32_t group;
    size_t account;   /* the system account: the stream is parked */
    Buf name, former; /* of the accounts */
    bool was_parked, is_new;
    int64_t created_ns;
    StreamConfig *config, *origin;
    Assignment assignment;
    uint64_t own;
} AccountMail;

static size_t index_of_account(const Asset *asset) {
    return asset->account ? account_index(asset->account) : JETSTREAM_SYSTEM_ACCOUNT;
}

static void change(Stream *stream, Account *account, Slice former) {
    stream_change_account(stream, account);
    sources_note_former_account(stream, former);
}

/* What catalog_start has left out for a parked stream. */
static void start_parked(Stream *stream, const AccountMail *news) {
    if (news->own)
        stream_assign(stream, &news->assignment, news->own, news->origin, !news->is_new);
    if (stream->group.replica || stream->is_started)
        return;
    stream_subscribe_in_steps(stream);
    stream_start(stream);
}

static void on_account_mail(Worker *here, Mail *mail) {
    AccountMail *news = (AccountMail *)mail;
    JetStream *js = here->jetstream;
    Account *account = bus_account(here->bus, news->account);
    StreamRef *ref = jetstream_find(js, account, news->config->name);
    Stream *stream = map64_get(&js->streams, news->group);

    if (!stream && ref) /* it is in memory, or came while this server lacked its account */
        stream = stream_new(js, account, news->group, stream_config_copy(news->config),
                            news->created_ns);
    /* A reload that has overtaken this mail has given the stream its account already. */
    if (stream && !slice_equal(account_name(stream->account), buf_slice(&news->name)))
        change(stream, account, buf_slice(&news->former));
    if (ref && (news->own || !stream->group.has_lost_replica || !jetstream_is_clustered(js))) {
        ref->stream = stream;
        if (news->was_parked)
            start_parked(stream, news);
    }
    stream_config_free(news->config);
    stream_config_free(news->origin);
    buf_done(&news->name);
    buf_done(&news->former);
    mem_free(news);
}

static void tell_home(Catalog *catalog, const Asset *asset, const Asset *former) {
    Worker *here = catalog->js->home;
    AccountMail *news = mem_alloc(sizeof *news);

    *news = (AccountMail){
        .mail.arrive = on_account_mail,
        .group = asset->group,
        .account = index_of_account(asset),
        .was_parked = !former->account,
        .is_new = asset->is_new,
        .created_ns = asset->created_ns,
        .config = stream_config_copy(asset->config),
        .origin = asset->origin ? stream_config_copy(asset->origin) : NULL,
        .assignment = asset->assignment,
        .own = catalog_own_replica(catalog, asset),
    };
    buf_append(&news->name, asset_account(asset));
    buf_append(&news->former, asset_account(former));
    worker_post(here, jetstream_home_of(here, asset->group), &news->mail);
}

void account_change_begin(Catalog *catalog, Asset *asset) {
    if (catalog->is_started && asset->account)
        catalog_tell_listed(catalog, asset, false);
    catalog_unlink(catalog, asset);
}

/* The result owns what asset pointed to. */
static Asset *copy_into_account(const Catalog *catalog, const Asset *asset, Slice account) {
    const Slice rest = slice_from_at(asset_key(asset), asset->account_len);
    Asset *copy = mem_alloc(sizeof *copy + account.len + rest.len);

    *copy = *asset;
    copy->account = jetstream_enabled_account(catalog->js, account);
    copy->account_len = account.len;
    copy->key_len = account.len + rest.len;
    (void)bytes_put(bytes_put(copy->key, account), rest);
    link_init(&copy->unsettled);
    return copy;
}

void account_change_finish(Catalog *catalog, Asset *asset, Slice account) {
    Asset *changed = copy_into_account(catalog, asset, account);

    catalog_insert(catalog, changed);
    if (catalog->is_started) {
        if (changed->account)
            catalog_tell_listed(catalog, changed, true);
        if (catalog_is_here(catalog, changed)) {
            tell_home(catalog, changed, asset);
            catalog_tell_config(catalog, changed, NULL); /* a parked stream misses updates */
        }
    } else {
        Stream *stream = catalog_stream_of(catalog, changed->group);
        if (stream)
            change(stream, bus_account(stream->js->home->bus, index_of_account(changed)),
                   asset_account(asset));
    }
    mem_free(asset);
}
