import { now, useQuery } from "../api";
import { byTime, Chart, INTERVAL } from "../chart";
import { count, duration, figure, latency, percent, sum } from "../format";
import { path, withQuery } from "../route";
import type { List, Load, Service, ServiceLog, Traffic } from "../types";
import {
  Ago,
  Begin,
  Card,
  type Column,
  Empty,
  Filter,
  Folded,
  Listing,
  Loaded,
  listURL,
  NodeLink,
  Page,
  State,
  Table,
  Why,
  WhyLink,
} from "../ui";

const MINUTES = 15;

export const serviceLink = (s: Service) => path`#/services/${s.tenant}/${s.name}`;

/** The last minute of a version. It comes from several nodes only after its queue has moved; then the slower one counts. */
export function loadOf(traffic: Traffic[], urn: string): Load {
  const loads = traffic.filter((t) => t.urn === urn).map((t) => t.minute);
  return {
    rate: sum(loads, (l) => l.rate),
    errors: sum(loads, (l) => l.errors),
    p50: Math.max(0, ...loads.map((l) => l.p50)),
    p99: Math.max(0, ...loads.map((l) => l.p99)),
  };
}

/** A service is failing if its instances do not start, or if most requests of the last minute have failed. */
function stateOf(s: Service, load: Load): string {
  const failedLately = now() - Date.parse(s.failures?.[0]?.at ?? "") < 60_000;
  if (load.rate > 0 ? load.errors > load.rate / 2 : failedLately) return "failing";
  return s.instances > 0 ? "running" : s.reason ? "failing" : s.starting > 0 ? "starting" : "idle";
}

const reasonOf = (s: Service, load: Load) => s.reason ?? (stateOf(s, load) === "failing" ? s.failures?.[0]?.message : undefined);

export function serviceColumns(traffic: Traffic[]): Column<Service>[] {
  const measure = (show: (l: Load) => string) => (s: Service) => {
    const load = loadOf(traffic, s.urn);
    return load.rate > 0 ? show(load) : "–";
  };
  return [
    ["Service", (s) => <a href={serviceLink(s)}>{s.name}</a>],
    ["Version", (s) => s.version],
    ["Tenant", (s) => s.tenant],
    ["State", (s) => <State state={stateOf(s, loadOf(traffic, s.urn))} />],
    ["Why", (s) => reasonOf(s, loadOf(traffic, s.urn)), "text"],
    ["Instances", (s) => count(s.instances), "number"],
    ["Queued", (s) => count(s.queued), "number"],
    ["Requests/s", measure((l) => figure(l.rate)), "number"],
    ["Errors", measure((l) => percent(l.errors / l.rate)), "number"],
    ["p50", measure((l) => duration(l.p50)), "number"],
    ["p99", measure((l) => duration(l.p99)), "number"],
  ];
}

export function Services() {
  const services = useQuery<List<Service>>(listURL("/yr/v1/services", ["tenant"]));
  const traffic = useQuery<List<Traffic>>("/yr/v1/services/traffic?limit=10000");
  return (
    <Page title="Services" tools={<Filter name="tenant" label="Tenant" />}>
      <Listing
        query={services}
        id={(s) => s.urn + s.node}
        columns={serviceColumns(traffic.data?.items ?? [])}
        empty={
          <Begin filters={["tenant"]} title="No services yet" code="yr deploy app.py:app --name hello">
            A service is a web application or a handler that scales with its requests.
          </Begin>
        }
      />
    </Page>
  );
}

export function TrafficCharts({ traffic }: { traffic: Traffic[] }) {
  const points = traffic.flatMap((t) => t.points ?? []);
  const last = Math.floor(now() / INTERVAL - 1) * INTERVAL;
  const first = Math.min(last - 60_000, ...points.map((p) => Date.parse(p.at) - INTERVAL));
  const filled = (value: (l: Load) => number) => {
    const rates = byTime(points, value);
    for (let at = first; at <= last; at += INTERVAL) rates.set(at, rates.get(at) ?? 0);
    return rates;
  };
  return (
    <div class="charts">
      <Chart
        title="Requests per second"
        minutes={MINUTES}
        format={figure}
        series={[
          { name: "all", points: filled((l) => l.rate) },
          { name: "errors", tone: "bad", points: filled((l) => l.errors) },
        ]}
      />
      <Chart
        title="Latency"
        minutes={MINUTES}
        format={latency}
        series={[
          { name: "p50", points: byTime(points, (l) => l.p50, Math.max) },
          { name: "p99", tone: "second", points: byTime(points, (l) => l.p99, Math.max) },
        ]}
      />
    </div>
  );
}

export function ServicePage({ tenant, name }: { tenant: string; name: string }) {
  const of = { tenant, name: `0@${name.replace("/", "@")}` };
  const services = useQuery<List<Service>>(withQuery("/yr/v1/services", { tenant, limit: 10_000 }));
  const traffic = useQuery<List<Traffic>>(withQuery("/yr/v1/services/traffic", of));
  const logs = useQuery<List<ServiceLog>>(withQuery("/yr/v1/services/logs", { ...of, limit: 20 }), 10_000);
  const versions = services.data?.items.filter((s) => s.name === name);
  const reason = versions?.map((s) => reasonOf(s, loadOf(traffic.data?.items ?? [], s.urn))).find(Boolean);
  const failures = (versions ?? []).flatMap((s) => s.failures ?? []).sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
  const url = (versions?.find((s) => s.version === "latest") ?? versions?.[0])?.url;
  return (
    <Page title={name} parent={["Services", "#/services"]}>
      <Why state="failed" reason={reason} />
      {url && (
        <p>
          URL: <code>{url}</code>
        </p>
      )}
      <Loaded query={traffic}>{({ items }) => <TrafficCharts traffic={items} />}</Loaded>
      <Card title="Versions">
        <Loaded query={services}>
          {() => (
            <Table
              rows={versions}
              id={(s) => s.urn + s.node}
              empty={<Empty title="There is no such service" />}
              columns={[
                ...serviceColumns(traffic.data?.items ?? []).slice(1),
                ["Scales", (s) => `${s.min} to ${s.max || 100}`, "number"],
                ["Queue on", (s) => <NodeLink id={s.node} />],
              ]}
            />
          )}
        </Loaded>
      </Card>
      {failures.length > 0 && (
        <Card title="Last failures">
          <Table
            rows={failures}
            id={(f) => f.request}
            columns={[
              ["When", (f) => <Ago time={f.at} />],
              ["Why", (f) => <Folded text={`${f.message}\n${f.traceback ?? ""}`} />, "text"],
              ["Request", (f) => <WhyLink id={f.request} />],
            ]}
          />
        </Card>
      )}
      <Card title="Logs of its instances">
        <Loaded query={logs}>
          {({ items }) => (
            <Table
              rows={items}
              id={(l) => l.worker}
              empty={<Empty title="No instance runs or has printed anything" />}
              columns={[
                ["Worker", (l) => <WhyLink id={l.worker} />],
                ["State", (l) => <State state={l.alive ? "running" : "ended"} />],
                ["Version", (l) => l.urn.split(":").at(-1), "text"],
                ["Last printed", (l) => <Ago time={l.printed} />, "number"],
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
