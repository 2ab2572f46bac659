import { useContext } from "preact/hooks";
import { useQuery } from "../api";
import { byTime, Chart } from "../chart";
import { Cluster } from "../context";
import { amount, bytes, count, figure, sum } from "../format";
import { path, withQuery } from "../route";
import type { DrainBlocker, List, Machine, Node } from "../types";
import { Action, Ago, Card, Empty, Facts, Loaded, Meter, Missed, NodeLink, Page, State, Table, useWhy, Why } from "../ui";

const role = (n: Node) => (n.leader ? "leader" : n.master ? "master" : "agent");

/** How much of a resource is reserved on some nodes, and how much they have. */
export function reserved(nodes: Node[], resource: string): [number, number] {
  const capacity = sum(nodes, (n) => n.capacity?.[resource] ?? 0);
  return [capacity - sum(nodes, (n) => n.available?.[resource] ?? 0), capacity];
}

/** Whether the node sends heartbeats. */
export const isUp = (node: Node) => node.state !== "lost" && !node.silent;

/** A node of the cluster that this one was restored from. */
export const isFormer = (node: Node) => Boolean(node.labels?.["yr.former"]);

function Reserved({ node, resource }: { node: Node; resource: string }) {
  const [used, total] = reserved([node], resource);
  return !isUp(node) ? null : (
    <Meter used={used} total={total}>
      {resource === "Memory" ? amount(resource, used) : figure(resource === "CPU" ? used / 1000 : used)} of {amount(resource, total)}
    </Meter>
  );
}

export function UsageCharts({ machines, minutes }: { machines: Machine[]; minutes: number }) {
  // A sample that only some machines have taken yet would show as a dip.
  const complete = Math.min(...machines.flatMap((m) => m.samples.slice(-1).map((s) => Date.parse(s.at))));
  const samples = machines.flatMap((m) => m.samples).filter((s) => Date.parse(s.at) <= complete);
  return (
    <div class="charts">
      <Chart
        title="CPU in use"
        minutes={minutes}
        top={sum(machines, (m) => m.cores)}
        format={figure}
        series={[{ name: "cores", points: byTime(samples, (s) => s.cpu) }]}
      />
      <Chart
        title="Memory in use"
        minutes={minutes}
        top={sum(machines, (m) => m.memory)}
        format={bytes}
        series={[
          { name: "total", points: byTime(samples, (s) => s.memory) },
          { name: "objects", tone: "second", points: byTime(samples, (s) => s.store) },
        ]}
      />
    </div>
  );
}

/** What a draining node waits for. Only administrators may see the list, which names the work of all tenants. */
function DrainBlockers({ node }: { node: Node }) {
  const shown = !useContext(Cluster).me.tenant && node.state === "draining";
  const blockers = useQuery<List<DrainBlocker>>(shown ? path`/yr/v1/nodes/${node.id}/blockers` : undefined);
  if (!shown) return null;
  return (
    <Card title={`Drain blockers of ${node.id}`}>
      <Loaded query={blockers}>
        {({ items, total, unreachable }) => (
          <>
            <Missed nodes={unreachable} />
            <Table
              rows={total > items.length ? [...items, { what: `and ${count(total - items.length)} more`, reason: "" }] : items}
              id={(b) => b.what}
              columns={[
                ["What", (b) => b.what, "text"],
                ["Why", (b) => b.reason ?? "it is on its way", "text"],
              ]}
              empty={<Empty title="The node has listed none" />}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Nodes() {
  const { nodes, me } = useContext(Cluster);
  const usage = useQuery<List<Machine>>("/yr/v1/usage?limit=10000");
  const machines = new Map(usage.data?.items.map((m) => [m.node, m]));
  const use = (n: Node, of: "cpu" | "memory") => {
    const machine = machines.get(n.id);
    const used = machine?.samples.at(-1)?.[of];
    if (!machine || used === undefined) return null;
    const [total, format] = of === "cpu" ? [machine.cores, figure] : [machine.memory, bytes];
    return <Meter used={used} total={total}>{`${format(used)} of ${format(total)}`}</Meter>;
  };
  return (
    <Page title="Nodes">
      <Missed nodes={usage.data?.unreachable} />
      <Card>
        <Loaded query={nodes}>
          {({ items }) => (
            <Table
              rows={items}
              id={(n) => n.id}
              columns={[
                ["Node", (n) => <NodeLink id={n.id} />],
                ["Role", role],
                ["State", (n) => <State state={n.state} />],
                ["CPU in use", (n) => use(n, "cpu")],
                ["Memory in use", (n) => use(n, "memory")],
                ["CPU reserved", (n) => <Reserved node={n} resource="CPU" />],
                ["Workers", (n) => isUp(n) && count(n.workers), "number"],
                ["Why", (n) => n.reason, "text"],
              ]}
            />
          )}
        </Loaded>
      </Card>
      {nodes.data?.items.map((n) => (
        <DrainBlockers key={n.id} node={n} />
      ))}
      {!me.tenant && nodes.data?.total === 1 && (
        <Empty title="Add a node" code="yr start --join HOST:22770 --token TOKEN">
          Run this on another machine. The first node printed the whole command when it started.
        </Empty>
      )}
    </Page>
  );
}

export function NodePage({ id }: { id: string }) {
  const { nodes, me } = useContext(Cluster);
  const node = nodes.data?.items.find((n) => n.id === id);
  const usage = useQuery<List<Machine>>(withQuery("/yr/v1/usage", { node: id, samples: 720 }));
  const why = useWhy(id).data;
  const cordon = path`/yr/v1/nodes/${id}/cordon`;
  const tools = !me.tenant && node && isUp(node) && (
    <>
      <a href={withQuery("#/instances", { node: id, all: 1 })}>Workers</a>
      <a href={withQuery("#/logs", { node: id })}>Logs</a>
      {node.state === "ready" ? (
        <Action label="Cordon" url={cordon}>
          The node gets no new work. What runs there goes on.
        </Action>
      ) : (
        <Action label="Uncordon" method="DELETE" url={cordon}>
          The node gets new work again.
        </Action>
      )}
    </>
  );
  return (
    <Page title={id} parent={["Nodes", "#/nodes"]} state={node?.state} tools={tools}>
      <Loaded query={nodes}>
        {() =>
          !node ? (
            <Empty title="The cluster has no such node" />
          ) : (
            <>
              {node.state !== "ready" && <Why state={node.state} reason={why?.reason ?? node.reason} trail={why?.trail} />}
              <DrainBlockers node={node} />
              {isUp(node) && <Loaded query={usage}>{({ items }) => <UsageCharts machines={items} minutes={60} />}</Loaded>}
              <Card>
                <Facts
                  facts={{
                    Role: role(node),
                    Address: node.address,
                    Version: node.version,
                    Started: <Ago time={node.started} />,
                    Workers: count(node.workers),
                    "Shared memory": `${bytes(node.store.live)} of ${bytes(node.store.capacity)}`,
                    Labels: Object.entries(node.labels ?? {})
                      .map((pair) => pair.join("="))
                      .join(", "),
                  }}
                />
              </Card>
              <Card title="Resources">
                <Table
                  rows={Object.keys(node.capacity ?? {})}
                  id={(name) => name}
                  columns={[
                    ["Resource", (name) => name],
                    ["Reserved", (name) => <Reserved node={node} resource={name} />, "text"],
                  ]}
                />
              </Card>
            </>
          )
        }
      </Loaded>
    </Page>
  );
}
