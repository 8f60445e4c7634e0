// Samples the server's figures each second, in every view, so that the charts have a past.
import { Cell } from "../lib/cell";
import { rest } from "../lib/load";
import { diagnosis } from "./cluster";
import { page, type Pages } from "./monitoring";

const SAMPLES_MAX = 300;
const DEGRADED_STREAMS_MAX = 200;

export type Sample = Pick<Pages, "varz" | "healthz"> & Pages["diskz"] & { ms: number };

/** Oldest first, all of one run of the server: a restart resets its counters. */
export const samples = new Cell<Sample[]>([]);
export const isReachable = new Cell(true);
/** Of the other servers, by name. */
export const addresses = new Map<string, string>();

export async function keepSampling(): Promise<never> {
  for (;;) {
    try {
      const [varz, healthz, { store }, { cluster }, routez] = await Promise.all([
        page("varz"),
        page("healthz", "?details=true"),
        page("diskz"),
        page("clusterz", `?limit=${DEGRADED_STREAMS_MAX}`),
        diagnosis.value && page("routez"),
      ]);
      for (const { remote_name, ip } of routez?.routes ?? []) addresses.set(remote_name, ip);
      diagnosis.set(cluster);
      const kept = samples.value.filter((old) => old.varz.server_id === varz.server_id);
      samples.set(
        [...kept, { varz, healthz, store, ms: Date.parse(varz.now) }].slice(-SAMPLES_MAX),
      );
      isReachable.set(true);
    } catch {
      isReachable.set(false);
    }
    await rest(1000);
  }
}
