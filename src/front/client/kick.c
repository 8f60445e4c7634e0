#include "front/client/kick.h"

#include "base/mem.h"
#include "front/client/request_client.h"
#include "leafnode/leafnodes.h"
#include "monitor/gather.h"

typedef struct Kick {
    Gather gather;
    Page *page;
    uint64_t cid;
    bool is_lame_duck;
    bool is_client;
    Worker *leaf_home; /* NULL: it is no leafnode */
} Kick;

static void look_at_leaf(void *cookie, const LeafInfo *info, const LeafConn *leaf) {
    Kick *kick = cookie;
    (void)leaf;
    if (info->id == kick->cid)
        kick->leaf_home = kick->gather.main->all[kick->gather.next];
}

static void visit(Gather *gather, Worker *here) {
    Kick *kick = CONTAINER_OF(gather, Kick, gather);
    kick->is_client |= clients_find(here->clients, kick->cid) != NULL ||
                       request_client_find(here->clients, kick->cid) != NULL;
    if (!kick->is_lame_duck && here->leafnodes)
        leafnodes_each(here->leafnodes, look_at_leaf, kick);
}

static void finish(Gather *gather) {
    Kick *kick = CONTAINER_OF(gather, Kick, gather);
    Worker *main = gather->main;
    if (kick->is_client && kick->is_lame_duck)
        clients_send_lame_duck(main->clients, kick->cid);
    else if (kick->is_client)
        clients_kick(main->clients, kick->cid);
    else if (kick->leaf_home)
        leafnodes_kick(main->leafnodes, kick->leaf_home, kick->cid);
    if (kick->is_client || kick->leaf_home)
        page_finish(kick->page);
    else
        page_fail(kick->page, 500, "%s",
                  kick->is_lame_duck ? "no such client id" : "no such client or leafnode id");
    mem_free(kick);
}

static void serve(Page *page, bool is_lame_duck) {
    uint64_t cid = 0;
    if (!page_u64(page, LIT("cid"), &cid))
        return;
    Kick *kick = mem_zalloc(sizeof *kick);
    *kick = (Kick){.gather = {.visit = visit, .finish = finish},
                   .page = page,
                   .cid = cid,
                   .is_lame_duck = is_lame_duck};
    gather_start(&kick->gather, page->home);
}

static void kick_page(Page *page, void *cookie) {
    (void)cookie;
    serve(page, false);
}

static void lame_duck_page(Page *page, void *cookie) {
    (void)cookie;
    serve(page, true);
}

void kick_add_pages(Pages *pages) {
    pages_add(pages, LIT("/kick"), kick_page, NULL);
    pages_add(pages, LIT("/ldm"), lame_duck_page, NULL);
}
