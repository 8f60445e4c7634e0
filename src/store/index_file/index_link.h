/* The form of new links to a subject's next message. Readers understand both. */
#pragma once

#include <stdint.h>

/* For the whole process; any thread. While the store must stay readable by release 0.3.0, every
 * long link is INDEX_FILE_NEXT_FAR, which costs a scan to follow. */
void index_links_keep_compatible(bool is_compatible);
/* index_file_next, with that restriction. */
uint32_t index_link(uint64_t seq, uint64_t next_seq);
