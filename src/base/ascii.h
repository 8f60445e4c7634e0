/* Classes of ASCII characters. Unlike <ctype.h> they ignore the locale, and take any char. */
#pragma once

static inline char ascii_lower(char c) {
    return c >= 'A' && c <= 'Z' ? (char)(c + ('a' - 'A')) : c;
}

/* White space as JSON and the lines of the NATS protocol define it. */
static inline bool ascii_is_blank(int c) {
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}
