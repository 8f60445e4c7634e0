/* Leads: which server leads each stream with several replicas, as these servers say. On the
 * catalog's worker. */
#pragma once

#include <stdint.h>

#include "base/map.h"

typedef struct Lead {
    uint32_t server; /* number of the member; 0: it has given the lead up */
    uint64_t term;   /* of the stream's group */
    /* This server leads, and its catalog has since caught up with the meta group. So it has no
     * older config than an earlier leader has given the stream. */
    bool is_current;
} Lead;

typedef struct Leads {
    Map64 all; /* group -> Lead */
} Leads;

/* Records a leader. False: a newer term is known, and nothing has changed. */
bool leads_note(Leads *leads, uint32_t group, uint32_t server, uint64_t term);
/* 0: nobody is known to lead. */
uint32_t leads_server(const Leads *leads, uint32_t group);
uint64_t leads_term(const Leads *leads, uint32_t group);
/* False: the lead has changed since that term. */
bool leads_note_current(Leads *leads, uint32_t group, uint64_t term);
bool leads_is_current(const Leads *leads, uint32_t group);
void leads_forget(Leads *leads, uint32_t group);
void leads_done(Leads *leads);
