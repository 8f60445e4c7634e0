// A line chart over time. It starts at zero and ends with the newest point.
import { useState } from "preact/hooks";
import { duration } from "../lib/format";

const SPAN_MS_MIN = 15_000;
const SPAN_MS_MAX = 300_000;

export type Point = [ms: number, value: number];

function scaleOf(lines: Point[][]) {
  const end = lines[0]?.at(-1)?.[0] ?? 0;
  const shown = lines.flat().filter(([ms]) => end - ms <= SPAN_MS_MAX);
  const span = Math.max(SPAN_MS_MIN, end - (shown[0]?.[0] ?? end));
  return { end, span, peak: Math.max(0, ...shown.map(([, value]) => value)) };
}

export function Sparkline({ label, lines }: { label: string; lines: Point[][] }) {
  const { end, span, peak } = scaleOf(lines);
  const x = (ms = end) => (100 - (100 * (end - ms)) / span).toFixed(2);
  const y = (value: number) => (98 - (90 * value) / (peak || 1)).toFixed(1);
  return (
    <svg
      class="plot"
      viewBox="0 0 100 100"
      preserveAspectRatio="none"
      role="img"
      aria-label={label}
    >
      {lines.map((line, i) => {
        const points = line.map(([ms, value]) => `${x(ms)},${y(value)}`).join(" ");
        return (
          <g class={`series-${i}`}>
            <polygon points={`${x(line[0]?.[0])},100 ${points} 100,100`} />
            <polyline points={points} />
          </g>
        );
      })}
    </svg>
  );
}

/** The figures above it are the newest, or those under the pointer. */
export function Chart({
  label,
  series,
  format,
}: {
  label: string;
  series: Record<string, Point[]>;
  format: (value: number) => string;
}) {
  const [pointer, setPointer] = useState(1);
  const lines = Object.values(series);
  const { end, span, peak } = scaleOf(lines);
  const agoMs = (1 - pointer) * span;
  return (
    <div class="chart">
      <p class="figures">
        {Object.entries(series).map(([name, line], i) => {
          const point = line.findLast(([ms]) => ms <= end - agoMs);
          return (
            <span>
              <b>{point ? format(point[1]) : "–"}</b>{" "}
              <span class={lines.length > 1 ? `series-${i}` : "muted"}>{name}</span>
            </span>
          );
        })}
      </p>
      <div
        onPointerMove={(event) => setPointer(event.offsetX / event.currentTarget.clientWidth)}
        onPointerLeave={() => setPointer(1)}
      >
        <Sparkline label={label} lines={lines} />
      </div>
      <small class="row spread muted">
        <span>
          {agoMs > 0
            ? `${duration(agoMs * 1e6)} ago`
            : `last ${duration(Math.round(span / 1e3) * 1e9)}`}
        </span>
        {peak > 0 && <span>peak {format(peak)}</span>}
      </small>
    </div>
  );
}
