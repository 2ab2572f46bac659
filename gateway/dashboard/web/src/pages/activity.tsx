/** The parts of an application's page that show what it does: its traffic, its logs and its recent deployments. */
import { useState } from "preact/hooks";
import { parse } from "../ansi";
import { useQuery } from "../api";
import { Log } from "../log";
import { path, withQuery } from "../route";
import type { Application, Deployment, List, ServiceLog, Traffic } from "../types";
import { Ago, Card, Empty, Folded, Loaded, State, Table } from "../ui";
import { TrafficCharts } from "./services";

/** The requests of one service, and the log of the instance that has printed last when the page was opened. */
function ServiceActivity({ application: { name, tenant }, service }: { application: Application; service: string }) {
  const of = { tenant, name: `0@${name}@${service}` };
  const traffic = useQuery<List<Traffic>>(withQuery("/yr/v1/services/traffic", of));
  const logs = useQuery<List<ServiceLog>>(withQuery("/yr/v1/services/logs", { ...of, limit: 20 }), 10_000);
  const [followed, follow] = useState<string>();
  const all = logs.data?.items ?? [];
  const worker = (all.find((l) => l.alive && l.worker === followed) ?? all.find((l) => l.alive) ?? all[0])?.worker;
  if (worker !== followed) follow(worker);
  return (
    <>
      <Loaded query={traffic}>{({ items }) => <TrafficCharts traffic={items} />}</Loaded>
      {worker ? (
        <Log key={worker} source="file" url={path`/yr/v1/logs/${worker}`} command={`yr logs ${name}/${service}`} />
      ) : (
        <Card title="Log">
          <Loaded query={logs}>{() => <Empty title="No instance runs or has printed anything" />}</Loaded>
        </Card>
      )}
    </>
  );
}

export function Activity({ application }: { application: Application }) {
  const { services } = application.release;
  const [chosen, choose] = useState<string>();
  const service = (services.find((s) => s.name === chosen) ?? services.find((s) => s.url) ?? services[0])?.name;
  if (!service) return null;
  return (
    <>
      <p>
        <label>
          Traffic, and the log of one instance, of{" "}
          <select value={service} onChange={(event) => choose(event.currentTarget.value)}>
            {services.map((s) => (
              <option key={s.name}>{s.name}</option>
            ))}
          </select>
        </label>
      </p>
      <ServiceActivity key={service} application={application} service={service} />
    </>
  );
}

const withoutColors = (output: string) =>
  parse(output)
    .map((piece) => piece.text)
    .join("");

export function Deployments({ tenant, name }: { tenant: string; name: string }) {
  const rows = useQuery<List<Deployment>>(withQuery(path`/yr/v1/applications/${name}/attempts`, { tenant })).data?.items;
  if (!rows?.length) return null;
  return (
    <Card title="Refused releases and build output">
      <Table
        rows={rows}
        id={(d) => d.created}
        columns={[
          ["Release", (d) => d.number],
          ["State", (d) => <State state={d.refusal ? "failed" : "succeeded"} />],
          ["By", (d) => d.by],
          ["Why", (d) => d.refusal && <Folded text={d.refusal} />, "text"],
          ["Output", (d) => d.output && <Folded text={withoutColors(d.output)} />, "text"],
          ["When", (d) => <Ago time={d.created} />, "number"],
        ]}
      />
    </Card>
  );
}
