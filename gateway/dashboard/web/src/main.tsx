// The frame of the dashboard: login, navigation, and the state of the cluster above every page.

import { type ComponentChildren, render } from "preact";
import { useEffect, useErrorBoundary, useState } from "preact/hooks";
import { events, type Failure, hasSession, logIn, logOut, type Query, request, useQuery } from "./api";
import { Cluster } from "./context";
import { applyTheme, Shortcuts, toggleTheme } from "./keys";
import { Login } from "./login";
import { ActorPage, Actors, DeadLetters, System } from "./pages/actors";
import { ApplicationPage, Applications } from "./pages/applications";
import { EditionsPage } from "./pages/editions";
import { Calls, Explained, Instances } from "./pages/instances";
import { JobPage, Jobs } from "./pages/jobs";
import { LogPage, Logs } from "./pages/logs";
import { Memory, Objects } from "./pages/memory";
import { isFormer, NodePage, Nodes } from "./pages/nodes";
import { OverviewPage } from "./pages/overview";
import { PoolsPage } from "./pages/pools";
import { SchedulesPage } from "./pages/schedules";
import { ServicePage, Services } from "./pages/services";
import { StoragePage } from "./pages/storage";
import { StreamPage, Streams } from "./pages/streams";
import { TaskPage, Tasks } from "./pages/tasks";
import { TracePage, Traces } from "./pages/traces";
import { segments } from "./route";
import type { Identity, List, Node } from "./types";
import { Empty, Notice, Page } from "./ui";

const PAGES = [
  { name: "Overview", key: "o", path: "" },
  { name: "Applications", key: "p", path: "applications", group: "Workloads" },
  { name: "Services", key: "s", path: "services" },
  { name: "Tasks", key: "t", path: "tasks" },
  { name: "Schedules", key: "c", path: "schedules" },
  { name: "Actors", key: "a", path: "actors", also: ["dead-letters"] },
  { name: "Jobs", key: "j", path: "jobs" },
  { name: "Nodes", key: "n", path: "nodes", group: "Cluster" },
  { name: "Instances", key: "i", path: "instances", also: ["calls", "why"] },
  { name: "Memory", key: "m", path: "memory" },
  { name: "Pools", key: "w", path: "pools", adminOnly: true },
  { name: "Storage", key: "d", path: "storage", adminOnly: true },
  { name: "Streams", key: "e", path: "streams" },
  { name: "Editions", key: "v", path: "editions" },
  { name: "Logs", key: "l", path: "logs", group: "Debugging" },
  { name: "Traces", key: "r", path: "traces" },
];

function view([page = "", a, b]: string[]): ComponentChildren {
  const views: Record<string, ComponentChildren> = {
    "": <OverviewPage />,
    applications: a && b ? <ApplicationPage tenant={a} name={b} /> : <Applications />,
    schedules: <SchedulesPage />,
    services: a && b ? <ServicePage tenant={a} name={b} /> : <Services />,
    tasks: a ? <TaskPage id={a} /> : <Tasks />,
    actors: a && b ? <ActorPage system={a} name={b} /> : a ? <System system={a} /> : <Actors />,
    "dead-letters": <DeadLetters />,
    jobs: a && b ? <JobPage tenant={a} id={b} /> : <Jobs />,
    nodes: a ? <NodePage id={a} /> : <Nodes />,
    instances: <Instances />,
    calls: <Calls />,
    why: a && <Explained id={a} />,
    memory: a ? <Objects job={a} /> : <Memory />,
    pools: <PoolsPage />,
    editions: <EditionsPage />,
    storage: <StoragePage />,
    streams: a && b ? <StreamPage tenant={a} name={b} /> : <Streams />,
    logs: a && b ? <LogPage node={a} name={b} /> : <Logs />,
    traces: a ? <TracePage id={a} /> : <Traces />,
  };
  return (
    (Object.hasOwn(views, page) && views[page]) || (
      <Page title="Not found">
        <Empty title="There is no such page">
          <a href="#/">Go to the overview</a>
        </Empty>
      </Page>
    )
  );
}

/** Keeps a page that fails to render from taking the navigation with it. */
function View({ at }: { at: string[] }) {
  const [error] = useErrorBoundary((cause) => console.error(cause));
  return error ? <Notice tone="bad">This page could not be shown: {String(error)}</Notice> : view(at);
}

