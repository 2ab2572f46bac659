import { useQuery } from "../api";
import { bytes, count } from "../format";
import { path, withQuery } from "../route";
import type { List, Stream } from "../types";
import { Begin, Card, Empty, Facts, Filter, Listing, Loaded, listURL, Meter, NodeLink, Page, State, Table, Why } from "../ui";

const EXAMPLE = `producer = yr.create_stream_producer("events", yr.ProducerConfig())
producer.send(b"hello")`;

const Held = ({ stream }: { stream: Stream }) => {
  const limit = stream.replicated ? 0 : stream.max_bytes; // Only the masters' disks limit a replicated stream.
  return (
    <Meter used={stream.held.bytes} total={limit}>
      {bytes(stream.held.bytes)}
      {limit > 0 && ` of ${bytes(limit)}`}
    </Meter>
  );
};

export function Streams() {
  const streams = useQuery<List<Stream>>(listURL("/yr/v1/streams", ["name"]));
  return (
    <Page title="Streams" tools={<Filter name="name" label="Exact name" />}>
      <Listing
        query={streams}
        id={(s) => `${s.tenant}/${s.name}`}
        columns={[
          ["Stream", (s) => <a href={path`#/streams/${s.tenant}/${s.name}`}>{s.name}</a>],
          ["State", (s) => <State state={s.state} />],
          ["Why", (s) => s.reason, "text"],
          ["Held", (s) => <Held stream={s} />],
          ["Lag", (s) => count(s.lag), "number"],
          ["Sent", (s) => count(s.flow.in.elements), "number"],
          ["Dropped", (s) => count(s.flow.dropped.elements), "number"],
          ["Producers", (s) => s.producers, "number"],
          ["Consumers", (s) => s.consumers, "number"],
        ]}
        empty={
          <Begin filters={["name"]} title="No streams" code={EXAMPLE}>
            A stream carries elements from producers to consumers, in order.
          </Begin>
        }
      />
    </Page>
  );
}

export function StreamPage({ tenant, name }: { tenant: string; name: string }) {
  const query = useQuery<List<Stream>>(withQuery("/yr/v1/streams", { tenant, name }));
  return (
    <Page title={name} parent={["Streams", "#/streams"]} state={query.data?.items[0]?.state}>
      <Loaded query={query}>
        {({ items: [s] }) =>
          !s ? (
            <Empty title="There is no such stream" />
          ) : (
            <>
              <Why state={s.state} reason={s.reason} />
              <Card>
                <Facts
                  facts={{
                    Tenant: s.tenant,
                    Node: <NodeLink id={s.node} />,
                    Durable: s.durable ? "yes" : "no",
                    Replicated: s.replicated ? "yes" : "no",
                    Held: <Held stream={s} />,
                    Sent: `${count(s.flow.in.elements)} (${bytes(s.flow.in.bytes)})`,
                    Delivered: count(s.flow.out.elements),
                    Dropped: count(s.flow.dropped.elements),
                    Producers: s.producers,
                  }}
                />
              </Card>
              <Card title="Subscriptions">
                <Table
                  rows={s.subscriptions}
                  id={(sub) => sub.name}
                  empty={<Empty title="No subscriptions" />}
                  columns={[
                    ["Subscription", (sub) => sub.name],
                    ["Consumer", (sub) => (sub.node ? <NodeLink id={sub.node} /> : "none"), "text"],
                    ["Lag", (sub) => count(sub.lag), "number"],
                    ["Unread", (sub) => count(sub.unread), "number"],
                    ["Acknowledged", (sub) => count(sub.acked), "number"],
                  ]}
                />
              </Card>
            </>
          )
        }
      </Loaded>
    </Page>
  );
}
