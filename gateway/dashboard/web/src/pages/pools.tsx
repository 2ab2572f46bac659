// The work that waits for resources, and the node pools. Only administrators may see it, because it names all tenants.

import { useQuery } from "../api";
import { amounts, count } from "../format";
import type { PoolStatus } from "../types";
import { Ago, Card, Empty, Loaded, NodeLink, Notice, Page, State, Table } from "../ui";

function Pool({ pool }: { pool: PoolStatus["pools"][number] }) {
  return (
    <>
      {pool.problem && <Notice tone="bad">{`Pool ${pool.name}: ${pool.problem}`}</Notice>}
      <Card
        title={`Pool ${pool.name}${pool.state ? ` (${pool.state})` : ""}`}
        tools={`${pool.provider}, ${pool.min} to ${pool.max} nodes with ${amounts(pool.resources)}`}
      >
        <Table
          rows={pool.machines}
          id={(m) => m.name}
          empty={<Empty title="It has no machines now" />}
          columns={[
            ["Machine", (m) => (["running", "draining"].includes(m.state) ? <NodeLink id={m.name} /> : m.name)],
            ["State", (m) => <State state={m.state} />],
            ["Kept by", (m) => m.kept_by, "text"],
            ["Why", (m) => m.reason, "text"],
            ["Since", (m) => <Ago time={m.since} />, "number"],
          ]}
        />
      </Card>
    </>
  );
}

export function PoolsPage() {
  const status = useQuery<PoolStatus>("/yr/v1/pools");
  return (
    <Page title="Pools">
      <Loaded query={status}>
        {({ demand, pools }) => (
          <>
            <Card title="Unmet demand">
              <Table
                rows={demand}
                id={(d) => [d.kind, d.name, d.tenant, amounts(d.resources), d.reason].join("/")}
                empty={<Empty title="No work waits for resources" />}
                columns={[
                  ["What", (d) => `${d.kind} ${d.name ?? ""}`],
                  ["Tenant", (d) => d.tenant],
                  ["Each needs", (d) => amounts(d.resources)],
                  ["Why", (d) => d.reason, "text"],
                  ["Waiting", (d) => count(d.waiting), "number"],
                  ["Since", (d) => <Ago time={d.since} />, "number"],
                ]}
              />
            </Card>
            {pools.map((pool) => (
              <Pool key={pool.name} pool={pool} />
            ))}
          </>
        )}
      </Loaded>
    </Page>
  );
}
