/* StreamBuild: writes a large stream's index as of one moment into an index file
 * (store/index_file/index_stack_write.h) while the stream goes on, then lets the stream stand on
 * it: what lies on the heap afterwards is what changed since. Private to stream*.c.
 *
 * At the moment what is on the heap is set aside (msg_index.h, subject_index.h): it does not change
 * any more, so that an offload thread can write it, merged with the newest files, without a copy.
 * What happens meanwhile is kept apart, and in the end carried over to the new index file slice by
 * slice: which of its messages went or changed, which of its subjects. When it could not be
 * written, what was set aside is taken back, slice by slice too. */
#pragma once

#include <stdint.h>

#include "base/slice.h"
#include "io/offload.h"
#include "stream/index/msg_index.h"

typedef struct Stream Stream;
typedef struct StreamBuild StreamBuild;

/* While there is a build: all messages are about to be removed. */
void stream_build_on_drop_all(Stream *stream);
/* Keeps what was set aside. The last reference frees it: on an offload thread, if there is one. */
StreamBuild *stream_build_ref(StreamBuild *build);
void stream_build_unref(StreamBuild *build, Worker *home, Offload *offload);
/* The stream goes. */
void stream_build_leave(Stream *stream);
/* The offload threads have stopped and their results are not delivered. So the stream frees a build
 * that was being written, if it has one. */
void stream_build_on_close(Stream *stream);

/* The changes below cut that lie on the heap are worth an index file. */
bool stream_build_has_many_changes(const Stream *stream, uint64_t cut);
/* In recovery: moves the messages below cut, a multiple of MSG_PAGE_SLOTS, from the heap to an
 * index file. They stay if that cannot be written. Blocking. */
void stream_build_now(Stream *stream, uint64_t generation, uint64_t cut);
