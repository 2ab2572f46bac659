import { useQuery } from "../api";
import { amounts, count, megabytes } from "../format";
import { Log } from "../log";
import { param, path, withQuery } from "../route";
import type { Call, Instance, List } from "../types";
import {
  Ago,
  Begin,
  Card,
  Choice,
  Facts,
  Filter,
  Listing,
  listURL,
  NodeLink,
  Page,
  Problem,
  State,
  Tabs,
  useWhy,
  Why,
  WhyLink,
} from "../ui";

const FILTERS = ["state", "job", "node"];

const EXAMPLE = `@yr.instance
class Counter: ...

counter = Counter.invoke()`;

function Tools({ calls, states }: { calls: boolean; states: string[] }) {
  return (
    <>
      <Filter name="job" label="Job" />
      <Filter name="node" label="Node" />
      <Choice name="state" values={states} />
      <Tabs
        tabs={[
          ["instances", "#/instances", !calls && !param("all") && !param("sandboxes")],
          ["with workers", "#/instances?all=1", !calls && param("all") !== ""],
          ["sandboxes", "#/instances?sandboxes=1", !calls && param("sandboxes") !== ""],
          ["calls", "#/calls", calls],
        ]}
      />
    </>
  );
}

/** The classes in which yr itself runs users' code. */
const HOSTS = new Map([
  ["yr._service.host.Host", "service worker"],
  ["yr.actors._host.Host", "actor worker"],
  ["yr._tasks.host.Host", "task worker"],
  ["yr.sandbox.Container", "sandbox"],
  ["yr.sandbox.instance.SandboxInstance", "sandbox"],
  ["yr.sandbox._container.ContainerProxy", "sandbox proxy"],
  ["", "stateless worker"],
]);

export const describe = (v: Instance) => [HOSTS.get(v.class ?? "") ?? v.class, v.name && `“${v.name}”`].filter(Boolean).join(" ");

export function Instances() {
  const kind = param("sandboxes") ? "sandboxes" : "instances";
  const instances = useQuery<List<Instance>>(listURL(`/yr/v1/${kind}`, [...FILTERS, "all"]));
  return (
    <Page title="Instances" tools={<Tools calls={false} states={["scheduling", "creating", "running"]} />}>
      <Listing
        query={instances}
        id={(v) => v.id + v.node}
        columns={[
          ["Instance", (v) => <WhyLink id={v.id} />],
          ["Class", (v) => describe(v) + (v.image ? ` in ${v.image.split("@")[0] || "the default image"}` : "")],
          ["State", (v) => <State state={v.state} />],
          ["Why", (v) => v.reason, "text"],
          ["Node", (v) => <NodeLink id={v.node} />],
          ["Reserved", (v) => amounts(v.resources)],
          ["Uses", (v) => v.memory_used !== undefined && megabytes(v.memory_used), "number"],
          ["Calls", (v) => count(v.pending), "number"],
          ["Since", (v) => <Ago time={v.since} />, "number"],
        ]}
        empty={
          <Begin filters={FILTERS} title={`No ${kind}`} code={kind === "sandboxes" ? 'yr.sandbox.create(image="busybox")' : EXAMPLE}>
            An instance is an object that lives in a worker process. Services, tasks and actors run in instances too.
          </Begin>
        }
      />
    </Page>
  );
}

export function Calls() {
  const calls = useQuery<List<Call>>(listURL("/yr/v1/calls", FILTERS));
  return (
    <Page title="Calls" tools={<Tools calls states={["waiting", "queued", "running"]} />}>
      <Listing
        query={calls}
        id={(c) => c.id + c.node}
        columns={[
          ["Call", (c) => <WhyLink id={c.id} />],
          ["Function", (c) => c.function],
          ["State", (c) => <State state={c.state} />],
          ["Why", (c) => c.reason, "text"],
          ["Node", (c) => <NodeLink id={c.node} />],
          ["Since", (c) => <Ago time={c.since} />, "number"],
        ]}
        empty={
          <Begin filters={FILTERS} title="No open calls" code="yr.get(square.invoke(3))">
            A call is listed here until it ends.
          </Begin>
        }
      />
    </Page>
  );
}

/** Whatever `yr why` knows: an instance, a worker, a call, an object or a resource group, also after its end. */
export function Explained({ id }: { id: string }) {
  const why = useWhy(id);
  const kind = why.data?.kind;
  const v = useQuery<List<Instance>>(kind === "instance" || kind === "worker" ? withQuery("/yr/v1/instances", { id, all: 1 }) : undefined)
    .data?.items[0];
  // The log of a worker outlasts what `yr why` remembers of it.
  const forgotten = why.error?.status === 404;
  const unstarted = ["new", "scheduling", "schedule_failed", "waiting", "queued"].includes(why.data?.state ?? "");
  const hasLog = forgotten || (!unstarted && (kind === "instance" || kind === "worker" || kind === "call"));
  return (
    <Page
      title={kind ? `${kind} ${id}` : id}
      parent={kind === "call" ? ["Calls", "#/calls"] : ["Instances", "#/instances"]}
      state={why.data?.state}
    >
      {!forgotten && <Problem error={why.error} />}
      {why.data && <Why {...why.data} />}
      {v && (
        <Card>
          <Facts
            facts={{
              Class: describe(v),
              Tenant: v.tenant,
              Job: <a href={withQuery("#/instances", { job: v.job, all: 1 })}>{v.job}</a>,
              Node: <NodeLink id={v.node} />,
              PID: v.pid,
              Reserved: amounts(v.resources),
              Uses: v.memory_used !== undefined && megabytes(v.memory_used),
              Restarts: v.restarts,
              Since: <Ago time={v.since} />,
            }}
          />
        </Card>
      )}
      {hasLog && <Log key={v?.restarts ?? 0} source="file" url={path`/yr/v1/logs/${id}`} command={`yr logs ${id}`} />}
    </Page>
  );
}
