// Requests to the daemon: the login, and polling that rests while the tab is hidden.

import { useEffect, useState } from "preact/hooks";

const SESSION = "yr.session";
const TIMEOUT = 15_000;
const POLL = 5_000;
const SLOWEST_POLL = 30_000;
/** A query is repeated after this many times what it took, which bounds the load of a viewer on a large cluster. */
const REST = 200;

/** status is 0 if there was no answer. */
export class Failure extends Error {
  status: number;
  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const events = new EventTarget();
export const refresh = () => events.dispatchEvent(new Event("refresh"));
export const hasSession = () => localStorage.getItem(SESSION) !== null;

let clockOffset = 0;
let fastest = Number.POSITIVE_INFINITY;

/** The daemon's time, which may differ from the browser's. */
export const now = () => Date.now() + clockOffset;

export async function send(url: string, init: RequestInit = {}, timeout = TIMEOUT): Promise<Response> {
  const token = localStorage.getItem(SESSION);
  let response: Response;
  try {
    response = await fetch(url, { ...init, credentials: "omit", headers: token ? { Authorization: `Bearer ${token}` } : {} });
  } catch (error) {
    const slow = error instanceof DOMException && error.name === "TimeoutError";
    throw new Failure(0, slow ? `No answer within ${timeout / 1000} seconds.` : "The node that serves this page does not answer.");
  }
  const offset = Date.parse(response.headers.get("Date") ?? "") - Date.now();
  clockOffset = Math.abs(offset) > 3000 ? offset : 0;
  if (response.ok) return response;
  const body = await response.json().catch(() => ({}));
  const failure = new Failure(response.status, body.message ?? `HTTP ${response.status}`);
  if (response.status === 401 && !url.startsWith("/dashboard/") && token === localStorage.getItem(SESSION)) {
    localStorage.removeItem(SESSION);
    events.dispatchEvent(new CustomEvent("loggedOut", { detail: token ? "Your login has expired or was revoked." : "" }));
  }
  throw failure;
}

/** Keeps integers beyond 2^53 as they were written, in browsers that can. */
function exact(_key: string, value: unknown, context?: { source?: string }): unknown {
  const raw = (JSON as { rawJSON?: (text: string) => unknown }).rawJSON;
  return raw && context?.source && typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER ? raw(context.source) : value;
}

export async function request<T>(method: string, url: string, body?: unknown, timeout = TIMEOUT): Promise<T> {
  const response = await send(
    url,
    { method, body: body ? JSON.stringify(body) : undefined, signal: AbortSignal.timeout(timeout) },
    timeout,
  );
  const text = await response.text().catch(() => Promise.reject(new Failure(0, "The answer broke off.")));
  return JSON.parse(text, url.includes("/actors/") ? exact : undefined);
}

export async function logIn(credential: { code: string } | { token: string }): Promise<void> {
  const session = await request<{ token: string }>("POST", "/dashboard/session", credential);
  localStorage.setItem(SESSION, session.token);
}

export async function logOut(): Promise<void> {
  await request("DELETE", "/dashboard/session").catch(() => {}); // the browser forgets it in any case
  localStorage.removeItem(SESSION);
  events.dispatchEvent(new CustomEvent("loggedOut", { detail: "" }));
}

/** After a failure, data is the last good answer, if there was one. */
export type Query<T> = { data?: T; error?: Failure };

/** Polls a URL while the tab is visible. Without a URL it does nothing. */
export function useQuery<T>(url: string | undefined, every = POLL): Query<T> {
  const [state, setState] = useState<Query<T> & { url?: string }>({});
  useEffect(() => {
    if (!url) return;
    let timer = 0;
    let phase: "idle" | "busy" | "again" | "ended" = "idle";
    const load = async () => {
      clearTimeout(timer);
      if (phase === "busy") phase = "again";
      if (phase !== "idle" || document.hidden) return;
      phase = "busy";
      const began = performance.now();
      const result: Query<T> = await request<T>("GET", url).then(
        (data) => ({ data }),
        (error: Failure) => ({ error }),
      );
      finish(result, performance.now() - began);
    };
    const finish = (result: Query<T>, took: number) => {
      if (phase === "ended") return;
      const gone = result.error?.status === 404;
      setState((old) => ({ url, data: old.url === url && !gone ? old.data : undefined, ...result }));
      fastest = Math.min(fastest, took); // about the time of the network, which costs the daemon nothing
      const rest = result.error ? every : Math.max(every, Math.min(SLOWEST_POLL, (took - fastest) * REST));
      if (result.error?.status !== 403) timer = setTimeout(load, phase === "again" ? 0 : rest);
      phase = "idle";
    };
    load();
    events.addEventListener("refresh", load);
    document.addEventListener("visibilitychange", load);
    return () => {
      phase = "ended";
      clearTimeout(timer);
      events.removeEventListener("refresh", load);
      document.removeEventListener("visibilitychange", load);
    };
  }, [url, every]);
  return state.url === url ? state : {};
}
