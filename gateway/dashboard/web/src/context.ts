import { createContext } from "preact";
import type { Query } from "./api";
import type { Identity, List, Node } from "./types";

/** What every page may know without asking again. */
export const Cluster = createContext<{ me: Identity; nodes: Query<List<Node>> }>({ me: { tenant: "", role: "viewer" }, nodes: {} });
