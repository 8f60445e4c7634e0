// Buckets, object stores and plain streams are all streams. A Kind says how one of them is shown.
import type { StreamConfig } from "@nats-io/jetstream";
import type { ComponentChildren, FunctionComponent } from "preact";
import type { Route } from "../lib/route";
import type { Stream } from "../server/streams";
import type { Fields } from "../ui/dialog";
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
  columns: Column<Stream>[];
  summary: (stream: Stream) => string;
  /** These need a connection. */
  tabs: Record<string, FunctionComponent<TabProps>>;
  Actions: FunctionComponent<TabProps>;
  /** What the form for a new one asks besides the name, and the stream that it makes. */
  fields?: () => ComponentChildren;
  config: (name: string, fields: Fields) => Partial<StreamConfig>;
}
