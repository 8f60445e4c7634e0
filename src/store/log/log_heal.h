/* Healing: writes the corrected bits of a closed segment (block_repair.h) back to the disk. Only
 * the log thread knows which files are still segments, so it writes. Private to store/. */
#pragma once

#include "store/log/log.h"
#include "store/repair/block_repair.h"

/* The pages of block that block_repair has set right. Any thread; they are copied. When the segment
 * was given up meanwhile, or the log has failed, nothing happens: the next look finds the same
 * again. */
void log_heal_block(Log *log, const BlockHead *head, const char *block, const Repaired *repaired);
