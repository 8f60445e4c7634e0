// The JSON pages of the monitoring port. They need no login.
import type { ClusterInfo, ConsumerInfo, StreamInfo } from "@nats-io/jetstream";
import type { Backup, Diagnosis, Verdict } from "./cluster";

const TIMEOUT_MS = 15_000;

/** These are the figures that `holdwater status` prints for a server. */
export type Use = { disk_used_bytes?: number; disk_size_bytes?: number };

export interface Pages {
  varz: {
    server_id: string;
    server_name: string;
    hw_release: string;
    hw_build: string;
    now: string;
    auth_required?: boolean;
    uptime: string;
    mem: number;
    cpu: number;
    connections: number;
    subscriptions: number;
    slow_consumers: number;
    in_msgs: number;
    out_msgs: number;
    in_bytes: number;
    out_bytes: number;
    cluster: { name?: string };
    s3?: {
      host: string;
      port: number;
      public_host: string;
      domain?: string;
      tls_required?: boolean;
      tls_verify?: boolean;
      unsigned_access?: "refused" | "user" | "open";
      unsigned_user?: string;
      cors_origins?: string[];
      warning?: string;
      requests: number;
      client_errors: number;
      server_errors: number;
      in_bytes: number;
      out_bytes: number;
    };
  };
  /** Without figures while no store is open. */
  diskz: {
    store?: {
      used_bytes: number;
      live_bytes: number;
      syncs: number;
      sync_ns: number;
    };
  };
  connz: {
    total: number;
    connections?: {
      cid: number;
      type?: string;
      name?: string;
      mqtt_client?: string;
      ip?: string;
      port?: number;
      account?: string;
      authorized_user?: string;
      lang?: string;
      version?: string;
      tls_version?: string;
      start: string;
      stop?: string;
      reason?: string;
      idle: string;
      rtt?: string;
      in_msgs: number;
      out_msgs: number;
      in_bytes: number;
      out_bytes: number;
      pending_bytes: number;
      subscriptions: number;
      subscriptions_list?: string[];
    }[];
  };
  clusterz: Partial<Verdict> & { cluster?: Diagnosis; backup?: Backup; use?: Use };
  routez: { routes?: { remote_name: string; ip: string; rtt?: string }[] };
  gatewayz: {
    outbound_gateways: Record<string, { connection: { rtt?: string } }>;
    inbound_gateways: Record<string, { connection: { hw_server_name: string; ip: string } }[]>;
  };
  jsz: {
    disabled?: boolean;
    streams: number;
    consumers: number;
    messages: number;
    bytes: number;
    hw_servers?: ClusterInfo;
    account_details?: {
      name: string;
      stream_detail?: (StreamInfo & { consumer_detail?: ConsumerInfo[] })[];
    }[];
  };
  "console/access": { socket?: string; refusal?: string; needs_login?: boolean };
  redisz: { is_database?: boolean };
}

/** The server answered, but not with the page. */
export class PageError extends Error {}

export async function page<Name extends keyof Pages>(name: Name, query = ""): Promise<Pages[Name]> {
  const response = await fetch(name + query, {
    cache: "no-store",
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).catch(() => undefined);
  if (response?.headers.get("Content-Type")?.startsWith("application/json")) return response.json();
  if (response && response.status < 500) throw new PageError(`/${name}: ${await response.text()}`);
  throw new Error("The server does not answer.");
}
