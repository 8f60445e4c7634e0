#include "auth/networks.h"

#include <arpa/inet.h>
#include <string.h>

enum { ADDRESS_TEXT_MAX = 64, MAPPED_BITS = 96 };

/* As 16 bytes, an address of IPv4 as IPv6 maps it. out_bits: of the whole address. */
static bool read_address(Slice text, unsigned char out[16], unsigned *out_bits) {
    static const unsigned char mapped[12] = {[10] = 0xff, [11] = 0xff};
    char copy[ADDRESS_TEXT_MAX];
    if (text.len == 0 || text.len >= sizeof copy)
        return false;
    memcpy(copy, text.ptr, text.len);
    copy[text.len] = '\0';
    *out_bits = 32;
    memcpy(out, mapped, sizeof mapped);
    if (inet_pton(AF_INET, copy, out + sizeof mapped) == 1)
        return true;
    *out_bits = 128;
    return inet_pton(AF_INET6, copy, out) == 1;
}

/* out_bits: of the prefix, in the 16 bytes. */
static bool read_network(Slice text, unsigned char out[16], unsigned *out_bits) {
    unsigned width;
    uint64_t bits;
    size_t slash = slice_find(text, '/');
    if (slash == text.len || !read_address(slice_first(text, slash), out, &width) ||
        slice_parse_u64(slice_from_at(text, slash + 1), &bits) != OK || bits > width)
        return false;
    *out_bits = (unsigned)bits + (width == 32 ? MAPPED_BITS : 0);
    return true;
}

bool network_is_valid(Slice network) {
    unsigned char prefix[16];
    unsigned bits;
    return read_network(network, prefix, &bits);
}

bool network_has(Slice network, Slice address) {
    unsigned char want[16], have[16];
    unsigned equal, have_width;
    if (!read_network(network, want, &equal) || !read_address(address, have, &have_width))
        return false;
    if (have_width == 32 && equal < MAPPED_BITS) /* "::/0" has no address of IPv4 */
        return false;
    if (memcmp(want, have, equal / 8) != 0)
        return false;
    unsigned rest = equal % 8;
    return rest == 0 || ((want[equal / 8] ^ have[equal / 8]) >> (8 - rest)) == 0;
}
