import { useQuery } from "../api";
import { path, withQuery } from "../route";
import type { Application, List, Release } from "../types";
import { Action, Ago, Begin, Card, Facts, Filter, Folded, Listing, Loaded, listURL, Notice, Page, State, Table } from "../ui";
import { Activity, Deployments } from "./activity";
import { Schedules } from "./schedules";

/** A rollback starts the old release before it answers, and may have to install its packages. */
const ROLLBACK_TIMEOUT = 30 * 60_000;

/** Only a public service is a link: a private one refuses a browser that comes from another origin. */
function ServiceURL({ service }: { service: Release["services"][number] }) {
  const text = <code>{service.url}</code>;
  return service.public && service.url ? (
    <a href={service.url} target="_blank" rel="noreferrer">
      {text}
    </a>
  ) : (
    text
  );
}

function links(names: string[], href: (name: string) => string) {
  return (
    names.length > 0 &&
    names.map((name, i) => [
      i > 0 && ", ",
      <a key={name} href={href(name)}>
        {name}
      </a>,
    ])
  );
}

export function Applications() {
  const query = useQuery<List<Application>>(listURL("/yr/v1/applications", ["tenant"]));
  return (
    <Page title="Applications" tools={<Filter name="tenant" label="Tenant" />}>
      <Listing
        query={query}
        id={(a) => `${a.tenant} ${a.name}`}
        columns={[
          ["Application", (a) => <a href={path`#/applications/${a.tenant}/${a.name}`}>{a.name}</a>],
          ["Tenant", (a) => a.tenant],
          ["State", (a) => <State state={a.state} />],
          [
            "URLs",
            (a) =>
              a.release.services.map((s) => (
                <div key={s.name}>
                  <ServiceURL service={s} />
                </div>
              )),
            "text",
          ],
          ["Tasks", (a) => a.release.tasks.length, "number"],
          ["Schedules", (a) => a.release.schedules.length, "number"],
          ["Actors", (a) => a.release.actors.length, "number"],
          ["Release", (a) => a.release.number, "number"],
          ["Released", (a) => <Ago time={a.release.created} />, "number"],
        ]}
        empty={
          <Begin filters={["tenant"]} title="No applications yet" code="yr deploy .">
            An application is a project whose services, tasks, schedules and actors are released together.
          </Begin>
        }
      />
    </Page>
  );
}

function Releases({ application: { name, tenant, release: current } }: { application: Application }) {
  const query = useQuery<List<Release>>(listURL(path`/yr/v1/applications/${name}/releases`, [], { tenant }));
  const rollback = withQuery(path`/yr/v1/applications/${name}/rollback`, { tenant });
  return (
    <Listing
      title="Releases"
      query={query}
      id={(r) => String(r.number)}
      empty={null}
      columns={[
        ["Release", (r) => r.number],
        ["By", (r) => r.by],
        ["Description", (r) => (r.rollback_of ? `rollback to release ${r.rollback_of}` : r.description), "text"],
        ["Released", (r) => <Ago time={r.created} />, "number"],
        [
          "",
          (r) =>
            r.number === current.number ? (
              <State state="active" />
            ) : (
              <Action label="Roll back" url={rollback} body={() => ({ to: r.number })} timeout={ROLLBACK_TIMEOUT}>
                A copy of release {r.number} becomes the next release of {name}, with its services, tasks, schedules and actors.
              </Action>
            ),
          "number",
        ],
      ]}
    />
  );
}

function Details({ application }: { application: Application }) {
  const { name, tenant, release, packages } = application;
  return (
    <>
      {application.problems?.map((problem) => (
        <Notice key={problem} tone="bad">
          {problem}
        </Notice>
      ))}
      <Card>
        <Facts
          facts={{
            Release: release.number,
            Edition: <a href="#/editions">{release.edition ?? "none named"}</a>,
            Tenant: tenant,
            Image: release.image,
            Tasks: links(release.tasks, (task) => withQuery("#/tasks", { project: name, name: task })),
            Actors: links(release.actors, (actor) => path`#/actors/${name}.${actor}`),
            "Lasting folders": release.lasting && `${release.lasting.join(", ")} on node ${release.lasting_node}`,
            Packages: packages && <Folded text={[`${packages.length} with fixed versions`, ...packages].join("\n")} />,
            Variables: release.variables.join(", "),
            Secrets: release.secrets.join(", "),
          }}
        />
      </Card>
      {release.services.length > 0 && (
        <Card title="Services">
          <Table
            rows={release.services}
            id={(s) => s.name}
            columns={[
              ["Service", (s) => <a href={path`#/services/${tenant}/${`${name}/${s.name}`}`}>{s.name}</a>],
              ["Access", (s) => (s.public ? "public" : "with a token")],
              ["URL", (s) => <ServiceURL service={s} />, "text"],
            ]}
          />
        </Card>
      )}
      {application.triggers && (
        <Card title="Triggers">
          <Table
            rows={application.triggers}
            id={(t) => t.name}
            columns={[
              ["Trigger", (t) => t.name],
              ["Source", (t) => t.source, "text"],
              ["Target", (t) => t.target, "text"],
              ["Lag", (t) => (t.lag < 0 ? "unknown" : t.lag), "number"],
              ["Messages", (t) => t.messages, "number"],
              ["Dead letters", (t) => t.dead_letters, "number"],
            ]}
          />
        </Card>
      )}
      <Activity application={application} />
      {release.schedules.length > 0 && <Schedules tenant={tenant} project={name} />}
      <Releases application={application} />
    </>
  );
}

export function ApplicationPage({ tenant, name }: { tenant: string; name: string }) {
  const query = useQuery<Application>(withQuery(path`/yr/v1/applications/${name}`, { tenant }));
  return (
    <Page title={name} parent={["Applications", "#/applications"]} state={query.data?.state}>
      <Loaded query={query}>{(application) => <Details application={application} />}</Loaded>
      <Deployments tenant={tenant} name={name} />
    </Page>
  );
}
