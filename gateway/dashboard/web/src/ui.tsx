// The parts that pages are made of.

import type { ComponentChildren as Children } from "preact";
import { useContext, useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Failure, now, type Query, refresh, request, useQuery } from "./api";
import { Cluster } from "./context";
import { count, duration, millis } from "./format";
import { here, type Params, param, path, withQuery } from "./route";
import type { Explanation, List, Unreachable } from "./types";

export const PAGE = 50;

/** The URL of one page of a list, with the filters that the view's URL has. */
export function listURL(route: string, filters: string[], more: Params = {}): string {
  return withQuery(route, { ...Object.fromEntries([...filters, "offset"].map((name) => [name, param(name)])), limit: PAGE, ...more });
}

export function Page(props: { title: string; parent?: [string, string]; state?: string; tools?: Children; children: Children }) {
  useEffect(() => {
    document.title = `${props.title} · yr`;
  }, [props.title]);
  return (
    <>
      <header class="head">
        {props.parent && (
          <a class="parent" href={props.parent[1]}>
            {props.parent[0]}
          </a>
        )}
        <h1>{props.title}</h1>
        {props.state && <State state={props.state} />}
        <div class="tools">{props.tools}</div>
      </header>
      {props.children}
    </>
  );
}

export function Card(props: { title?: string; tools?: Children; children: Children }) {
  return (
    <section class="card" aria-label={props.title}>
      {props.title && (
        <header>
          <h2>{props.title}</h2>
          <div class="tools">{props.tools}</div>
        </header>
      )}
      {props.children}
    </section>
  );
}

const TONES = {
  good: "ready running succeeded active ok",
  busy: "waiting pending queued new scheduling creating starting cordoned draining drained lagging sub_health stuck switching removing paused",
  bad: "failed fatal lost timed_out schedule_failed evicted broken dead failing unreachable stalled degraded",
};

export const toneOf = (state: string) =>
  Object.entries(TONES).find(([, states]) => states.split(" ").includes(state.toLowerCase()))?.[0] ?? "calm";

export function State({ state }: { state: string }) {
  return <span class={`state ${toneOf(state)}`}>{state.toLowerCase().replace("_", " ")}</span>;
}

export function Ago({ time }: { time?: string | number }) {
  const ms = time ? millis(time) : 0;
  if (!(ms > 0)) return null;
  const seconds = Math.round((now() - ms) / 1000);
  return <time title={new Date(ms).toLocaleString()}>{seconds < 1 ? "now" : `${duration(seconds)} ago`}</time>;
}

export const Id = (props: { href: string; children: Children }) => (
  <a class="id" href={props.href}>
    {props.children}
  </a>
);

export const NodeLink = ({ id }: { id?: string }) => (id ? <a href={path`#/nodes/${id}`}>{id}</a> : null);
export const WhyLink = ({ id }: { id?: string }) => (id ? <Id href={path`#/why/${id}`}>{id}</Id> : null);

export function Meter(props: { used: number; total: number; children?: Children }) {
  const share = props.total > 0 ? Math.min(1, props.used / props.total) : 0;
  return (
    <span class="meter">
      <span class="track">
        <span class={share > 0.9 ? "fill full" : "fill"} style={{ width: `${100 * share}%` }} />
      </span>
      {props.children}
    </span>
  );
}

export function Notice(props: { tone: string; children: Children }) {
  return (
    <div class={`notice ${props.tone}`} role={props.tone === "bad" ? "alert" : "status"}>
      {props.children}
    </div>
  );
}

export function Problem({ error }: { error?: Failure }) {
  if (!error) return null;
  if (error.status === 403) return <Empty title="Not available with your token">{error.message}</Empty>;
  return <Notice tone={error.status === 404 ? "calm" : "bad"}>{error.message}</Notice>;
}

