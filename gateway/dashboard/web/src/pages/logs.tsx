import { useQuery } from "../api";
import { bytes } from "../format";
import { Log } from "../log";
import { path } from "../route";
import type { List, LogFile } from "../types";
import { Ago, Begin, Filter, Id, Listing, listURL, NodeLink, Page, WhyLink } from "../ui";

const FILTERS = ["name", "node"];

export function Logs() {
  const files = useQuery<List<LogFile>>(listURL("/yr/v1/logfiles", FILTERS), 10_000);
  const tools = (
    <>
      <Filter name="name" label="File name" />
      <Filter name="node" label="Node" />
    </>
  );
  return (
    <Page title="Logs" tools={tools}>
      <Listing
        query={files}
        id={(f) => `${f.node}/${f.name}`}
        columns={[
          ["File", (f) => <Id href={path`#/logs/${f.node}/${f.name}`}>{f.name}</Id>],
          ["Node", (f) => <NodeLink id={f.node} />],
          ["Worker", (f) => <WhyLink id={/^runtime-(.+)\.(out|err)$/.exec(f.name)?.[1]} />, "text"],
          ["Size", (f) => bytes(f.size), "number"],
          ["Written", (f) => <Ago time={f.modified} />, "number"],
        ]}
        empty={
          <Begin filters={FILTERS} title="No logs" code='print("hello")'>
            What a function or an instance prints appears here.
          </Begin>
        }
      />
    </Page>
  );
}

export function LogPage({ node, name }: { node: string; name: string }) {
  return (
    <Page title={name} parent={["Logs", "#/logs"]} tools={<NodeLink id={node} />}>
      <Log
        source="file"
        url={path`/yr/v1/logfiles/${name}?node=${node}`}
        command={path`GET /api/logs/download?node=${node}&filename=${name}`}
      />
    </Page>
  );
}
