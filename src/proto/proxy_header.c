#include "proto/proxy_header.h"

#include <arpa/inet.h>

#define V1_PREFIX    LIT("PROXY ")
#define V2_SIGNATURE LIT("\r\n\r\n\0\r\nQUIT\n")

enum { PREFIX_BYTES = 6, V1_BYTES_MAX = 107, V1_WORDS = 5, V2_HEAD_BYTES = 16 };
enum { V2_LOCAL = 0x20, V2_PROXY = 0x21 };
enum { V2_UNSPECIFIED = 0x00, V2_ANY_STREAM = 0x01, V2_TCP4 = 0x11, V2_TCP6 = 0x21 };

static Status refuse(const char **out_why, const char *why) {
    *out_why = why;
    return ERR_SYNTAX;
}

/* An IPv4 address within an IPv6 one is shown as IPv4, like that of a direct client. */
static void set_ip(ProxyHeader *header, int family, const uint8_t *address) {
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    bool is_mapped = family == AF_INET6 && memcmp(address, mapped, sizeof mapped) == 0;
    (void)inet_ntop(is_mapped ? AF_INET : family, is_mapped ? address + sizeof mapped : address,
                    header->ip, sizeof header->ip);
}

static bool parse_address(int family, Slice word, uint8_t out[16]) {
    char text[V1_BYTES_MAX] = "";
    memcpy(text, word.ptr, word.len);
    return strlen(text) == word.len && inet_pton(family, text, out) == 1;
}

static bool parse_port(Slice word, uint16_t *out_port) {
    uint64_t port;
    if (slice_parse_u64(word, &port) != OK || port > UINT16_MAX)
        return false;
    *out_port = (uint16_t)port;
    return true;
}

static Status parse_v1(Slice bytes, const char **why, ProxyHeader *header) {
    Slice line = slice_first(bytes, V1_BYTES_MAX), words[V1_WORDS + 1] = {0};
    size_t end = slice_find_slice(line, LIT("\r\n")), count = 0;
    uint8_t source[16], destination[16];
    uint16_t destination_port;
    if (end == line.len)
        return line.len < V1_BYTES_MAX ? ERR_AGAIN : refuse(why, "v1 line too long");
    header->len = end + 2;
    line = slice_from_at(slice_first(line, end), PREFIX_BYTES);
    while (count <= V1_WORDS && slice_cut(&line, ' ', &words[count]))
        count += words[count].len > 0;
    if (slice_equal(words[0], LIT("UNKNOWN")))
        return OK;
    int family = slice_equal(words[0], LIT("TCP6")) ? AF_INET6 : AF_INET;
    if (count != V1_WORDS || (family == AF_INET && !slice_equal(words[0], LIT("TCP4"))))
        return refuse(why, "invalid v1 format");
    if (!parse_address(family, words[1], source) || !parse_address(family, words[2], destination))
        return refuse(why, "invalid address");
    if (!parse_port(words[3], &header->port) || !parse_port(words[4], &destination_port))
        return refuse(why, "invalid port");
    set_ip(header, family, source);
    return OK;
}

static Status parse_v2(Slice bytes, const char **why, ProxyHeader *header) {
    const uint8_t *head = (const uint8_t *)bytes.ptr;
    if (bytes.len < V2_HEAD_BYTES)
        return ERR_AGAIN;
    const uint8_t command = head[12], family = head[13];
    header->len = V2_HEAD_BYTES + (size_t)(head[14] << 8 | head[15]);
    if (!slice_starts_with(bytes, V2_SIGNATURE))
        return refuse(why, "invalid signature");
    if (command != V2_LOCAL && command != V2_PROXY)
        return refuse(why, "invalid version or command");
    if (header->len > PROXY_HEADER_BYTES_MAX)
        return refuse(why, "v2 header too long");
    if (bytes.len < header->len)
        return ERR_AGAIN;
    if (command == V2_LOCAL || family == V2_UNSPECIFIED || family == V2_ANY_STREAM)
        return OK;
    if (family != V2_TCP4 && family != V2_TCP6)
        return refuse(why, "only TCP over IPv4 and IPv6 is supported");
    const size_t ports_at = V2_HEAD_BYTES + 2 * (family == V2_TCP4 ? 4 : 16);
    if (header->len < ports_at + 4)
        return refuse(why, "address data too short");
    set_ip(header, family == V2_TCP4 ? AF_INET : AF_INET6, head + V2_HEAD_BYTES);
    header->port = (uint16_t)(head[ports_at] << 8 | head[ports_at + 1]);
    return OK;
}

Status proxy_header_parse(Slice bytes, const char **out_why, ProxyHeader *out) {
    const Slice prefix = slice_first(bytes, PREFIX_BYTES);
    ProxyHeader header = {0};
    Status status = OK;
    if (slice_starts_with(V2_SIGNATURE, prefix))
        status = parse_v2(bytes, out_why, &header);
    else if (slice_starts_with(V1_PREFIX, prefix))
        status = parse_v1(bytes, out_why, &header);
    if (status == OK)
        *out = header;
    return status;
}
