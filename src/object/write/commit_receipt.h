/* What makes two commits the same write (write/object/write_receipts.h). */
#pragma once

#include "object/write/object_commit.h"

/* Its id stands for the request, the key and the condition; a check has that of its PUT. Its
 * content stands for the bytes and attributes. Zeroed if the call has no id. */
WriteReceipt commit_receipt_of(const ApiCall *call, const ObjectCommit *commit);
/* A repeated write reports the same version. */
void commit_receipt_set_report(WriteReceipt *receipt, const ObjectReport *report);
ObjectReport commit_receipt_report(const WriteReceipt *receipt);
