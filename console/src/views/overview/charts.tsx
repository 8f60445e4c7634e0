// Turns samples into the overview's charts.
import type { ComponentChildren } from "preact";
import { count, duration, size } from "../../lib/format";
import type { Sample } from "../../server/samples";
import { Chart, type Point } from "../../ui/chart";
import { Card } from "../../ui/parts";

type Figure = (sample: Sample) => number;

/** Its children stand between the server's charts and those of the S3 port. */
export function Charts({ samples, children }: { samples: Sample[]; children: ComponentChildren }) {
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
  const seconds: Figure = ({ ms }) => ms / 1000;
  const rate = (name: `${"in" | "out"}_${"msgs" | "bytes"}`) =>
    growth(({ varz }) => varz[name], seconds);
  const s3Rate = (name: "requests" | `${"client" | "server"}_errors` | `${"in" | "out"}_bytes`) =>
    growth(({ varz }) => varz.s3?.[name] ?? 0, seconds);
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
      {children}
      {samples.at(-1)?.varz.s3 && (
        <>
          {card("S3 requests a second", { "": s3Rate("requests") }, count)}
          {card("S3 bytes a second", { in: s3Rate("in_bytes"), out: s3Rate("out_bytes") }, size)}
          {card(
            "S3 errors a second",
            { client: s3Rate("client_errors"), server: s3Rate("server_errors") },
            count,
          )}
        </>
      )}
    </>
  );
}
