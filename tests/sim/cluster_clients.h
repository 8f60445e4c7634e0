/* Clients of the simulated cluster. Each function sends one request through server `via` and
 * returns at once; the answer goes into the ledger whenever it comes. */
#pragma once

#include "cluster_ledger.h"

typedef struct Request Request;

/* Not yet created. It may have the name of one that is deleted. */
Book *client_new_book(BookKind kind, unsigned replicas);
/* A mirror of origin, or a stream that sources it. Not yet created. */
Book *client_new_follower(Book *origin, unsigned replicas);
/* The members of its config for storage and read replicas. */
const char *client_settings_of(const Book *book);
Request *client_create(unsigned via, Book *book);
/* Creates it from an archive, in two steps. */
Request *client_begin_restore(unsigned via, Book *book);
Request *client_end_restore(unsigned via, Book *book);
Request *client_scale(unsigned via, Book *book, unsigned replicas);
Request *client_delete(unsigned via, Book *book);
Request *client_info(unsigned via, Book *book);
/* book NULL: the catalog. */
Request *client_step_down(unsigned via, Book *book);
Request *client_remove_peer(unsigned via, Book *book, unsigned server);
/* Removes it from the cluster, or only moves its replicas off it. */
Request *client_remove_server(unsigned via, unsigned server);
/* Moves one replica, evacuates one, or cancels what is under way. */
Request *client_move(unsigned via, Book *book);
Request *client_publish(unsigned via, Book *book);
/* With the payload of original, which that key has not had. NULL: with a new one of medium size. */
Request *client_publish_equal(unsigned via, Book *book, unsigned key, const Value *original);
/* The last message of a key, linearizable. */
Request *client_read(unsigned via, Book *book);
/* A plain direct get, which must be as new: for where that is promised. */
Request *client_get(unsigned via, Book *book, unsigned key);
Request *client_remove_message(unsigned via, Value *value);
Request *client_purge(unsigned via, Book *book);
Request *client_add_consumer(unsigned via, Book *book);
Request *client_pull(unsigned via, Book *book, unsigned batch);
/* Any request. The ledger learns nothing from its answer. */
Request *client_ask(unsigned via, Book *book, const char *subject, const char *payload);
/* header: its lines, without the last line end. */
Request *client_ask_with(unsigned via, Book *book, const char *subject, const char *header,
                         const char *payload);
/* A publish, a batch, a retry, a read, a removal, a pull or acks. */
void client_do_anything(unsigned via, Book *book);
/* A plain get, or a new watcher. */
void client_look(unsigned via, Book *book);

/* Runs the world until the answer comes. False: none within 5 s, or an error. */
bool client_wait(const Request *request);
/* The err_code of its answer; UINT64_MAX: none. */
uint64_t client_error_of(const Request *request);
/* False: its server knew of no receiver, and would have let a real client wait for one. */
bool client_had_receiver(const Request *request);
/* The payload of the last answer in the system account. */
const char *client_system_answer(const Request *request);
unsigned client_answer_count(const Request *request);
/* The faults are over: no message whose ack was confirmed may come again. */
void clients_begin_drain(void);

/* The ledger learns nothing more from the requests and deliveries so far. */
void clients_forget(void);
/* The number that is this token of the subject, counted from 0. */
uint64_t client_token(Slice subject, unsigned at);

void clients_on_message(const Message *message);
