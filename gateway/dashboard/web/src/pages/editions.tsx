// The cluster's edition, and the old defaults that nodes and programs have met.

import { useContext } from "preact/hooks";
import { useQuery } from "../api";
import { Cluster } from "../context";
import type { ClusterEdition, Encounter } from "../types";
import { Ago, Card, Empty, Loaded, NodeLink, Page, Table } from "../ui";

/** The view of the cluster asks every node. */
const INTERVAL = 30_000;

function rowsOf({ node, old = [], unknown }: ClusterEdition["nodes"][number]) {
  if (unknown) return [{ node, rule: "", state: `not known: ${unknown}` }];
  return old.map(({ rule, pending, step, met }) => ({ node, rule, state: pending ? `pending: ${step}` : met ? "met" : "not met" }));
}

function OfCluster() {
  const query = useQuery<ClusterEdition>("/yr/v1/edition", INTERVAL);
  return (
    <Loaded query={query}>
      {({ edition, nodes }) => (
        <Card title={`The cluster has edition ${edition}`}>
          <Table
            rows={nodes.flatMap(rowsOf)}
            id={(r) => `${r.node} ${r.rule}`}
            empty={<Empty title="No node depends on an old default" />}
            columns={[
              ["Node", (r) => <NodeLink id={r.node} />],
              ["Old default", (r) => r.rule],
              ["State", (r) => r.state, "text"],
            ]}
          />
        </Card>
      )}
    </Loaded>
  );
}

export function EditionsPage() {
  const { tenant } = useContext(Cluster).me;
  const query = useQuery<{ items: Encounter[] }>("/yr/v1/edition/met", INTERVAL);
  return (
    <Page title="Editions">
      {!tenant && <OfCluster />}
      <Loaded query={query}>
        {({ items }) => (
          <Card title="Old defaults that programs have met" tools={<code>yr edition</code>}>
            <Table
              rows={items}
              id={(e) => JSON.stringify(e)}
              empty={<Empty title="No program has met an old default" />}
              columns={[
                ["Rule", (e) => e.rule],
                ["Tenant", (e) => e.tenant],
                ["Application", (e) => e.application],
                ["Program", (e) => e.program, "text"],
                ["Edition", (e) => e.edition],
                ["Met", (e) => <Ago time={e.last} />, "number"],
              ]}
            />
          </Card>
        )}
      </Loaded>
    </Page>
  );
}
