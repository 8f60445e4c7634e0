// Remembers each consumer's lag for as long as the page looks at it.
import { type Consumer, isFromLeader } from "../../server/streams";
import type { Point } from "../../ui/chart";

const POINTS_MAX = 150;
let pointsById = new Map<string, Point[]>();

export function idOf({ account, stream_name, name }: Consumer): string {
  return [account, stream_name, name].filter(Boolean).join(".");
}

export function lagOver(consumer: Consumer): Point[] {
  return pointsById.get(idOf(consumer)) ?? [];
}

/** Lag is what is not acknowledged yet, delivered or not. Forgets all other consumers. */
export function recordLag(consumers: Consumer[]): void {
  pointsById = new Map(
    consumers.filter(isFromLeader).map((consumer) => {
      const point: Point = [Date.now(), consumer.num_pending + consumer.num_ack_pending];
      return [idOf(consumer), [...lagOver(consumer), point].slice(-POINTS_MAX)];
    }),
  );
}
