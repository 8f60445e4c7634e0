#include "jetstream/catalog/unfit.h"

#include "base/mem.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/step_down.h"
#include "journal/replica.h"

static void step_down_from_all(Worker *here, Mail *mail) {
    (void)step_down_all(here->jetstream);
    mem_free(mail);
}

static void step_down_from_unserved(Worker *here, Mail *mail) {
    step_down_reluctant(here->jetstream);
    mem_free(mail);
}

static void tell_workers(Worker *home, void (*arrive)(Worker *here, Mail *mail)) {
    for (unsigned i = 0; i < home->count; i++) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = arrive;
        worker_post(home, home->all[i], mail);
    }
}

static bool lacks_an_account(const Catalog *catalog) {
    Slice name;
    void *assets;

    for (size_t at = 0; map_next(&catalog->accounts, &at, &name, &assets);)
        if (((const AccountAssets *)assets)->order.len > 0 &&
            !jetstream_enabled_account(catalog->js, name))
            return true;
    return false;
}

void unfit_tick(Catalog *catalog) {
    const JetStream *js = catalog->js;

    if (!catalog->members)
        return;
    journal_set_reluctant(&catalog->group, lacks_an_account(catalog));
    if (journal_health(js->journal) != OK) {
        js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_UNFIT, (Slice){0});
        tell_workers(js->home, step_down_from_all);
    } else if (catalog->group.is_reluctant) {
        tell_workers(js->home, step_down_from_unserved);
    }
}
