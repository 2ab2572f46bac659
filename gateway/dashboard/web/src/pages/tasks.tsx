import { now, useQuery } from "../api";
import { duration } from "../format";
import { Log } from "../log";
import { path, withQuery } from "../route";
import type { Cursor, Task } from "../types";
import {
  Action,
  Ago,
  Begin,
  Card,
  Choice,
  type Column,
  Facts,
  Filter,
  Folded,
  Id,
  Loaded,
  listURL,
  More,
  Page,
  State,
  Table,
  Why,
  WhyLink,
} from "../ui";

const FILTERS = ["state", "name", "search", "project", "parent"];
const STATES = ["waiting", "running", "succeeded", "failed", "cancelled", "timed_out"];

const EXAMPLE = `@yr.task(retries=3)
def greet(name): ...

greet.start("Ada")`;

const took = (v: { created: number; ended?: number }) => duration(((v.ended ?? now() * 1000) - v.created) / 1e6);
const TaskLink = ({ id }: { id: string }) => <Id href={path`#/tasks/${id}`}>{id}</Id>;

const COLUMNS: Column<Task>[] = [
  ["Task", (t) => <TaskLink id={t.invocation.id} />],
  ["Name", (t) => t.function],
  ["State", (t) => <State state={t.invocation.state} />],
  ["Why", (t) => t.invocation.state !== "succeeded" && t.reason, "text"],
  ["Attempts", (t) => t.invocation.attempts?.length ?? 0, "number"],
  ["Took", (t) => took(t.invocation), "number"],
  ["Started", (t) => <Ago time={t.invocation.created} />, "number"],
];

export function Tasks() {
  const tasks = useQuery<Cursor<Task>>(listURL("/yr/v1/tasks", [...FILTERS, "from"]));
  const tools = (
    <>
      <Filter name="name" label="Name" />
      <Filter name="search" label="Key or error" />
      <Choice name="state" values={STATES} />
    </>
  );
  return (
    <Page title="Tasks" tools={tools}>
      <Card>
        <Loaded query={tasks}>
          {({ items, next }) => (
            <>
              <Table
                rows={items}
                id={(t) => t.invocation.id}
                columns={COLUMNS}
                empty={
                  <Begin filters={FILTERS} title="No tasks yet" code={EXAMPLE}>
                    A durable task is retried until it succeeds, and outlives the program that started it.
                  </Begin>
                }
              />
              <More next={next} />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

function Details({ task }: { task: Task }) {
  const v = task.invocation;
  const attempts = (v.attempts ?? []).map((a, i) => ({ ...a, number: i + 1 }));
  const retry = path`/yr/v1/tasks/${v.id}/retry`;
  const canRetry = v.ended !== undefined && v.state !== "succeeded";
  return (
    <>
      {v.state !== "succeeded" && <Why state={v.state} reason={task.reason} />}
      <Card>
        <Facts
          facts={{
            ID: <code>{v.id}</code>,
            Project: <a href={withQuery("#/tasks", { project: task.project })}>{task.project}</a>,
            Version: <code>{task.version}</code>,
            Started: <Ago time={v.created} />,
            Took: took(v),
            Key: v.key,
            Group: v.group,
            Parent: v.parent && <TaskLink id={v.parent} />,
            Children: <a href={withQuery("#/tasks", { parent: v.id })}>List</a>,
          }}
        />
      </Card>
      {attempts.length > 0 && (
        <Card title="Attempts">
          <Table
            rows={attempts}
            id={(a) => String(a.number)}
            columns={[
              ["#", (a) => a.number],
              ["Outcome", (a) => <State state={a.outcome ?? "running"} />],
              ["Instance", (a) => <WhyLink id={a.worker} />],
              ["Error", (a) => a.error && <Folded text={a.error} />, "text"],
              ["Took", took, "number"],
              ["Began", (a) => <Ago time={a.created} />, "number"],
            ]}
          />
        </Card>
      )}
      {task.steps && (
        <Card title="Steps">
          <Table
            rows={task.steps}
            id={(s) => s.name}
            columns={[
              ["Step", (s) => s.name],
              ["Outcome", (s) => <State state={s.outcome} />],
              ["Call", (s) => <code>{s.call}</code>, "text"],
              ["Result", (s) => <Folded text={s.result} />, "text"],
              ["Attempt", (s) => s.attempt, "number"],
              [
                "",
                (s) =>
                  canRetry && (
                    <Action label="Retry from here" url={withQuery(retry, { from: s.name })}>
                      The results of step {s.name} and of all later steps are forgotten, and these steps run again.
                    </Action>
                  ),
                "number",
              ],
            ]}
          />
        </Card>
      )}
      {/* A retry reopens a log that has ended. */}
      <Log key={attempts.length} source="task" url={path`/yr/v1/tasks/${v.id}/log`} command={`yr tasks logs ${v.id}`} />
    </>
  );
}

export function TaskPage({ id }: { id: string }) {
  const query = useQuery<Task>(path`/yr/v1/tasks/${id}?steps`);
  const v = query.data?.invocation;
  const tools =
    v &&
    v.state !== "succeeded" &&
    (v.ended ? (
      <Action key="retry" label="Retry" url={path`/yr/v1/tasks/${v.id}/retry`}>
        The task gets a new set of attempts. Steps that have succeeded keep their results.
      </Action>
    ) : (
      <Action key="cancel" label="Cancel task" url={path`/yr/v1/tasks/${v.id}/cancel`}>
        The task and its children are cancelled. A running attempt is told to stop.
      </Action>
    ));
  return (
    <Page title={query.data?.function ?? id} parent={["Tasks", "#/tasks"]} state={v?.state} tools={tools}>
      <Loaded query={query}>{(task) => <Details task={task} />}</Loaded>
    </Page>
  );
}
