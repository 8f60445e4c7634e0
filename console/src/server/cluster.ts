// The state of the cluster as /clusterz tells it, and what that means for one stream.
import type { StreamInfo } from "@nats-io/jetstream";
import { Cell } from "../lib/cell";

export const STATES = ["offline", "no_quorum", "held", "under_replicated"] as const;

export interface Trouble {
  state: (typeof STATES)[number];
  waits_for: { name: string }[];
  cause?: string;
  remedy?: string;
}

export interface DegradedStream extends Trouble {
  account: string;
  name: string;
  created: string;
  leader?: string;
  replicas: number;
  current: number;
}

/** One cluster of a super-cluster. */
export interface Region {
  name: string;
  servers: number;
  online: number;
  replicas: number;
}

export interface Backup {
  running: boolean;
  scheduled: boolean;
  overdue: boolean;
  target?: string;
  every?: number;
  last_success?: string;
  last_error?: string;
}

export interface ClusterServer {
  name: string;
  cluster?: string;
  state: string;
  replicas: number;
  storage?: number;
  memory?: number;
  release?: string;
  build?: string;
  monitor_url?: string;
  backup?: Backup;
}

export interface Diagnosis extends Record<Trouble["state"], number> {
  status: "ok" | "degraded" | "outage";
  meta_leader?: string;
  /** Absent outside a super-cluster. */
  clusters?: Region[];
  servers: ClusterServer[];
  /** The worst of them. */
  streams: DegradedStream[];
}

export interface Finding {
  kind: string;
  severity: "critical" | "warning" | "info";
  text: string;
  next: string;
  servers: string[];
}

export interface Verdict {
  status: string;
  /** Of the whole cluster, the worst first. */
  findings: Finding[];
}

/** None while /clusterz cannot be read: an old one could say that all is well. */
export const verdict = new Cell<Verdict | undefined>(undefined);

/** The last one seen: it stays when the server stops answering. None outside of clusters. */
export const diagnosis = new Cell<Diagnosis | undefined>(undefined);

/** To the other clusters, by name, as the server writes them. */
export const roundTrips = new Cell(new Map<string, string | undefined>());

/** For streams that the diagnosis does not list, or not yet. */
function troubleInInfo({ cluster }: StreamInfo): Trouble | undefined {
  if (!cluster?.replicas) return undefined;
  const waits_for = cluster.replicas.filter(({ offline }) => offline);
  // Only a server with a replica names the Raft group.
  if (!cluster.leader) return { state: cluster.raft_group ? "no_quorum" : "offline", waits_for };
  return waits_for.length ? { state: "under_replicated", waits_for } : undefined;
}

/** The API names no account, so the time of creation tells streams of one name apart. */
export function troubleOf(name: string, info?: StreamInfo, account?: string): Trouble | undefined {
  const listed = diagnosis.value?.streams.filter(
    (stream) =>
      stream.name === name &&
      (account ? stream.account === account : !info || stream.created === info.created),
  );
  return listed?.length === 1 ? listed[0] : info && troubleInInfo(info);
}

/** Without a leader, the figures of a stream are missing or out of date. */
export const isDown = (trouble?: Trouble): boolean =>
  trouble?.state === "offline" || trouble?.state === "no_quorum";
