// Turns samples into the overview's charts.
import { count, duration, size } from "../../lib/format";
import type { Sample } from "../../server/samples";
import { Chart, type Point } from "../../ui/chart";
import { Card } from "../../ui/parts";

type Figure = (sample: Sample) => number;

export function Charts({ samples }: { samples: Sample[] }) {
  const gauge = (name: "connections" | "mem") =>
    samples.map(({ ms, varz }): Point => [ms, varz[name]]);

  /** How much `figure` grew between two samples, for each unit that `base` grew. */
  const growth = (figure: Figure, base: Figure) =>
    samples.flatMap((now, i): Point[] => {
      const before = samples[i - 1];
      if (!before) return [];
      const units = base(now) - base(before);
      return [[now.ms, units > 0 ? Math.max(0, figure(now) - figure(before)) / units : 0]];
    });
  const rate = (name: `${"in" | "out"}_${"msgs" | "bytes"}`) =>
    growth(
      ({ varz }) => varz[name],
      ({ ms }) => ms / 1000,
    );
  const syncNs = growth(
    ({ store }) => store?.sync_ns ?? 0,
    ({ store }) => store?.syncs ?? 0,
  );

  const card = (
    title: string,
    series: Record<string, Point[]>,
    format: (value: number) => string,
  ) => (
    <Card title={title}>
      <Chart label={`${title} over time`} series={series} format={format} />
    </Card>
  );
  return (
    <>
      {card("Messages a second", { in: rate("in_msgs"), out: rate("out_msgs") }, count)}
      {card("Bytes a second", { in: rate("in_bytes"), out: rate("out_bytes") }, size)}
      {card("Connections", { open: gauge("connections") }, count)}
      {card("Memory", { resident: gauge("mem") }, size)}
      {samples.at(-1)?.store &&
        card("Mean sync latency", { "": syncNs }, (ns) => (ns ? duration(ns) : "no writes"))}
    </>
  );
}
