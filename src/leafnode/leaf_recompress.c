/* A reload changes `compression`. Each side picks its own level at any time, so a link is closed
 * only where compression may have to begin or end. */
#include "leafnode/leaf_private.h"

typedef struct RecompressMail {
    Mail mail;
    uint64_t remote; /* 0: the accepted connections */
    Compression before, now;
} RecompressMail;

static void recompress(LeafConn *leaf, const RecompressMail *change) {
    const bool is_websocket =
        leaf->target ? leaf->target->options.urls[0].is_websocket : leaf->is_websocket;
    const Compression before = leaf_compression_offer(&change->before, is_websocket),
                      now = leaf_compression_offer(&change->now, is_websocket);

    if (leaf->target && !leaf->has_agreed_compression) {
        leaf->target->options.compression = change->now;
    } else if (!compression_can_stay(leaf->compression.mode, before.mode, now.mode)) {
        leaf_close(leaf, "Client Closed", NULL);
    } else if (compression_is_on(leaf->compression.mode) && compression_is_on(now.mode)) {
        leaf->compression = now;
        if (leaf->phase == LEAF_OPENED)
            leaf_adapt_compression(leaf);
    }
}

static void on_mail(Worker *here, Mail *mail) {
    RecompressMail *change = CONTAINER_OF(mail, RecompressMail, mail);
    uint64_t id;
    void *value;

    for (size_t i = 0; map64_next(&here->leafnodes->by_id, &i, &id, &value);) {
        LeafConn *leaf = value;
        if (change->remote == (leaf->target ? leaf->target->remote : 0))
            recompress(leaf, change);
    }
    mem_free(change);
}

void leaf_recompress(Leafnodes *main, uint64_t remote, const Compression *before,
                     const Compression *now) {
    if (compression_equal(before, now))
        return;
    for (unsigned i = 0; i < main->home->count; i++) {
        RecompressMail *change = mem_alloc(sizeof *change);
        *change = (RecompressMail){{.arrive = on_mail}, remote, *before, *now};
        worker_post(main->home, main->home->all[i], &change->mail);
    }
}
