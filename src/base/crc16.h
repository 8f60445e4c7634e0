/* CRC-16/XMODEM, for nkeys and the slots of Redis Cluster. */
#pragma once

#include <stddef.h>
#include <stdint.h>

static inline uint16_t crc16(const uint8_t *bytes, size_t len) {
    unsigned crc = 0;
    for (size_t i = 0; i < len; i++) {
        crc ^= (unsigned)bytes[i] << 8;
        for (int bit = 0; bit < 8; bit++)
            crc = (crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0);
        crc &= 0xFFFF;
    }
    return (uint16_t)crc;
}
