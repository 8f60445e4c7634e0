/* The servers of a cluster tell each other of SCRIPT LOAD and SCRIPT FLUSH, in the system account.
 * So a text outlasts a leader through which it was loaded. Nobody waits for the news, and a server
 * that has missed it gets a text from the calls that need it (script_call.h). */
#pragma once

#include "bus/bus.h"

/* The listener is zeroed at first, and a second call is harmless. The bus frees its subscription.
 */
void script_news_listen(Port *listener, Worker *home);
void script_news_tell_load(Worker *home, Slice scope, Slice text);
void script_news_tell_flush(Worker *home, Slice scope);
