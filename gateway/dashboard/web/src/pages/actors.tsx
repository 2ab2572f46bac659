import { useQuery } from "../api";
import { count } from "../format";
import { param, path, withQuery } from "../route";
import type { Actor, ActorType, Cursor, DeadLetter, Revision } from "../types";
import { Action, Ago, Begin, Card, Empty, Facts, Folded, Loaded, More, NodeLink, Notice, Page, State, Table, Tabs } from "../ui";

const DEAD = "/yr/v1/actors/dead-letters";
const PAGE = 50;

const EXAMPLE = `class Counter(yr.actors.Actor[Count]):
    def add(self, n): self.state.value += n

Counter.named("visits").add(1)`;

const Sections = ({ dead }: { dead: boolean }) => (
  <Tabs
    tabs={[
      ["types", "#/actors", !dead],
      ["dead letters", "#/dead-letters", dead],
    ]}
  />
);

const ActorLink = ({ system, name }: { system: string; name: string }) => <a href={path`#/actors/${system}/${name}`}>{name}</a>;

export function Actors() {
  const types = useQuery<Cursor<ActorType>>("/actors");
  return (
    <Page title="Actors" tools={<Sections dead={false} />}>
      <Card>
        <Loaded query={types}>
          {({ items }) => (
            <Table
              rows={items}
              id={(t) => `${t.system}/${t.name}`}
              columns={[
                ["System", (t) => <a href={path`#/actors/${t.system}`}>{t.system}</a>],
                ["Type", (t) => t.name],
                ["Kind", (t) => t.kind],
                ["Actions", (t) => t.actions?.join(", "), "text"],
                ["Hosts", (t) => t.hosts?.join(", ") || "none"],
              ]}
              empty={
                <Begin title="No actors yet" code={EXAMPLE}>
                  A virtual actor has a name, a saved state and a mailbox. Its first call creates it.
                </Begin>
              }
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

export function System({ system }: { system: string }) {
  const actors = useQuery<Cursor<Actor>>(withQuery(path`/actors/${system}`, { after: param("from"), limit: PAGE }));
  const open = (event: Event) => {
    event.preventDefault();
    location.assign(path`#/actors/${system}/${String(new FormData(event.currentTarget as HTMLFormElement).get("name"))}`);
  };
  const tools = (
    <form onSubmit={open}>
      <input type="search" name="name" placeholder="Open by name" aria-label="Open by name" required />
    </form>
  );
  return (
    <Page title={system} parent={["Actors", "#/actors"]} tools={tools}>
      <Card>
        <Loaded query={actors}>
          {({ items, more }) => (
            <>
              <Table
                rows={items}
                id={(a) => a.name}
                columns={[
                  ["Actor", (a) => <ActorLink {...a} />],
                  ["Type", (a) => a.type],
                  ["State", (a) => <State state={a.node ? "active" : "inactive"} />],
                  ["Node", (a) => <NodeLink id={a.node} />, "text"],
                  ["Revision", (a) => count(a.revision), "number"],
                ]}
                empty={
                  <Begin title="No actor of this system has been called" code={`yr actors call ${system}/NAME ACTION`}>
                    The first call creates an actor.
                  </Begin>
                }
              />
              <More next={more && items?.at(-1)?.name} />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

export function ActorPage({ system, name }: { system: string; name: string }) {
  const url = path`/actors/${system}/${name}`;
  const actor = useQuery<Actor>(url);
  const latest = useQuery<Cursor<Revision>>(`${url}/history?limit=1`);
  const history = useQuery<Cursor<Revision>>(withQuery(`${url}/history`, { before: param("from"), limit: 20 }));
  const letters = useQuery<Cursor<DeadLetter>>(withQuery(DEAD, { system, name, limit: PAGE }), 15_000).data;
  const saved = latest.data?.items?.[0];
  const restore = (r: Revision) =>
    r.revision !== saved?.revision &&
    !r.error && (
      <Action label="Restore" method="PUT" url={`${url}/state?revision=${r.revision}`}>
        The state of revision {r.revision} is saved as a new revision of {name}. The later revisions stay in the history.
      </Action>
    );
  return (
    <Page title={name} parent={[system, path`#/actors/${system}`]} state={actor.data && (actor.data.node ? "active" : "inactive")}>
      <Loaded query={actor}>
        {(a) => (
          <>
            <Card>
              <Facts
                facts={{
                  Type: a.type,
                  Node: a.node && <NodeLink id={a.node} />,
                  Revision: a.revision,
                  Saved: saved && <Ago time={saved.time} />,
                }}
              />
            </Card>
            {saved && (
              <Card title="Saved state">
                {saved.error ? <Notice tone="bad">{saved.error}</Notice> : <pre class="log">{JSON.stringify(saved.state, null, 2)}</pre>}
              </Card>
            )}
            {letters?.items?.[0] && (
              <Card title="Dead letters" tools={letters.more && <a href={withQuery("#/dead-letters", { system, name })}>All</a>}>
                <Letters letters={letters.items} />
              </Card>
            )}
            <Card title="History">
              <Loaded query={history}>
                {({ items, more }) => (
                  <>
                    <Table
                      rows={items}
                      id={(r) => String(r.revision)}
                      empty={<Empty title="No state has been saved" />}
                      columns={[
                        ["Revision", (r) => `${r.revision}${r.restored_from ? `, restored from ${r.restored_from}` : ""}`],
                        ["State", (r) => <Folded text={r.error ?? JSON.stringify(r.state)} />, "text"],
                        ["Saved", (r) => <Ago time={r.time} />, "number"],
                        ["", restore, "number"],
                      ]}
                    />
                    <More next={more && items?.at(-1)?.revision} />
                  </>
                )}
              </Loaded>
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Letters({ letters }: { letters: DeadLetter[] | null }) {
  const actions = ({ system, name, id }: DeadLetter) => (
    <span class="tools">
      <Action label="Retry" url={withQuery(`${DEAD}/retry`, { system, name, id })}>
        The message is delivered again, with a new set of attempts.
      </Action>
      <Action label="Discard" method="DELETE" url={withQuery(DEAD, { system, name, id })}>
        The message is deleted. This cannot be undone.
      </Action>
    </span>
  );
  return (
    <Table
      rows={letters}
      id={(l) => l.id}
      empty={<Empty title="No dead letters">A stored message appears here when all its attempts have failed.</Empty>}
      columns={[
        ["Actor", (l) => (l.system ? <ActorLink {...l} /> : `topic ${l.name}`)],
        ["Action", (l) => (l.task ? `start of task ${l.task}` : l.action)],
        ["Payload", (l) => l.payload !== undefined && <Folded text={JSON.stringify(l.payload)} />, "text"],
        ["Why", (l) => <Folded text={l.error} />, "text"],
        ["Attempts", (l) => l.attempts, "number"],
        ["Failed", (l) => <Ago time={l.time} />, "number"],
        ["", actions, "number"],
      ]}
    />
  );
}

export function DeadLetters() {
  const letters = useQuery<Cursor<DeadLetter>>(
    withQuery(DEAD, { system: param("system"), name: param("name"), after: param("from"), limit: PAGE }),
  );
  return (
    <Page title="Actors" tools={<Sections dead />}>
      <Card>
        <Loaded query={letters}>
          {({ items, more, next }) => (
            <>
              <Letters letters={items} />
              <More next={more && next} />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
