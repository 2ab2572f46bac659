// Groups failures by cause, with the same rule as the nodes use for instances and calls in pkg/yr/summary.go.

import { now } from "./api";
import { millis } from "./format";

const WINDOW = 3_600_000;
const SHORTEST_ID = 8;

type Failed = { reason: string; since?: string | number; count?: number };

const timeOf = (row: Failed) => (row.since ? millis(row.since) : 0);

/** The words of a reason without its traceback, numbers and IDs. */
function causeOf(reason: string): string {
  const words = reason.split("\nTraceback")[0]?.match(/[\p{L}\d]+/gu) ?? [];
  return words.filter((word) => !(word.length >= SHORTEST_ID ? /\d/ : /^\d/).test(word)).join(" ");
}

export const isRecent = (row: Failed) => now() - timeOf(row) < WINDOW;

/** The latest failure of each cause, with the number of failures. Rows with different scopes stay apart. */
export function byCause<T extends Failed>(rows: T[], scope: (row: T) => string | undefined = () => ""): T[] {
  const groups = new Map<string, T>();
  for (const row of rows.toSorted((a, b) => timeOf(b) - timeOf(a))) {
    const key = `${scope(row)}\n${causeOf(row.reason)}`;
    const latest = groups.get(key) ?? row;
    groups.set(key, { ...latest, count: (latest.count ?? 0) + 1 });
  }
  return [...groups.values()];
}
