/* The end of a seed: several files rot, are cut or go, and no model can say what is left. */
#pragma once

#include "jetstream_sim.h"

/* Fails the seed unless the store opens, and its streams and consumers then answer every request,
 * over restarts and more damage. */
void heavy_damage_check(SimOptions *options);
