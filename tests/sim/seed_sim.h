/* One seed of a simulation: its random numbers, what is told of it, and how it ends. One seed runs
 * at a time; whatever fails ends it, from wherever it is. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Runs it with clocks and disk as new; what is open afterwards is closed. is_telling: each step is
 * printed. False: *out_problem says what is wrong with the server. */
bool seed_run(uint64_t seed, bool is_telling, void (*run)(void), char *out_problem,
              size_t problem_size);
/* This runs it in a process of its own, so that a server that crashes or loops fails one seed. */
bool seed_run_apart(uint64_t seed, bool is_telling, void (*run)(void), char *out_problem,
                    size_t problem_size);

/* Ends the seed. */
[[noreturn]] void seed_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* A line, or a part of one, with the time of day before it. */
void seed_tell(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Evenly, 0 to below - 1. */
unsigned pick(unsigned below);
uint64_t pick_wide(uint64_t below);
/* Warnings and errors that the server has logged. */
uint64_t seed_lines(void);
/* False: it failed, which ends nothing. What it had changed is changed. Not within another one. */
bool seed_holds(void (*look)(void));
