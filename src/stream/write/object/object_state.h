/* ObjectState: what a module of object keeps of one stream in memory, on the stream's
 * home: pins, claims, the order of a listing. It is made on first use, on a follower too, and lives
 * as long as the stream. */
#pragma once

#include "stream/message/stream_read.h"

typedef struct ObjectState ObjectState;

/* One static instance for each kind of state; its address is the key. All functions may be NULL. */
typedef struct ObjectStateOps {
    size_t size; /* of the module's struct, whose first member is an ObjectState */
    void (*init)(ObjectState *state); /* the rest of the struct is zeroed */
    /* The stream has lost the lead, gets a snapshot, or is about to be freed. It may be called
     * again. The module ends the calls that it holds, and forgets what only a leader knows. Steps
     * that are under way may end later, with call NULL. */
    void (*stop)(ObjectState *state);
    /* Last, after stop and after all steps and waits have ended. It does not free the struct. */
    void (*done)(ObjectState *state);
    /* A message is about to be removed. It is not called when all go at once. */
    void (*removed)(ObjectState *state, const MsgSlot *slot);
    /* A message is being stored. */
    void (*stored)(ObjectState *state, Slice subject);
} ObjectStateOps;

struct ObjectState {
    Stream *stream;
    const ObjectStateOps *ops;
    ObjectState *next; /* private */
};

/* The module's struct. The first makes it if need be; the second returns NULL then. */
void *object_state_get(Stream *stream, const ObjectStateOps *ops);
void *object_state_find(const Stream *stream, const ObjectStateOps *ops);

/* For the life of the stream. */
void object_states_on_removed(Stream *stream, const MsgSlot *slot);
void object_states_on_stored(Stream *stream, Slice subject);
void object_states_stop(Stream *stream);
void object_states_free(Stream *stream);
