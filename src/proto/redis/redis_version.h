/* The release of Redis whose commands the port has. Libraries choose their features by it. */
#pragma once

#define REDIS_VERSION "7.2.4"
enum { REDIS_VERSION_NUMBER = 0x070204 };
