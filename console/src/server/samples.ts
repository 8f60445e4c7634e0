// Samples the server's figures each second, in every view, so that the charts have a past.
import { Cell } from "../lib/cell";
import { rest } from "../lib/load";
import { type Backup, diagnosis, roundTrips, verdict } from "./cluster";
import { page, type Pages, type Use } from "./monitoring";

const SAMPLES_MAX = 300;
const DEGRADED_STREAMS_MAX = 200;

export type Sample = Pick<Pages, "varz"> &
  Pages["diskz"] & { ms: number; backup?: Backup; use?: Use };

/** Oldest first, all of one run of the server: a restart resets its counters. */
export const samples = new Cell<Sample[]>([]);
export const isReachable = new Cell(true);
/** Of the other servers, by name. */
export const addresses = new Map<string, string>();

function noteGateways({ outbound_gateways, inbound_gateways }: Pages["gatewayz"]) {
  for (const { connection } of Object.values(inbound_gateways).flat())
    addresses.set(connection.hw_server_name, connection.ip);
  const outbound = Object.entries(outbound_gateways);
  roundTrips.set(new Map(outbound.map(([name, { connection }]) => [name, connection.rtt])));
}

export async function keepSampling(): Promise<never> {
  for (;;) {
    try {
      const [varz, { store }, clusterz, routez, gatewayz] = await Promise.all([
        page("varz"),
        page("diskz"),
        page("clusterz", `?limit=${DEGRADED_STREAMS_MAX}`),
        diagnosis.value && page("routez"),
        diagnosis.value?.clusters && page("gatewayz"),
      ]);
      const { status, findings, cluster, backup, use } = clusterz;
      if (!status || !findings) throw new Error("/clusterz has answered with an error.");
      verdict.set({ status, findings });
      for (const { remote_name, ip } of routez?.routes ?? []) addresses.set(remote_name, ip);
      if (gatewayz) noteGateways(gatewayz);
      diagnosis.set(cluster);
      const kept = samples.value.filter((old) => old.varz.server_id === varz.server_id);
      samples.set(
        [...kept, { varz, store, backup, use, ms: Date.parse(varz.now) }].slice(-SAMPLES_MAX),
      );
      isReachable.set(true);
    } catch {
      verdict.set(undefined);
      isReachable.set(false);
    }
    await rest(1000);
  }
}
