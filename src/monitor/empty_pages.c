/* /ipqueuesz: an empty page, as this server has no such queues. It only validates its parameter. */
#include "monitor/monitor_pages.h"

void ipqueuesz_page(Page *page, void *cookie) {
    bool unused = false;
    (void)cookie;
    if (!page_bool(page, LIT("all"), &unused))
        return;
    buf_append_lit(&page->body, "{}");
    page_finish(page);
}
