import { useQuery } from "../api";
import { count, duration } from "../format";
import { here, param, path } from "../route";
import type { List, Span, Trace } from "../types";
import { Ago, Begin, Card, Facts, Filter, Id, Listing, Loaded, listURL, Meter, NodeLink, Page, State, Tabs, Why } from "../ui";

const FILTERS = ["name", "failed"];
const MAX_INDENT = 12;

export function Traces() {
  const traces = useQuery<List<Trace> & { enabled: boolean }>(listURL("/yr/v1/traces", FILTERS));
  const longest = Math.max(0, ...(traces.data?.items.map((t) => t.duration_ns) ?? []));
  const tools = (
    <>
      <Filter name="name" label="Name" />
      <Tabs
        tabs={[
          ["all", here({ failed: "" }), !param("failed")],
          ["failed", here({ failed: 1 }), param("failed") !== ""],
        ]}
      />
    </>
  );
  return (
    <Page title="Traces" tools={tools}>
      <Listing
        query={traces}
        id={(t) => t.id}
        columns={[
          ["Trace", (t) => <Id href={path`#/traces/${t.id}`}>{t.id.slice(0, 16)}</Id>],
          ["State", (t) => <State state={t.failed ? "failed" : "ok"} />],
          ["Name", (t) => t.name, "text"],
          ["Tenant", (t) => t.tenant],
          [
            "Took",
            (t) => (
              <Meter used={t.duration_ns} total={longest * 1.2}>
                {duration(t.duration_ns / 1e9)}
              </Meter>
            ),
          ],
          ["Spans", (t) => count(t.spans), "number"],
          ["Started", (t) => <Ago time={t.start} />, "number"],
        ]}
        empty={
          traces.data?.enabled ? (
            <Begin filters={FILTERS} title="No traces yet" code="yr invoke hello">
              Call a service or a function. Sampled requests appear here.
            </Begin>
          ) : (
            <Begin title="Tracing is off" code="yr start --master --enable_trace">
              With tracing on, each request is drawn as a timeline of its calls, tasks and actors. No collector is needed.
            </Begin>
          )
        }
      />
    </Page>
  );
}

/** Date.parse drops what is below a millisecond, and many spans are shorter than that. */
function secondsAfter(origin: number, time: string): number {
  const fraction = /\.\d+/.exec(time)?.[0] ?? "";
  return (Date.parse(time.replace(fraction, "")) - origin) / 1000 + Number(fraction);
}

type Placed = Span & { depth: number; at: number };

/** Puts children below their parents, the earliest first. A span whose parent was not kept is a root. */
function arrange(spans: Span[]): Placed[] {
  const origin = Date.parse(spans[0]?.start ?? "");
  const sorted = spans.map((s) => ({ ...s, depth: 0, at: secondsAfter(origin, s.start) })).sort((a, b) => a.at - b.at);
  const children = new Map<string | undefined, Placed[]>(sorted.map((s) => [s.id, []]));
  for (const span of sorted) children.get(span.parent)?.push(span);
  const placed = new Set<Placed>();
  // The second pass takes spans whose parents form a cycle.
  const stack = [...sorted.filter((s) => !children.has(s.parent)), ...sorted].reverse();
  for (let span = stack.pop(); span; span = stack.pop()) {
    if (placed.has(span)) continue;
    placed.add(span);
    for (const child of children.get(span.id)?.toReversed() ?? []) {
      if (!placed.has(child)) child.depth = span.depth + 1;
      stack.push(child);
    }
  }
  return [...placed];
}

function Timeline({ spans }: { spans: Placed[] }) {
  const from = Math.min(...spans.map((s) => s.at));
  const length = Math.max(...spans.map((s) => s.at + s.duration_ns / 1e9)) - from || 1e-9;
  const share = (seconds: number) => `${(100 * seconds) / length}%`;
  return (
    <table class="timeline">
      <thead>
        <tr>
          <th scope="col">Span</th>
          <th scope="col" class="number">
            Took
          </th>
          <th scope="col">
            <div class="axis">
              {[0, 0.25, 0.5, 0.75, 1].map((part) => (
                <span key={part}>{duration(part * length)}</span>
              ))}
            </div>
          </th>
        </tr>
      </thead>
      <tbody>
        {spans.map((s) => {
          const open = param("span") === s.id;
          return [
            <tr key={s.id}>
              <td style={{ paddingLeft: `${16 + 14 * Math.min(s.depth, MAX_INDENT)}px` }} title={s.name}>
                <a href={here({ span: open ? "" : s.id })} aria-expanded={open}>
                  {s.name}
                </a>{" "}
                <small class="muted">{s.service}</small> {s.error && <State state="failed" />}
              </td>
              <td class="number">{duration(s.duration_ns / 1e9)}</td>
              <td>
                <div class={s.error ? "bar bad" : "bar"} style={{ marginLeft: share(s.at - from), width: share(s.duration_ns / 1e9) }} />
              </td>
            </tr>,
            open && (
              <tr key={`${s.id} facts`} class="opened">
                <td colSpan={3}>
                  <Why state="failed" reason={s.error} />
                  <Facts
                    facts={{
                      Span: <code>{s.id}</code>,
                      Node: s.node && <NodeLink id={s.node} />,
                      "Began after": duration(s.at - from),
                      ...s.attributes,
                    }}
                  />
                </td>
              </tr>
            ),
          ];
        })}
      </tbody>
    </table>
  );
}

export function TracePage({ id }: { id: string }) {
  const trace = useQuery<{ spans: Span[] }>(path`/yr/v1/traces/${id}`, 10_000);
  const spans = arrange(trace.data?.spans ?? []);
  const failed = spans.findLast((s) => s.error);
  return (
    <Page title={spans[0]?.name ?? "Trace"} parent={["Traces", "#/traces"]} tools={<code class="muted">{id}</code>}>
      <Why state="failed" reason={failed && `${failed.name}: ${failed.error}`} />
      <Card>
        <Loaded query={trace}>{() => <Timeline spans={spans} />}</Loaded>
      </Card>
    </Page>
  );
}
