import { now, useQuery } from "../api";
import { duration, millis } from "../format";
import { withQuery } from "../route";
import type { Schedule } from "../types";
import { Action, Card, type Column, Empty, Loaded, listURL, More, PAGE, Page, State, Table } from "../ui";
import { TaskLink } from "./tasks";

const ROUTE = "/yr/v1/tasks/schedules";

const EXAMPLE = `@yr.task(cron="30 4 * * mon")
def report(): ...`;

function Next({ time }: { time?: number }) {
  if (!time) return null;
  const seconds = Math.round((millis(time) - now()) / 1000);
  return <time title={new Date(millis(time)).toLocaleString()}>{seconds < 1 ? "now" : `in ${duration(seconds)}`}</time>;
}

function Actions({ schedule: { project, name, paused } }: { schedule: Schedule }) {
  const url = (action: string) => withQuery(ROUTE + action, { project, name });
  return (
    <>
      <Action label="Run now" url={url("/run")}>
        The task of {name} starts once, with the schedule's arguments.
      </Action>{" "}
      {paused ? (
        <Action key="resume" label="Resume" url={url("/resume")}>
          The schedule {name} continues at its next time.
        </Action>
      ) : (
        <Action key="pause" label="Pause" url={url("/pause")}>
          The schedule {name} starts no task until it is resumed.
        </Action>
      )}{" "}
      <Action label="Delete" method="DELETE" url={url("")}>
        The schedule {name} is deleted. A deployment that still declares it brings it back.
      </Action>
    </>
  );
}

const COLUMNS: Column<Schedule>[] = [
  ["Project", (s) => s.project],
  ["Schedule", (s) => s.name],
  ["State", (s) => <State state={s.paused ? "paused" : "active"} />],
  ["When", (s) => <code>{s.cron}</code>],
  [
    "Task",
    (s) => (
      <>
        <a href={withQuery("#/tasks", { project: s.project, name: s.function })}>{s.function}</a> <code>{s.arguments}</code>
      </>
    ),
    "text",
  ],
  ["Last run", (s) => s.last && <TaskLink id={s.last} />],
  ["Next", (s) => <Next time={s.next} />, "number"],
  ["", (s) => <Actions schedule={s} />, "number"],
];

/** Where the next page begins. An owner of 0.4.0 ignores the limit, and then all its rows are shown. */
function nextOf(rows: Schedule[]): string | undefined {
  const first = rows.length === PAGE + 1 ? rows[PAGE] : undefined;
  return first && `${encodeURIComponent(first.project)}/${first.name}`;
}

/** The schedules of one project, or of all. */
export function Schedules(of: { tenant?: string; project?: string }) {
  const query = useQuery<Schedule[]>(listURL(ROUTE, ["from"], { ...of, limit: PAGE + 1 }));
  return (
    <Card title={of.project && "Schedules"}>
      <Loaded query={query}>
        {(rows) => (
          <>
            <Table
              rows={nextOf(rows) ? rows.slice(0, PAGE) : rows}
              id={(s) => `${s.project} ${s.name}`}
              columns={COLUMNS.slice(of.project ? 1 : 0)}
              empty={<Empty title="No schedules" code={EXAMPLE} />}
            />
            <More next={nextOf(rows)} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function SchedulesPage() {
  return (
    <Page title="Schedules">
      <Schedules />
    </Page>
  );
}
