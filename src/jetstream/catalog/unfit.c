#include "jetstream/catalog/unfit.h"

#include "base/mem.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/step_down.h"

static void step_down_here(Worker *here, Mail *mail) {
    (void)step_down_all(here->jetstream);
    mem_free(mail);
}

void unfit_tick(Catalog *catalog) {
    const JetStream *js = catalog->js;

    if (!catalog->members || journal_health(js->journal) == OK)
        return;
    js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_UNFIT, (Slice){0});
    for (unsigned i = 0; i < js->home->count; i++) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = step_down_here;
        worker_post(js->home, js->home->all[i], mail);
    }
}