/** Shows a query's data, or why there is none. Data that could not be refreshed is dimmed. */
export function Loaded<T>(props: { query: Query<T>; children: (data: T) => Children }) {
  const { data, error } = props.query;
  if (data === undefined) return error ? <Problem error={error} /> : <div class="loading">Loading…</div>;
  return (
    <>
      <Problem error={error} />
      <Missed nodes={(data as { unreachable?: Unreachable[] }).unreachable} />
      <div class={error ? "loaded stale" : "loaded"}>{props.children(data)}</div>
    </>
  );
}

export function Missed({ nodes }: { nodes?: Unreachable[] }) {
  if (!nodes?.length) return null;
  const named = nodes.slice(0, 3).map((n) => (n.node ? `node ${n.node} did not answer (${n.reason})` : n.reason));
  return (
    <Notice tone="busy">
      This view is incomplete: {named.join("; ")}
      {nodes.length > 3 && `; and ${nodes.length - 3} more`}
    </Notice>
  );
}

export function Empty(props: { title: string; code?: string; children?: Children }) {
  return (
    <div class="empty">
      <strong>{props.title}</strong>
      {props.children && <p>{props.children}</p>}
      {props.code && <pre>{props.code}</pre>}
    </div>
  );
}

/** What an empty list says: how to begin, unless a filter has emptied it. */
export function Begin(props: { filters?: string[]; title: string; code: string; children: Children }) {
  const filters = [...(props.filters ?? []), "offset", "from"];
  if (!filters.some(param)) return <Empty {...props} />;
  return (
    <Empty title="Nothing matches">
      <a href={here(Object.fromEntries(filters.map((name) => [name, undefined])))}>Clear the filters</a>
    </Empty>
  );
}

/** A heading, the cell of a row, and a class: "number" aligns right, "text" takes the remaining width and wraps. */
export type Column<T> = [string, (row: T) => Children, ("number" | "text")?];

