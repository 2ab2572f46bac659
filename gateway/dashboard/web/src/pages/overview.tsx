import { useContext } from "preact/hooks";
import { type Query, useQuery } from "../api";
import { byCause, isRecent } from "../causes";
import { Cluster } from "../context";
import { count, figure, megabytes, sum } from "../format";
import { path } from "../route";
import type { Call, Cursor, DeadLetter, Instance, Issue, Job, List, Machine, Node, Overview, Service, Task, Traffic } from "../types";
import { Ago, Card, Empty, Meter, Missed, Page, Problem, State, Table, Tile } from "../ui";
import { jobLink } from "./jobs";
import { isFormer, isUp, reserved, UsageCharts } from "./nodes";
import { loadOf, serviceColumns, serviceLink } from "./services";

/** How many tasks, jobs and dead letters are named. */
const FEW = 4;
/** How many failures of each kind are read to find their causes. */
const GROUPED = 50;
/** With more nodes than this, their histories are not added up. */
const MAX_CHARTED = 32;

type Row = Omit<Issue, "since"> & { href: string; since?: string | number };

const rowOf = (i: Issue): Row => ({ ...i, href: i.kind === "stream" ? "#/streams" : path`#/why/${i.id}` });

function taskRow({ invocation: v, reason, function: name }: Task): Row {
  return { kind: "task", id: v.id, name, state: v.state, reason, since: v.ended ?? v.created, href: path`#/tasks/${v.id}` };
}

function letterRow(l: DeadLetter): Row {
  return {
    kind: "message to",
    id: l.id,
    name: `${l.system}/${l.name}`,
    state: "dead",
    reason: l.error,
    since: l.time,
    href: "#/dead-letters",
  };
}

function Issues(props: { title: string; rows: Row[]; more: Record<string, string>; none: string; loading: boolean }) {
  const tools = Object.entries(props.more).map(([name, href]) => (
    <a key={name} href={href}>
      {name}
    </a>
  ));
  return (
    <Card title={props.title} tools={tools}>
      <Table
        class="issues"
        rows={props.rows}
        id={(r) => r.kind + r.id}
        empty={<div class="loading">{props.loading ? "Loading…" : props.none}</div>}
        columns={[
          ["What", (r) => <a href={r.href}>{`${r.kind} ${r.name ?? r.id}`}</a>],
          [
            "State",
            (r) => (
              <>
                <State state={r.state} /> {r.count && r.count > 1 ? <span title="Failures with this cause">×{count(r.count)}</span> : null}
              </>
            ),
          ],
          ["Why", (r) => r.reason.split("\nTraceback")[0], "text"],
          ["Since", (r) => <Ago time={r.since} />, "number"],
        ]}
      />
    </Card>
  );
}

function ClusterTiles({ nodes }: { nodes: Node[] }) {
  const living = nodes.filter(isUp);
  const [cpu, cores] = reserved(living, "CPU");
  const [memory, allMemory] = reserved(living, "Memory");
  return (
    <>
      <Tile title="Nodes" href="#/nodes" value={count(living.length)}>
        {living.length < nodes.length ? `${nodes.length - living.length} down` : `${count(sum(living, (n) => n.workers))} workers`}
      </Tile>
      <Tile title="CPU reserved" href="#/nodes" value={figure(cpu / 1000)}>
        <Meter used={cpu} total={cores}>
          of {figure(cores / 1000)}
        </Meter>
      </Tile>
      <Tile title="Memory reserved" href="#/memory" value={megabytes(memory)}>
        <Meter used={memory} total={allMemory}>
          of {megabytes(allMemory)}
        </Meter>
      </Tile>
    </>
  );
}

function WorkTiles({ overview }: { overview: Overview }) {
  return (
    <>
      <Tile title="Instances running" href="#/instances" value={count(overview.instances.running ?? 0)}>
        {count(overview.instances.scheduling ?? 0)} waiting, {count(overview.calls)} calls
      </Tile>
      <Tile title="Tasks running" href="#/tasks" value={count(overview.tasks_running)}>
        {count(overview.tasks_waiting)} waiting
      </Tile>
    </>
  );
}

