// Live logs. A view holds only the end of a log, and follows it only while its tab is visible.

import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { parse, settle } from "./ansi";
import { Failure, request, send } from "./api";
import { param, withQuery } from "./route";
import type { TaskLog } from "./types";
import { Card, Filter, Notice } from "./ui";

/** Bytes that are asked for from the end of each file. */
const TAIL = 64 * 1024;
/** Characters that a view keeps. */
const KEPT = 2 * TAIL;
const PAINT_EVERY = 200;
const RETRY_AFTER = 5000;

type Reader = (url: string, signal: AbortSignal) => AsyncGenerator<Uint8Array>;

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

async function* readStream(url: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const reader = (await send(`${url}${url.includes("?") ? "&" : "?"}follow=1&bytes=${TAIL}`, { signal })).body?.getReader();
  yield new Uint8Array();
  for (let part = await reader?.read(); part?.value; part = await reader?.read()) yield part.value;
}

async function* readTask(url: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  for (let part: TaskLog = { text: "", attempt: 1, from: 0, ended: false }; !signal.aborted;) {
    part = await request("GET", withQuery(url, { attempt: part.attempt, from: part.from }));
    yield Uint8Array.from(atob(part.text ?? ""), (c) => c.charCodeAt(0));
    if (part.text) continue;
    if (part.ended) return;
    await pause(2000);
  }
}

type View = { text: string; received: number; status: "connecting" | "following" | "ended" | "interrupted"; error?: string };

function useLog(url: string, read: Reader, paused: boolean): View {
  const [view, setView] = useState<View>({ text: "", received: 0, status: "connecting" });
  useEffect(() => {
    let controller = new AbortController();
    const follow = async (signal: AbortSignal) => {
      const decoder = new TextDecoder(); // broken UTF-8 becomes U+FFFD
      const next: View = { text: "", received: 0, status: "following" };
      let timer = 0;
      const paint = () => {
        timer = 0;
        if (!signal.aborted) setView({ ...next });
      };
      try {
        for await (const part of read(url, signal)) {
          next.received += part.length;
          next.text += decoder.decode(part, { stream: true });
          if (next.text.length > 2 * KEPT) next.text = next.text.slice(-KEPT);
          timer ||= setTimeout(paint, PAINT_EVERY);
        }
        next.text += decoder.decode();
        next.status = "ended";
      } catch (error) {
        next.status = "interrupted";
        next.error = error instanceof Failure ? error.message : "The log broke off; its node may be gone.";
        const final = error instanceof Failure && (error.status === 403 || error.status === 404);
        if (!final) setTimeout(() => signal.aborted || start(), RETRY_AFTER);
      }
      clearTimeout(timer);
      if (!signal.aborted) setView((old) => ({ ...next, text: next.text || (next.error ? old.text : "") }));
    };
    const start = () => {
      controller.abort();
      controller = new AbortController();
      if (!paused && !document.hidden) follow(controller.signal);
    };
    start();
    document.addEventListener("visibilitychange", start);
    return () => {
      controller.abort();
      document.removeEventListener("visibilitychange", start);
    };
  }, [url, read, paused]);
  return view;
}

/** A card with the log at a URL. Only files can be read from their end; command gets the whole log. */
export function Log(props: { url: string; command: string; source: "file" | "job" | "task" }) {
  const [paused, setPaused] = useState(false);
  const view = useLog(props.url, props.source === "task" ? readTask : readStream, paused);
  const box = useRef<HTMLPreElement>(null);
  const atEnd = useRef(true);
  const wanted = param("grep").toLowerCase();
  const output = useMemo(() => {
    const lines = view.text.slice(-KEPT).split("\n").map(settle);
    const pieces = parse(lines.filter((line) => line.toLowerCase().includes(wanted)).join("\n"));
    return pieces.map(({ text, style }) => (style ? <span class={style}>{text}</span> : text));
  }, [view.text, wanted]);
  useLayoutEffect(() => {
    if (atEnd.current) box.current?.scrollTo(0, box.current.scrollHeight);
  });
  const scrolled = () => {
    const { scrollTop = 0, clientHeight = 0, scrollHeight = 0 } = box.current ?? {};
    atEnd.current = scrollTop + clientHeight > scrollHeight - 30;
  };
  const tools = (
    <>
      <span class="muted">{paused ? "paused" : view.status}</span>
      <Filter name="grep" label="Filter lines" />
      {view.status !== "ended" && (
        <button type="button" onClick={() => setPaused(!paused)}>
          {paused ? "Follow" : "Pause"}
        </button>
      )}
    </>
  );
  return (
    <Card title="Log" tools={tools}>
      {view.error && <Notice tone="busy">{view.error}</Notice>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it */}
      <pre ref={box} class="log" role="log" aria-live="off" tabIndex={0} onScroll={scrolled}>
        {output}
        {output.length === 0 && (view.status === "following" || view.status === "ended") && (
          <span class="muted">{view.text ? "No line matches." : "Nothing has been printed."}</span>
        )}
      </pre>
      {view.received >= (props.source === "file" ? TAIL : KEPT) && (
        <footer class="pager">
          Only the end is shown. For the whole log: <code>{props.command}</code>
        </footer>
      )}
    </Card>
  );
}
