/* Frames of the bus between two servers of a cluster: accounts, interest, messages. Numbers are
 * little-endian; what has no length of its own takes the rest.
 *
 *     account     number 4 | asks 1 | name
 *     interest    account 4 | members 4 | length of subject 2 | of queue 2 |
 *                 subject | queue | origin
 *     message     account 4 | lengths of to, subject, reply, origin, queues, headers, 4 each |
 *                 to | subject | reply | origin | queues | headers | payload
 *     congestion  account 4 | is_congested 1 | subject
 *
 * An account is named by the number that it has at the receiver, which has said it before. queues:
 * for each its length in 2 bytes, and its name. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

/* "I have that account; tell me what you want of it." */
typedef struct AccountFrame {
    uint32_t number;
    bool asks; /* to be told in return, too */
    Slice name;
} AccountFrame;

/* How many want exactly that, instead of what was told before. */
typedef struct InterestFrame {
    uint32_t account, members;
    Slice subject, queue; /* queue empty: plain subscriptions */
    Slice origin;         /* the cluster of leafnodes that wants it; empty: the server itself */
} InterestFrame;

typedef struct MessageFrame {
    uint32_t account;
    Slice to;      /* what it was published to */
    Slice subject; /* as receivers shall see it; empty: the same */
    Slice reply;
    Slice origin; /* the cluster of leafnodes that it comes from; empty: none */
    Slice queues; /* packed; the groups that a member there shall have it for */
    Slice headers, payload;
} MessageFrame;

/* The publishers of that subject are to wait for a stream, or may go on. */
typedef struct CongestionFrame {
    uint32_t account;
    bool is_congested;
    Slice subject;
} CongestionFrame;

enum {
    ACCOUNT_FRAME_HEAD = 5,
    CONGESTION_FRAME_HEAD = 5,
    INTEREST_FRAME_HEAD = 12,
    MESSAGE_FRAME_HEAD = 28,
};

/* Bytes of a frame; of a message without headers and payload, which follow what is written. */
size_t account_frame_room(const AccountFrame *frame);
size_t interest_frame_room(const InterestFrame *frame);
size_t message_frame_room(const MessageFrame *frame);
size_t congestion_frame_room(const CongestionFrame *frame);
/* Return the end. */
char *account_frame_write(char *to, const AccountFrame *frame);
char *interest_frame_write(char *to, const InterestFrame *frame);
char *message_frame_write(char *to, const MessageFrame *frame);
char *congestion_frame_write(char *to, const CongestionFrame *frame);

/* Into queues: size is what all of them need. */
size_t frame_queues_room(const Slice *names, size_t count);
char *frame_queues_write(char *to, const Slice *names, size_t count);
/* Cuts the next one off; false at the end. Of queues that were read. */
bool frame_cut_queue(Slice *queues, Slice *out_name);

/* Borrowed from body. ERR_SYNTAX: it is no such frame. */
MUST_CHECK Status account_frame_read(Slice body, AccountFrame *out);
MUST_CHECK Status interest_frame_read(Slice body, InterestFrame *out);
MUST_CHECK Status message_frame_read(Slice body, MessageFrame *out);
MUST_CHECK Status congestion_frame_read(Slice body, CongestionFrame *out);