export function OverviewPage() {
  const cluster = useContext(Cluster);
  const nodes = cluster.nodes.data?.items;
  // The summary covers all tenants, so a tenant lists its own waiting work instead.
  const { tenant } = cluster.me;
  const overview = useQuery<Overview>(tenant ? undefined : "/yr/v1/overview");
  const ownInstances = useQuery<List<Instance>>(tenant && `/yr/v1/instances?state=scheduling&limit=${FEW}`, 10_000);
  const ownCalls = useQuery<List<Call>>(tenant && `/yr/v1/calls?state=queued&limit=${FEW}`, 10_000);
  const usage = useQuery<List<Machine>>(nodes && nodes.length <= MAX_CHARTED ? "/yr/v1/usage?samples=180" : undefined);
  const services = useQuery<List<Service>>("/yr/v1/services?active=1");
  const firstServices = useQuery<List<Service>>("/yr/v1/services?limit=5");
  const traffic = useQuery<List<Traffic>>("/yr/v1/services/traffic?active=1");
  const waitingTasks = useQuery<Cursor<Task>>(`/yr/v1/tasks?state=waiting&limit=${FEW}`, 10_000);
  const failedTasks = useQuery<Cursor<Task>>(`/yr/v1/tasks?state=failed&limit=${GROUPED}`, 10_000);
  const lateTasks = useQuery<Cursor<Task>>(`/yr/v1/tasks?state=timed_out&limit=${GROUPED}`, 30_000);
  const pendingJobs = useQuery<List<Job>>(`/yr/v1/jobs?state=pending&limit=${FEW}`, 30_000);
  const failedJobs = useQuery<List<Job>>(`/yr/v1/jobs?state=failed&limit=${GROUPED}`, 30_000);
  const letters = useQuery<Cursor<DeadLetter>>(`/yr/v1/actors/dead-letters?limit=${GROUPED}`, 30_000);

  const queries: Query<unknown>[] = [services, waitingTasks, failedTasks, lateTasks, pendingJobs, failedJobs, letters];
  queries.push(...(tenant ? [ownInstances, ownCalls] : [overview]));
  const error = queries.find((q) => q.error)?.error;
  const loading = queries.some((q) => !q.data && !q.error);
  const items = <T,>(query: Query<{ items: T[] | null }>) => query.data?.items ?? [];
  const load = (s: Service) => loadOf(items(traffic), s.urn);
  const nodeRow = (n: Node): Row => ({ kind: "node", id: n.id, state: n.state, reason: n.reason ?? "", href: path`#/nodes/${n.id}` });
  const jobRow = (j: Job): Row => ({
    kind: "job",
    id: j.id,
    state: j.state,
    reason: j.reason ?? "",
    since: j.ended ?? j.submitted,
    href: jobLink(j),
  });
  const serviceRows = (state: string, why: (s: Service) => string | false | undefined): Row[] =>
    items(services)
      .map((s) => ({ kind: "service", id: s.urn, name: s.name, state, reason: why(s) || "", href: serviceLink(s) }))
      .filter((row) => row.reason)
      .slice(0, FEW);

  const waiting = [
    ...(nodes ?? []).filter((n) => n.state === "draining").map(nodeRow),
    ...(overview.data?.waiting ?? []).map(rowOf),
    ...items(ownInstances).map((v) => rowOf({ ...v, kind: "instance", name: v.class, reason: v.reason ?? "" })),
    ...items(ownCalls).map((c) => rowOf({ ...c, kind: "call", name: c.function })),
    ...serviceRows("queued", (s) => s.queued > 0 && (s.reason ?? `${count(s.queued)} requests wait for an instance`)),
    ...items(pendingJobs).map(jobRow),
    ...items(waitingTasks).map(taskRow),
  ];
  const failed = [
    ...(nodes ?? []).filter((n) => ["lost", "unreachable", "stalled"].includes(n.state) && !isFormer(n)).map(nodeRow),
    ...serviceRows("failing", (s) => {
      const { errors, rate } = load(s);
      return (!s.queued && s.reason) || (errors > 0 && `${figure((100 * errors) / rate)} % of the last minute's requests failed`);
    }),
    ...byCause([...items(failedTasks), ...items(lateTasks)].map(taskRow).filter(isRecent), (row) => row.name).slice(0, FEW),
    ...byCause(items(failedJobs).map(jobRow).filter(isRecent)).slice(0, FEW),
    ...byCause(items(letters).map(letterRow)).slice(0, FEW), // these wait for a decision, however old they are
    ...(overview.data?.failed ?? []).map(rowOf),
  ];
  const busiest = items(services).toSorted((a, b) => load(b).rate - load(a).rate);
  const idle = items(firstServices).filter((s) => !busiest.some((other) => other.urn === s.urn));

  if (error?.status === 403) {
    return (
      <Page title="Overview">
        <Problem error={error} />
      </Page>
    );
  }
  return (
    <Page title="Overview">
      <Problem error={error} />
      <Missed nodes={overview.data?.unreachable} />
      <div class="tiles">
        {nodes && <ClusterTiles nodes={nodes} />}
        {overview.data && <WorkTiles overview={overview.data} />}
        {traffic.data && (
          <Tile title="Requests per second" href="#/services" value={figure(sum(items(traffic), (t) => t.minute.rate))}>
            {figure(sum(items(traffic), (t) => t.minute.errors))} failing
          </Tile>
        )}
      </div>
      {usage.data && <UsageCharts machines={usage.data.items} minutes={15} />}
      <Issues
        title="Failed"
        rows={failed}
        loading={loading}
        none={error ? "Not known." : "Nothing has failed in the last hour."}
        more={{ Tasks: "#/tasks?state=failed", Jobs: "#/jobs?state=failed", "Dead letters": "#/dead-letters" }}
      />
      <Issues
        title="Waiting"
        rows={waiting}
        loading={loading}
        none={error ? "Not known." : "Nothing is waiting."}
        more={{ Tasks: "#/tasks?state=waiting", Instances: "#/instances?state=scheduling", Calls: "#/calls?state=queued" }}
      />
      {services.data && (
        <Card title="Services" tools={<a href="#/services">All</a>}>
          <Table
            rows={[...busiest, ...idle].slice(0, 5)}
            id={(s) => s.urn + s.node}
            columns={serviceColumns(items(traffic))}
            empty={
              <Empty title="Nothing is deployed yet" code="yr deploy app.py:app --name hello">
                Deploy a web application or a handler, or run a program that calls yr.init().
              </Empty>
            }
          />
        </Card>
      )}
    </Page>
  );
}
