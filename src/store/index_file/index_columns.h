/* Reads all messages of a page of an index file, column by column. That is several times as fast as
 * reading them one at a time. The results are in the order of the messages that the file has. */
#pragma once

#include "store/index_file/index_stack.h"

/* The ordinals of their subjects. One that the file does not have means "no subject". */
void index_file_page_subjects(const IndexFile *file, const IndexFilePage *page,
                              uint32_t *out_ordinals);

/* Each as index_stack_stored gives it, including those that were removed since. */
void index_stack_page_messages(const IndexStack *stack, size_t page,
                               IndexFileMessage *out_messages);
