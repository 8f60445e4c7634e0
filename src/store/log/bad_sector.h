/* For a caller of log_reader_fetch that treats a bad sector otherwise than a failing disk. */
#pragma once

#include "store/log/log.h"

/* Call it in the fetch's callback. If the disk has refused the record and reads other parts of its
 * file, this is the page in which the record begins. Otherwise it is 0. */
LogPosition log_reader_bad_sector(const LogReader *reader);
