#include "catalog/route/leads.h"

#include "base/mem.h"

bool leads_note(Leads *leads, uint32_t group, uint32_t server, uint64_t term) {
    Lead *lead = map64_get(&leads->all, group);

    if (lead && (term < lead->term || (term == lead->term && lead->server == server)))
        return false;
    if (!lead) {
        lead = mem_zalloc(sizeof *lead);
        map64_put(&leads->all, group, lead);
    }
    *lead = (Lead){.server = server, .term = term};
    return true;
}

uint32_t leads_server(const Leads *leads, uint32_t group) {
    const Lead *lead = map64_get(&leads->all, group);
    return lead ? lead->server : 0;
}

uint64_t leads_term(const Leads *leads, uint32_t group) {
    const Lead *lead = map64_get(&leads->all, group);
    return lead ? lead->term : 0;
}

bool leads_note_current(Leads *leads, uint32_t group, uint64_t term) {
    Lead *lead = map64_get(&leads->all, group);

    if (!lead || lead->term != term)
        return false;
    lead->is_current = true;
    return true;
}

bool leads_is_current(const Leads *leads, uint32_t group) {
    const Lead *lead = map64_get(&leads->all, group);
    return lead && lead->is_current;
}

void leads_forget(Leads *leads, uint32_t group) {
    mem_free(map64_remove(&leads->all, group));
}

void leads_done(Leads *leads) {
    map64_done_with_values(&leads->all);
}
