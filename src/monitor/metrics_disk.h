/* The size and the free bytes of the store's file system on /metrics. */
#pragma once

#include "monitor/monitor.h"

/* Appends the series, if they are known, and finishes page. On the main thread. */
void disk_metrics_finish_page(Page *page, const MonitorFacts *facts);