export function Table<T>(props: {
  class?: string;
  rows: T[] | null | undefined;
  id: (row: T) => string;
  columns: Column<T>[];
  empty?: Children;
}) {
  const { rows } = props;
  if (!rows?.length) return <>{props.empty}</>;
  // A column of text without any only takes up the remaining width.
  const isBlank = ([, cell, kind]: Column<T>) => kind === "text" && !rows.some((row) => cell(row));
  return (
    <div class="scroll">
      <table class={props.class}>
        <thead>
          <tr>
            {props.columns.map((column) => (
              <th key={column[0]} scope="col" class={column[2]}>
                {!isBlank(column) && column[0]}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={props.id(row)}>
              {props.columns.map(([name, cell, kind]) => (
                <td key={name} class={kind}>
                  {kind === "text" ? <div class="clamp">{cell(row)}</div> : cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** A card with one page of a list. */
export function Listing<T>(props: {
  title?: string;
  query: Query<List<T>>;
  id: (row: T) => string;
  columns: Column<T>[];
  empty: Children;
}) {
  return (
    <Card title={props.title}>
      <Loaded query={props.query}>
        {({ items, total, offset, limit }) => (
          <>
            <Table rows={items} id={props.id} columns={props.columns} empty={props.empty} />
            {total > limit && (
              <footer class="pager">
                {count(Math.min(total, offset + 1))}–{count(Math.min(total, offset + limit))} of {count(total)}
                {offset > 0 && <a href={here({ offset: Math.max(0, offset - limit) || undefined })}>Previous</a>}
                {offset + limit < total && <a href={here({ offset: offset + limit })}>Next</a>}
              </footer>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

/** The links of a list whose length is not known. */
export function More({ next }: { next?: string | number | false }) {
  if (!next && !param("from")) return null;
  return (
    <footer class="pager">
      {param("from") && <a href={here({})}>First</a>}
      {next && <a href={here({ from: next })}>Next</a>}
    </footer>
  );
}

export function Facts({ facts }: { facts: Record<string, Children> }) {
  return (
    <dl class="facts">
      {Object.entries(facts)
        .filter(([, value]) => value || value === 0)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

export function Tile(props: { title: string; href?: string; value: Children; children?: Children }) {
  return (
    <a class="tile" href={props.href}>
      <span>{props.title}</span>
      <strong>{props.value}</strong>
      <small>{props.children}</small>
    </a>
  );
}

export function Tabs({ tabs }: { tabs: [name: string, href: string, current: boolean][] }) {
  return (
    <nav class="tabs">
      {tabs.map(([name, href, current]) => (
        <a key={name} href={href} aria-current={current}>
          {name}
        </a>
      ))}
    </nav>
  );
}

/** Chooses the value of one of the URL's parameters. */
export function Choice({ name, values }: { name: string; values: string[] }) {
  return <Tabs tabs={["", ...values].map((v) => [v.replace("_", " ") || "all", here({ [name]: v }), param(name) === v])} />;
}

/** A text field that is bound to one of the URL's parameters. */
export function Filter({ name, label }: { name: string; label: string }) {
  const input = useRef<HTMLInputElement>(null);
  const timer = useRef(0);
  const value = param(name);
  useEffect(() => {
    if (input.current && input.current !== document.activeElement) input.current.value = value;
  }, [value]);
  useEffect(() => () => clearTimeout(timer.current), []);
  const changed = () => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => location.replace(here({ [name]: input.current?.value.trim() })), 300);
  };
  return <input ref={input} type="search" placeholder={label} aria-label={label} spellcheck={false} onInput={changed} />;
}

export function Dialog(props: { title: string; onClose: () => void; children: Children }) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  return (
    <dialog ref={dialog} aria-label={props.title} onClose={props.onClose}>
      <h2>{props.title}</h2>
      {props.children}
    </dialog>
  );
}

/** A button that changes something after a confirmation; children say what will happen. Viewers do not get it. */
export function Action(props: { label: string; method?: string; url: string; body?: () => unknown; timeout?: number; children: Children }) {
  const [state, setState] = useState<{ busy?: boolean; error?: Failure }>();
  if (useContext(Cluster).me.role === "viewer") return null;
  const act = async () => {
    setState({ busy: true });
    try {
      await request(props.method ?? "POST", props.url, props.body?.(), props.timeout);
      setState(undefined);
    } catch (error) {
      setState({ error: error as Failure });
    }
    refresh();
  };
  return (
    <>
      <button type="button" onClick={() => setState({})}>
        {props.label}
      </button>
      {state && (
        <Dialog title={`${props.label}?`} onClose={() => setState(undefined)}>
          <p>{props.children}</p>
          {state.error && <Notice tone="bad">{state.error.message}</Notice>}
          <footer>
            <button type="button" onClick={() => setState(undefined)}>
              Back
            </button>
            <button type="button" class="primary" disabled={state.busy} onClick={act}>
              {props.label}
            </button>
          </footer>
        </Dialog>
      )}
    </>
  );
}

/** The answer of `yr why`. */
export function Why(props: { state: string; reason?: string; trail?: string[] }) {
  if (!props.reason) return null;
  const tone = toneOf(props.state);
  return (
    <div class={`notice why ${tone === "good" ? "calm" : tone}`}>
      <b>Why</b>
      <div>
        {props.reason}
        {props.trail?.map((step) => (
          <small key={step}>{step}</small>
        ))}
      </div>
    </div>
  );
}

export const useWhy = (id: string) => useQuery<Explanation>(path`/yr/v1/why/${id}`);

/** The first line of a text, which opens to the whole. */
export function Folded({ text }: { text: string }) {
  const [first = "", ...rest] = text.trim().split("\n");
  if (rest.length === 0 && first.length <= 120) return <code>{first}</code>;
  return (
    <details>
      <summary>
        <code>{first.slice(0, 120)}</code>
      </summary>
      <pre>{text}</pre>
    </details>
  );
}
