import { now, useQuery } from "../api";
import { duration, millis } from "../format";
import { Log } from "../log";
import { path } from "../route";
import type { Job, List } from "../types";
import { Action, Ago, Begin, Card, Choice, Facts, Id, Listing, Loaded, listURL, NodeLink, Page, State, Why, WhyLink } from "../ui";

export const jobLink = (j: Job) => path`#/jobs/${j.tenant}/${j.id}`;

const took = (j: Job) => j.started && duration(((j.ended ? millis(j.ended) : now()) - millis(j.started)) / 1000);

export function Jobs() {
  const jobs = useQuery<List<Job>>(listURL("/yr/v1/jobs", ["state"]));
  return (
    <Page title="Jobs" tools={<Choice name="state" values={["pending", "running", "succeeded", "failed", "stopped"]} />}>
      <Listing
        query={jobs}
        id={jobLink}
        columns={[
          ["Job", (j) => <Id href={jobLink(j)}>{j.id}</Id>],
          ["State", (j) => <State state={j.state} />],
          ["Command", (j) => <code>{j.command}</code>, "text"],
          ["Why", (j) => j.state !== "SUCCEEDED" && j.reason, "text"],
          ["Took", took, "number"],
          ["Submitted", (j) => <Ago time={j.submitted} />, "number"],
        ]}
        empty={
          <Begin filters={["state"]} title="No jobs yet" code="yr job submit -- python train.py">
            A job is a command that the cluster runs for you, and whose output it keeps.
          </Begin>
        }
      />
    </Page>
  );
}

export function JobPage({ tenant, id }: { tenant: string; id: string }) {
  const query = useQuery<Job>(path`/yr/v1/jobs/${id}?tenant=${tenant}`);
  const tools = query.data && !query.data.ended && (
    <Action label="Stop" url={path`/yr/v1/jobs/${query.data.id}/stop?tenant=${tenant}`}>
      The job's command is ended.
    </Action>
  );
  return (
    <Page title={id} parent={["Jobs", "#/jobs"]} state={query.data?.state} tools={tools}>
      <Loaded query={query}>
        {(j) => (
          <>
            {j.state !== "SUCCEEDED" && <Why state={j.state} reason={j.reason} />}
            <Card>
              <Facts
                facts={{
                  Command: <code>{j.command}</code>,
                  Tenant: j.tenant,
                  Submitted: <Ago time={j.submitted} />,
                  Took: took(j),
                  "Exit code": j.exit_code,
                  Node: j.node && <NodeLink id={j.node} />,
                  PID: j.pid,
                  Instance: j.instance && <WhyLink id={j.instance} />,
                  "Working directory": j.working_dir,
                  Packages: j.pip?.join(", "),
                }}
              />
            </Card>
            <Log source="job" url={path`/yr/v1/jobs/${j.id}/log?tenant=${tenant}`} command={`yr job logs ${j.id}`} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
