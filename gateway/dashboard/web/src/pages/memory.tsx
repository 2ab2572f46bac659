import { useContext } from "preact/hooks";
import { useQuery } from "../api";
import { Cluster } from "../context";
import { bytes, count, megabytes, sum } from "../format";
import { path } from "../route";
import type { Instance, List, Overview, Owner, StoredObject, Tier, Tiers } from "../types";
import { Begin, Card, Empty, Listing, Loaded, listURL, Meter, NodeLink, Notice, Page, State, Table, Tile, WhyLink } from "../ui";
import { describe } from "./instances";
import { isUp } from "./nodes";

/** A node lists no more objects than this. */
const MAX_OBJECTS = 100_000;
const LARGEST = 20;
const EVERY = 15_000;

function TiersCard({ tiers }: { tiers: Tiers }) {
  const rows: ({ name: string; hits: number } & Partial<Tier>)[] = [
    { name: "Memory", ...tiers.memory },
    { name: "Disk", ...tiers.disk },
    { name: "Other nodes", hits: tiers.remote_hits },
    { name: "Second level", hits: tiers.second_level_hits },
  ];
  const reads = sum(rows, (t) => t.hits) + tiers.misses;
  return (
    <Card title="Keys by tier">
      <Table
        rows={rows}
        id={(t) => t.name}
        empty={null}
        columns={[
          ["Tier", (t) => t.name],
          ["In use", (t) => (t.capacity ? `${bytes(t.bytes ?? 0)} of ${bytes(t.capacity)}` : ""), "number"],
          ["Hits", (t) => count(t.hits), "number"],
          ["Share of reads", (t) => (reads ? `${Math.round((100 * t.hits) / reads)} %` : ""), "number"],
          ["Evictions", (t) => (t.evictions === undefined ? "" : count(t.evictions)), "number"],
        ]}
      />
    </Card>
  );
}

export function Memory() {
  const { tenant } = useContext(Cluster).me;
  const tiers = useQuery<Overview>(tenant ? undefined : "/yr/v1/overview", EVERY).data?.tiers;
  const nodes = useContext(Cluster).nodes.data?.items.filter(isUp);
  const owners = useQuery<List<Owner>>(listURL("/yr/v1/owners", []), EVERY);
  const workers = useQuery<List<Instance>>("/yr/v1/workers?limit=10000", EVERY);
  const live = sum(nodes ?? [], (n) => n.store.live);
  const capacity = sum(nodes ?? [], (n) => n.store.capacity);
  const largest = owners.data?.items[0]?.memory ?? 0;
  const used = (v: Instance) => v.memory_used ?? 0;
  return (
    <Page title="Memory">
      {nodes && (
        <div class="tiles">
          <Tile title="Shared memory" value={bytes(live)}>
            <Meter used={live} total={capacity}>
              of {bytes(capacity)}
            </Meter>
          </Tile>
          <Tile title="Objects" value={count(sum(nodes, (n) => n.store.objects))}>
            that are referred to
          </Tile>
          {workers.data && (
            <Tile title="Worker processes" value={megabytes(sum(workers.data.items, used))}>
              in {count(workers.data.items.length)} workers
            </Tile>
          )}
        </div>
      )}
      {nodes?.some((n) => n.store.objects > MAX_OBJECTS) && (
        <Notice tone="busy">The sums by owner cover only {count(MAX_OBJECTS)} objects of each node.</Notice>
      )}
      <Listing
        title="Objects by owner"
        query={owners}
        id={(o) => o.owner + o.job + o.node}
        columns={[
          ["Job", (o) => (o.job ? <a href={path`#/memory/${o.job}`}>{o.job}</a> : "none")],
          ["Owning session", (o) => <code>{o.owner || "none"}</code>],
          ["Node", (o) => <NodeLink id={o.node} />],
          [
            "In memory",
            (o) => (
              <Meter used={o.memory} total={largest * 1.2}>
                {bytes(o.memory)}
              </Meter>
            ),
            "text",
          ],
          ["On disk", (o) => bytes(o.disk), "number"],
          ["On other nodes", (o) => bytes(o.remote), "number"],
          ["Objects", (o) => count(o.objects), "number"],
        ]}
        empty={
          <Begin title="No objects" code="ref = yr.put(numpy.zeros(10_000_000))">
            An object stays in memory for as long as something refers to it.
          </Begin>
        }
      />
      <Card title="Largest worker processes">
        <Loaded query={workers}>
          {({ items }) => (
            <Table
              rows={items.toSorted((a, b) => used(b) - used(a)).slice(0, LARGEST)}
              id={(v) => v.id + v.node}
              empty={<Empty title="No worker runs" />}
              columns={[
                ["Instance", (v) => <WhyLink id={v.id} />],
                ["Class", describe],
                ["Node", (v) => <NodeLink id={v.node} />],
                [
                  "Uses",
                  (v) => (
                    <Meter used={used(v)} total={v.resources?.Memory ?? 0}>
                      {megabytes(used(v))}
                    </Meter>
                  ),
                  "text",
                ],
                ["Reserved", (v) => megabytes(v.resources?.Memory ?? 0), "number"],
              ]}
            />
          )}
        </Loaded>
      </Card>
      {tiers && <TiersCard tiers={tiers} />}
    </Page>
  );
}

export function Objects({ job }: { job: string }) {
  const objects = useQuery<List<StoredObject>>(listURL("/yr/v1/objects", [], { job }), EVERY);
  return (
    <Page title={`Objects of ${job}`} parent={["Memory", "#/memory"]}>
      <Listing
        query={objects}
        id={(o) => o.id + o.node}
        empty={<Empty title="This job has no objects" />}
        columns={[
          ["Object", (o) => <WhyLink id={o.id} />],
          ["State", (o) => <State state={o.state} />],
          ["Node", (o) => <NodeLink id={o.node} />],
          ["Where", (o) => o.where],
          ["Owning session", (o) => <code>{o.owner}</code>, "text"],
          ["References", (o) => count(o.refs), "number"],
          ["Size", (o) => bytes(o.size), "number"],
        ]}
      />
    </Page>
  );
}
