import { useState } from "preact/hooks";
import { now } from "./api";
import { clock } from "./format";

/** Milliseconds between the daemon's samples. */
export const INTERVAL = 5000;

export type Series = { name: string; tone?: "second" | "bad"; points: Map<number, number> };

const WIDTH = 1000;
const HEIGHT = 100;

/** Runs of samples without a gap. */
function runs(points: Map<number, number>, from: number): [number, number][][] {
  const all: [number, number][][] = [];
  let previous = 0;
  for (const point of [...points].filter(([at]) => at >= from).sort(([a], [b]) => a - b)) {
    if (point[0] - previous > 2 * INTERVAL) all.push([]);
    all.at(-1)?.push(point);
    previous = point[0];
  }
  return all;
}

/** The smallest of 1, 2, 5, 10, 20, ... that is at least n. */
function ceiling(n: number): number {
  const unit = 10 ** Math.floor(Math.log10(n || 1));
  return unit * ([1, 2, 5].find((step) => step * unit >= n) ?? 10);
}

/** Lines over the last minutes, or since the first sample. The legend has the values under the pointer, or else the latest. */
export function Chart(props: { title: string; series: Series[]; minutes: number; top?: number; format: (n: number) => string }) {
  const [pointed, setPointed] = useState<number>();
  const times = props.series.flatMap((s) => [...s.points.keys()]);
  const to = Math.max(now() - 2 * INTERVAL, ...times);
  const from = Math.max(to - props.minutes * 60_000, Math.min(to - 60_000, ...times));
  const top = props.top || ceiling(Math.max(0, ...props.series.flatMap((s) => [...s.points.values()])));
  const x = (at: number) => ((WIDTH * (at - from)) / (to - from)).toFixed(1);
  const y = (value: number) => (HEIGHT * (1 - Math.min(1, value / top))).toFixed(1);
  const shown = pointed ?? Math.max(...times);
  const point = (event: PointerEvent) => {
    const box = (event.currentTarget as Element).getBoundingClientRect();
    setPointed(Math.round((from + ((to - from) * (event.clientX - box.left)) / box.width) / INTERVAL) * INTERVAL);
  };
  return (
    <figure class="card chart">
      <figcaption>
        <h2>{props.title}</h2>
        {pointed && <time>{clock(pointed)}</time>}
        {props.series.map((s) => (
          <span key={s.name} class={`legend ${s.tone ?? ""}`}>
            {s.name} <b>{s.points.has(shown) ? props.format(s.points.get(shown) ?? 0) : "–"}</b>
          </span>
        ))}
      </figcaption>
      <div class="axis y">
        <span>{props.format(top)}</span>
        <span>{props.format(top / 2)}</span>
        <span>0</span>
      </div>
      <svg
        viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={props.title}
        onPointerMove={point}
        onPointerLeave={() => setPointed(undefined)}
      >
        <path class="grid" d={`M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}`} />
        {props.series.toReversed().flatMap((s) =>
          runs(s.points, from).map((run) => {
            const line = `M${run.map(([at, value]) => `${x(at)} ${y(value)}`).join("L")}`;
            return (
              <g key={s.name + run[0]} class={s.tone}>
                {!s.tone && <path class="area" d={`${line}V${HEIGHT}H${x(run[0]?.[0] ?? from)}Z`} />}
                <path class={run.length > 1 ? "line" : "line dot"} d={`${line}h0`} />
              </g>
            );
          }),
        )}
        {pointed && <path class="cursor" d={`M${x(pointed)} 0V${HEIGHT}`} />}
      </svg>
      <div class="axis x">
        <span>{clock(from)}</span>
        <span>{clock(to)}</span>
      </div>
    </figure>
  );
}

/** Combines the samples of several sources that were taken at the same time; by default it adds them. */
export function byTime<T extends { at: string }>(samples: T[], value: (s: T) => number, join = (a: number, b: number) => a + b) {
  const points = new Map<number, number>();
  for (const sample of samples) {
    const at = Date.parse(sample.at);
    points.set(at, join(points.get(at) ?? 0, value(sample)));
  }
  return points;
}
