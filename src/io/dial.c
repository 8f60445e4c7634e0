#include "io/dial.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/mem.h"

static_assert(sizeof(struct sockaddr_in6) <= sizeof((DialAddress){0}.bytes), "an address fits");

/* Nothing interrupts getaddrinfo, so it gets a thread that the process may leave behind. */
typedef struct Lookup {
    char *host, service[8];
    struct addrinfo *found;
    int failed;
    bool is_done, is_abandoned; /* under lookups_lock; the thread frees one that is abandoned */
} Lookup;

static pthread_mutex_t lookups_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t lookups_news = PTHREAD_COND_INITIALIZER;
static bool are_lookups_given_up;

static void lookup_free(Lookup *lookup) {
    mem_free(lookup->host);
    mem_free(lookup);
}

static void *lookup_run(void *cookie) {
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    Lookup *lookup = cookie;
    lookup->failed = getaddrinfo(lookup->host, lookup->service, &hints, &lookup->found);
    (void)pthread_mutex_lock(&lookups_lock);
    lookup->is_done = true;
    if (lookup->is_abandoned) {
        if (lookup->failed == 0)
            freeaddrinfo(lookup->found);
        lookup_free(lookup);
    }
    (void)pthread_cond_broadcast(&lookups_news);
    (void)pthread_mutex_unlock(&lookups_lock);
    return NULL;
}

/* As getaddrinfo. The new thread inherits the blocked signals of this one. */
static int look_up(const char *host, const char *service, struct addrinfo **out_found) {
    Lookup *lookup = mem_zalloc(sizeof *lookup);
    pthread_t thread;
    lookup->host = slice_to_text(slice_of_text(host));
    (void)snprintf(lookup->service, sizeof lookup->service, "%s", service);
    (void)pthread_mutex_lock(&lookups_lock);
    if (are_lookups_given_up || pthread_create(&thread, NULL, lookup_run, lookup) != 0) {
        (void)pthread_mutex_unlock(&lookups_lock);
        lookup_free(lookup);
        return EAI_AGAIN;
    }
    (void)pthread_detach(thread);
    while (!lookup->is_done && !are_lookups_given_up)
        (void)pthread_cond_wait(&lookups_news, &lookups_lock);
    const bool is_done = lookup->is_done;
    lookup->is_abandoned = !is_done;
    (void)pthread_mutex_unlock(&lookups_lock);
    if (!is_done)
        return EAI_AGAIN;
    const int failed = lookup->failed;
    *out_found = lookup->found;
    lookup_free(lookup);
    return failed;
}

void dial_give_up_lookups(void) {
    (void)pthread_mutex_lock(&lookups_lock);
    are_lookups_given_up = true;
    (void)pthread_cond_broadcast(&lookups_news);
    (void)pthread_mutex_unlock(&lookups_lock);
}

Status dial_resolve(const char *host, uint16_t port, DialAddress *out_addresses, size_t *out_count,
                    const char **out_reason) {
    const struct addrinfo numeric = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char service[8];
    size_t count = 0;

    (void)snprintf(service, sizeof service, "%u", port);
    int failed = getaddrinfo(host, service, &numeric, &found);
    if (failed == EAI_NONAME)
        failed = look_up(host, service, &found);
    if (failed != 0) {
        if (out_reason)
            *out_reason = gai_strerror(failed);
        return ERR_NOT_FOUND;
    }
    for (const struct addrinfo *one = found; one && count < DIAL_ADDRESSES_MAX;
         one = one->ai_next) {
        if (one->ai_addrlen > sizeof out_addresses->bytes)
            continue;
        out_addresses[count].len = (uint32_t)one->ai_addrlen;
        memcpy(out_addresses[count].bytes, one->ai_addr, one->ai_addrlen);
        count++;
    }
    freeaddrinfo(found);
    *out_count = count;
    if (count == 0 && out_reason)
        *out_reason = "no address";
    return count ? OK : ERR_NOT_FOUND;
}

static int family_of(const DialAddress *address) {
    struct sockaddr head;
    memcpy(&head, address->bytes, sizeof head);
    return head.sa_family;
}

Status dial_start(const DialAddress *address, int *out_fd) {
    struct sockaddr_storage to = {0};
    int on = 1, fd = socket(family_of(address), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return ERR_IO;
    memcpy(&to, address->bytes, address->len);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (connect(fd, (struct sockaddr *)&to, address->len) != 0 && errno != EINPROGRESS) {
        int why = errno;
        (void)close(fd);
        errno = why;
        return ERR_IO;
    }
    *out_fd = fd;
    return OK;
}

void dial_limit_unsent(int fd, int bytes) {
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

void dial_address_text(const DialAddress *address, char *out) {
    struct sockaddr_storage from = {0};
    memcpy(&from, address->bytes, address->len);
    const void *bytes = from.ss_family == AF_INET6
                            ? (const void *)&((struct sockaddr_in6 *)(void *)&from)->sin6_addr
                            : (const void *)&((struct sockaddr_in *)(void *)&from)->sin_addr;
    if (!inet_ntop(from.ss_family, bytes, out, 46))
        out[0] = 0;
}

bool dial_parse_address(Slice text, Slice *out_host, uint16_t *out_port) {
    size_t colon = text.len;
    uint64_t port;
    while (colon > 0 && text.ptr[colon - 1] != ':')
        colon--;
    if (colon < 2 || slice_parse_u64(slice_from_at(text, colon), &port) != OK || port == 0 ||
        port > UINT16_MAX)
        return false;
    Slice host = slice_first(text, colon - 1);
    if (host.len > 2 && host.ptr[0] == '[' && host.ptr[host.len - 1] == ']')
        host = slice_from(host.ptr + 1, host.len - 2);
    *out_host = host;
    *out_port = (uint16_t)port;
    return host.len > 0;
}
