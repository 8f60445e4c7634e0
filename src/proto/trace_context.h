/* TraceContext: the headers by which Jaeger, Zipkin (B3) and W3C tracing say that a request is
 * sampled. Their names match without regard to case. */
#pragma once

#include "base/buf.h"
#include "base/slice.h"

/* The value is that of a traceparent header. */
bool trace_context_is_parent_sampled(Slice value);

/* If the block says that its request is sampled, appends the headers of that system as a JSON
 * object, {"Name":["value"]}, and returns true. O(length). */
bool trace_context_write_sampled(Buf *out, Slice headers);