function Health({ nodes, alive }: { nodes: Query<List<Node>>; alive: Query<unknown> }) {
  if (alive.error?.status === 0) {
    return <Notice tone="bad">The master that serves this page does not answer. What you see may be out of date.</Notice>;
  }
  if (nodes.error && nodes.error.status !== 403) {
    return <Notice tone="bad">The cluster has no leader that answers; a majority of its masters must run. {nodes.error.message}</Notice>;
  }
  const lost = nodes.data?.items.filter((n) => n.state === "lost" && !isFormer(n)) ?? [];
  const silent = nodes.data?.items.filter((n) => n.silent) ?? [];
  return (
    <>
      {silent.length > 0 && <Outage nodes={silent} />}
      {lost.length > 0 && (
        <Notice tone="bad">
          <a href="#/nodes">{subject(lost)} lost.</a>
        </Notice>
      )}
    </>
  );
}

function subject(nodes: Node[]) {
  const masters = nodes.filter((n) => n.master).length;
  if (nodes.length === 1) return `${masters ? "Master" : "Node"} ${nodes[0]?.id} is`;
  return `${nodes.length} nodes${masters ? `, including ${masters} of the masters,` : ""} are`;
}

function Outage({ nodes }: { nodes: Node[] }) {
  const offline = useQuery<{ offline_slots?: number }>("/yr/v1/slots").data?.offline_slots ?? 0;
  return (
    <Notice tone="bad">
      <a href="#/nodes">{subject(nodes)} unreachable.</a> {offline > 0 && `${offline} key slots are offline. `}
      If a node is switched off for good, <code>yr give-up {nodes.length === 1 ? nodes[0]?.id : "NODE"}</code> discards what only it has.
    </Notice>
  );
}

function Frame({ me }: { me: Identity }) {
  const at = segments();
  const nodes = useQuery<List<Node>>("/yr/v1/nodes?limit=10000");
  const alive = useQuery("/yr/v1/endpoint"); // needs no leader
  const pages = PAGES.filter((p) => !(p.adminOnly && me.tenant));
  return (
    <Cluster.Provider value={{ me, nodes }}>
      <aside>
        <a class="brand" href="#/">
          <img src="icon.svg" alt="" width="24" height="24" /> Dashboard
        </a>
        <nav aria-label="Pages">
          {pages.map((p) => [
            p.group && <h2 key={p.group}>{p.group}</h2>,
            <a key={p.name} href={`#/${p.path}`} aria-current={[p.path, ...(p.also ?? [])].includes(at[0] ?? "") && "page"}>
              {p.name}
            </a>,
          ])}
        </nav>
        <footer>
          <Shortcuts pages={pages} />
          <button type="button" onClick={toggleTheme}>
            Dark or light <kbd>d</kbd>
          </button>
          {hasSession() && (
            <button type="button" onClick={logOut}>
              Log out <small>{me.tenant ? `${me.role} of ${me.tenant}` : me.role}</small>
            </button>
          )}
        </footer>
      </aside>
      <main>
        <Health nodes={nodes} alive={alive} />
        <View key={at.join("/")} at={at} />
      </main>
    </Cluster.Provider>
  );
}

/** Trades the code of a link for a session, and asks who is logged in. A string says why nobody is. */
async function identify(): Promise<Identity | string> {
  const code = /^#login=(.*)/.exec(location.hash)?.[1];
  try {
    if (code) {
      history.replaceState(null, "", "#/");
      await logIn({ code });
    }
    return await request<Identity>("GET", "/yr/v1/whoami");
  } catch (error) {
    const { status, message } = error as Failure;
    return status === 401 && !code ? "" : message;
  }
}

function App() {
  const [me, setMe] = useState<Identity | string>();
  const [, setHash] = useState("");
  useEffect(() => {
    const check = () => identify().then((found) => setMe((old) => found || (typeof old === "string" ? old : "")));
    events.addEventListener("loggedOut", (event) =>
      setMe((old) => (event as CustomEvent<string>).detail || (typeof old === "string" ? old : "")),
    );
    addEventListener("storage", (event) => (event.key === "yr.theme" ? applyTheme() : check()));
    addEventListener("hashchange", () => (location.hash.startsWith("#login=") ? check() : setHash(location.hash)));
    check();
  }, []);
  if (me === undefined) return null;
  return typeof me === "string" ? <Login message={me} onLogin={() => identify().then(setMe)} /> : <Frame key={me.tenant} me={me} />;
}

applyTheme();
render(<App />, document.body);
