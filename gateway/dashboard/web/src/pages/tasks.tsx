import { useState } from "preact/hooks";
import { now, useQuery } from "../api";
import { duration } from "../format";
import { Log } from "../log";
import { path, withQuery } from "../route";
import type { Cursor, Step, Task } from "../types";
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
  Notice,
  Page,
  State,
  Table,
  Why,
  WhyLink,
} from "../ui";

const FILTERS = ["state", "name", "search", "project", "parent"];
const STATES = ["waiting", "running", "succeeded", "failed", "cancelled", "timed_out"];

const EXAMPLE = `yr.init(edition="0.6")

@yr.task(retries=3)
def greet(name): ...

greet.start("Ada")`;

const took = (v: { created: number; ended?: number }) => duration(((v.ended ?? now() * 1000) - v.created) / 1e6);
export const TaskLink = ({ id }: { id: string }) => <Id href={path`#/tasks/${id}`}>{id}</Id>;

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

/** Where a step lies between the start of its task and the end, or now. */
function Bar({ step, task }: { step: Step; task: Task["invocation"] }) {
  if (!step.began) return null;
  const end = task.ended ?? now() * 1000;
  const percent = (micros: number) => `${Math.min(100, Math.max(0, (100 * micros) / Math.max(1, end - task.created)))}%`;
  const style = { marginLeft: percent(step.began - task.created), width: percent((step.finished ?? end) - step.began) };
  return (
    <div class="lane" title={`began ${duration((step.began - task.created) / 1e6)} after the start`}>
      <div class="bar" style={style} />
    </div>
  );
}

function SendEvent({ id }: { id: string }) {
  const [name, setName] = useState("");
  const [value, setValue] = useState("");
  const body = () => ({ name, value: btoa(Array.from(new TextEncoder().encode(value), (byte) => String.fromCharCode(byte)).join("")) });
  return (
    <Action label="Send event" url={path`/yr/v1/tasks/${id}/events`} body={body}>
      <label class="field">
        Name <input value={name} onInput={(e) => setName(e.currentTarget.value)} />
      </label>
      <label class="field">
        Value, as JSON <input value={value} placeholder="null" onInput={(e) => setValue(e.currentTarget.value)} />
      </label>
    </Action>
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
      {v.warnings?.map((text) => (
        <Notice key={text} tone="busy">
          {text}
        </Notice>
      ))}
      <Card>
        <Facts
          facts={{
            ID: <code>{v.id}</code>,
            Project: <a href={withQuery("#/tasks", { project: task.project })}>{task.project}</a>,
            Version: <code>{task.version}</code>,
            Started: <Ago time={v.created} />,
            Took: took(v),
            Arguments: v.call && <Folded text={v.call} />,
            Result: v.result && <Folded text={v.result} />,
            Restarts: v.round,
            Key: v.key,
            Group: v.group,
            Parent: v.parent && <TaskLink id={v.parent} />,
            Children: <a href={withQuery("#/tasks", { parent: v.id })}>List</a>,
          }}
        />
      </Card>
      {task.pending && task.pending.length > 0 && (
        <Card title="Pending events">
          <Table
            rows={task.pending}
            id={(e) => `${e.number} ${e.name}`}
            columns={[
              ["Event", (e) => e.name],
              ["Value", (e) => <Folded text={e.shown} />, "text"],
              ["Sent", (e) => <Ago time={e.at} />, "number"],
            ]}
          />
        </Card>
      )}
      {attempts.length > 0 && (
        <Card title="Attempts">
          <Table
            rows={attempts}
            id={(a) => String(a.number)}
            columns={[
              ["#", (a) => (a.undo ? `${a.number} (undo)` : a.number)],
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
              ["Timeline", (s) => <Bar step={s} task={v} />],
              ["Took", (s) => s.began && took({ created: s.began, ended: s.finished ?? v.ended }), "number"],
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
      <>
        <SendEvent id={v.id} />
        {v.paused ? (
          <Action key="resume" label="Resume" url={path`/yr/v1/tasks/${v.id}/resume`}>
            The task gets a worker again when it is due.
          </Action>
        ) : (
          <Action key="pause" label="Pause" url={path`/yr/v1/tasks/${v.id}/pause`}>
            The task gets no worker until it is resumed. A running attempt continues until it sleeps or ends.
          </Action>
        )}
        <Action key="cancel" label="Cancel task" url={path`/yr/v1/tasks/${v.id}/cancel`}>
          The task and its children are cancelled. A running attempt is told to stop.
        </Action>
      </>
    ));
  return (
    <Page title={query.data?.function ?? id} parent={["Tasks", "#/tasks"]} state={v?.state} tools={tools}>
      <Loaded query={query}>{(task) => <Details task={task} />}</Loaded>
    </Page>
  );
}
