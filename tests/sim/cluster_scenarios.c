#include "cluster_sim.h"
const ClusterScenario cluster_scenarios[] = {{0}};
