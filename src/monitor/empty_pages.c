/* /gatewayz and /ipqueuesz: empty pages, as this server has neither. It only validates their
 * parameters. */
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"

void gatewayz_page(Page *page, void *cookie) {
    bool unused = false;
    if (!page_subs(page, &unused, &unused) || !page_bool(page, LIT("accs"), &unused))
        return;
    buf_append_char(&page->body, '{');
    monitor_write_head(&page->body, cookie);
    buf_append_lit(&page->body, ",\"outbound_gateways\":{},\"inbound_gateways\":{}}");
    page_finish(page);
}

void ipqueuesz_page(Page *page, void *cookie) {
    bool unused = false;
    (void)cookie;
    if (!page_bool(page, LIT("all"), &unused))
        return;
    buf_append_lit(&page->body, "{}");
    page_finish(page);
}
