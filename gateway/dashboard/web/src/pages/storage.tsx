// What uses the masters' disks. Only administrators may see it, because it names all tenants.

import { useQuery } from "../api";
import { bytes, count } from "../format";
import type { Storage } from "../types";
import { Card, Empty, Loaded, Meter, NodeLink, Notice, Page, Table } from "../ui";

const share = (used: number, total: number) => <Meter used={used} total={total}>{`${bytes(used)} of ${bytes(total)}`}</Meter>;

export function StoragePage() {
  const storage = useQuery<Storage>("/yr/v1/storage");
  return (
    <Page title="Storage">
      <Loaded query={storage}>
        {({ disks, records, quotas, partial }) => (
          <>
            {disks
              .filter((d) => d.free < d.reserve)
              .map((d) => (
                <Notice key={d.node} tone="bad">
                  The disk of {d.node} is full, so writes that add data are refused. Delete data or enlarge the disk.
                </Notice>
              ))}
            {partial && <Notice tone="busy">The records are still being counted.</Notice>}
            <Card title="Disks of the masters">
              <Table
                rows={disks}
                id={(d) => d.node}
                empty={<Empty title="No master reports its disk" />}
                columns={[
                  ["Node", (d) => <NodeLink id={d.node} />],
                  ["In use", (d) => share(d.total - d.free, d.total)],
                  ["Used by", (d) => d.parts?.map((p) => `${p.kind} ${bytes(p.bytes)}`).join(", "), "text"],
                  ["Free", (d) => bytes(d.free), "number"],
                  ["Reserve", (d) => bytes(d.reserve), "number"],
                ]}
              />
            </Card>
            <Card title="Records">
              <Table
                rows={records}
                id={(r) => `${r.kind}/${r.tenant}`}
                empty={<Empty title="Nothing is stored" />}
                columns={[
                  ["Kind", (r) => r.kind],
                  ["Tenant", (r) => r.tenant, "text"],
                  ["Records", (r) => count(r.records), "number"],
                  ["Size", (r) => bytes(r.bytes), "number"],
                ]}
              />
            </Card>
            {quotas.length > 0 && (
              <Card title="Quotas">
                <Table
                  rows={quotas}
                  id={(q) => q.tenant}
                  columns={[
                    ["Tenant", (q) => q.tenant],
                    ["Stored", (q) => share(q.used, q.limit), "text"],
                  ]}
                />
              </Card>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
