// Buckets, object stores and plain streams are all streams. A Kind says how one of them is shown.
import type { StreamConfig } from "@nats-io/jetstream";
import type { ComponentChildren, FunctionComponent } from "preact";
import type { Route } from "../lib/route";
import type { Stream } from "../server/streams";
import type { Setting } from "../ui/settings";
import type { Column } from "../ui/table";

export interface TabProps {
  stream: Stream;
  /** Without the kind's prefix. */
  name: string;
  at: Route;
}

export interface Kind {
  view: "buckets" | "objects" | "streams";
  title: string;
  noun: string;
  purpose: string;
  /** Of its streams' names. */
  prefix: "KV_" | "OBJ_" | "";
  /** Another name under which clients know it, if there is one. */
  alias?: (name: string) => string | undefined;
  columns: Column<Stream>[];
  summary: (stream: Stream) => ComponentChildren;
  /** These need a connection. */
  tabs: Record<string, FunctionComponent<TabProps>>;
  Actions: FunctionComponent<TabProps>;
  /** What its forms ask besides the name. */
  settings: Setting[];
  /** Of a new one. */
  defaults: Partial<StreamConfig>;
  subjects?: (name: string) => string[];
}
