/* The linker leads the calls that other files make to `name` through the function that this begins.
 * Each name stands in meson.build too. */
#pragma once

#define WRAP(type, name, ...)                                                                      \
    typeof(name) __real_##name, __wrap_##name;                                                     \
    type __wrap_##name(__VA_ARGS__)
