import type { Amounts } from "./types";

const whole = new Intl.NumberFormat("en");
const short = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });

export const count = (n: number) => whole.format(n);
export const figure = (n: number) => (n >= 1000 ? count(Math.round(n)) : short.format(n));
export const percent = (share: number) => `${short.format(100 * share)} %`;
export const sum = <T>(items: T[], value: (item: T) => number) => items.reduce((total, item) => total + value(item), 0);

export function bytes(n: number): string {
  const power = Math.max(0, Math.min(4, Math.floor(Math.log2(n * 1.024) / 10)));
  return `${figure(n / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export const megabytes = (n: number) => bytes(n * 2 ** 20);

export function duration(seconds: number): string {
  if (seconds <= 0) return "0";
  if (seconds < 1e-3) return `${figure(seconds * 1e6)} µs`;
  if (seconds < 1) return `${figure(seconds * 1e3)} ms`;
  if (seconds < 60) return `${figure(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86400) return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`;
  return `${Math.floor(seconds / 86400)} days`;
}

/** Unlike duration, this does not round to minutes, so that the labels of an axis are in proportion. */
export const latency = (seconds: number) => (seconds < 60 ? duration(seconds) : `${figure(seconds)} s`);

/** Milliseconds since 1970, of an RFC 3339 time or of a task's microseconds. */
export const millis = (time: string | number) => (typeof time === "number" ? time / 1000 : Date.parse(time));

export const clock = (ms: number) => new Date(ms).toLocaleTimeString("en-GB");

export function amount(resource: string, n: number): string {
  if (resource === "CPU") return `${figure(n / 1000)} CPU`;
  return resource === "Memory" ? megabytes(n) : `${figure(n)} ${resource}`;
}

export function amounts(resources: Amounts | null): string {
  return Object.entries(resources ?? {})
    .map(([name, n]) => amount(name, n))
    .join(", ");
}
