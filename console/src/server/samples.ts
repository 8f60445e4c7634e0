// Samples the server's figures each second, in every view, so that the charts have a past.
import { Cell } from "../lib/cell";
import { rest } from "../lib/load";
import { page, type Pages } from "./monitoring";

const SAMPLES_MAX = 300;

export type Sample = Pick<Pages, "varz" | "healthz"> & Pages["diskz"] & { ms: number };

/** Oldest first, all of one run of the server: a restart resets its counters. */
export const samples = new Cell<Sample[]>([]);
export const isReachable = new Cell(true);

export async function keepSampling(): Promise<never> {
  for (;;) {
    try {
      const [varz, healthz, { store }] = await Promise.all([
        page("varz"),
        page("healthz", "?details=true"),
        page("diskz"),
      ]);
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
