// The answers of the JSON API, as far as the pages read them. Times are RFC 3339, except those of tasks,
// which are microseconds since 1970.

export type Amounts = Record<string, number>;
export type Unreachable = { node: string; reason: string };
export type List<T> = { items: T[]; total: number; offset: number; limit: number; unreachable?: Unreachable[] };
export type Cursor<T> = { items: T[] | null; more?: boolean; next?: string };

export type Identity = { tenant: string; role: string };
export type Explanation = { id: string; kind: string; node?: string; state: string; reason: string; trail?: string[] };
export type Issue = { kind: string; id: string; name?: string; state: string; reason: string; since?: string; count?: number };

export type Tier = { bytes: number; capacity: number; hits: number; evictions: number };
export type Tiers = { memory: Tier; disk: Tier; remote_hits: number; second_level_hits: number; misses: number; damaged: number };
export type Overview = {
  tiers?: Tiers;
  instances: Amounts;
  calls: number;
  waiting: Issue[];
  failed: Issue[];
  tasks_waiting: number;
  tasks_running: number;
  unreachable?: Unreachable[];
};

export type Node = {
  id: string;
  address: string;
  version?: string;
  master: boolean;
  leader?: boolean;
  state: string;
  /** The node is unreachable, and sends no heartbeats. */
  silent?: boolean;
  reason?: string;
  capacity: Amounts | null;
  available: Amounts | null;
  labels?: Record<string, string>;
  workers: number;
  store: { capacity: number; live: number; objects: number };
  started: string;
};

export type DrainBlocker = { what: string; reason?: string };

export type Sample = { at: string; cpu: number; memory: number; store: number };
export type Machine = { node: string; cores: number; memory: number; samples: Sample[] };

export type Service = {
  urn: string;
  tenant: string;
  name: string;
  version: string;
  interface?: string;
  node?: string;
  min: number;
  max: number;
  instances: number;
  starting: number;
  running: number;
  queued: number;
  reason?: string;
  url?: string;
  failures?: { request: string; at: string; message: string; traceback?: string }[];
};

export type Load = { rate: number; errors: number; p50: number; p99: number };
export type Traffic = { urn: string; minute: Load; points?: (Load & { at: string })[] };
export type ServiceLog = { worker: string; urn: string; printed: string; alive: boolean };

export type Attempt = { worker?: string; created: number; ended?: number; outcome?: string; error?: string; undo?: boolean };
export type Step = { name: string; attempt: number; call: string; outcome: string; result: string; began?: number; finished?: number };
export type PendingEvent = { name: string; number: number; at: number; shown: string };
export type TaskLog = { text: string | null; attempt: number; from: number; ended: boolean };

export type Task = {
  project: string;
  version: string;
  function: string;
  reason: string;
  steps?: Step[];
  pending?: PendingEvent[];
  invocation: {
    id: string;
    state: string;
    key?: string;
    group?: string;
    parent?: string;
    created: number;
    ended?: number;
    attempts?: Attempt[];
    call?: string;
    result?: string;
    warnings?: string[];
    paused?: boolean;
    round?: number;
  };
};

export type ActorType = { system: string; name: string; kind: string; actions: string[] | null; hosts: string[] | null };
export type Actor = { system: string; name: string; type: string; node?: string; revision: number };
export type Revision = { revision: number; time: string; restored_from?: number; state: unknown; error?: string };

export type DeadLetter = {
  system: string;
  name: string;
  id: string;
  action?: string;
  task?: string;
  topic?: string;
  payload?: unknown;
  attempts: number;
  time: string;
  error: string;
};

export type Job = {
  id: string;
  tenant: string;
  command: string;
  working_dir?: string;
  pip?: string[];
  state: string;
  reason?: string;
  exit_code?: number;
  instance?: string;
  node?: string;
  pid?: number;
  submitted: string;
  started?: string;
  ended?: string;
};

export type Instance = {
  id: string;
  name?: string;
  class?: string;
  image?: string;
  job: string;
  tenant: string;
  node: string;
  state: string;
  pid?: number;
  resources: Amounts | null;
  pending: number;
  restarts: number;
  since: string;
  reason?: string;
  memory_used?: number;
};

export type Call = { id: string; function: string; job: string; node: string; state: string; since: string; reason: string };
export type Owner = { owner: string; job: string; node: string; objects: number; memory: number; disk: number; remote: number };
export type StoredObject = { id: string; node: string; state: string; where: string; size: number; refs: number; owner: string };
export type LogFile = { node: string; name: string; size: number; modified: string };

type Elements = { elements: number; bytes: number };
export type Subscription = { name: string; node?: string; acked: number; lag: number; unread: number };

export type Stream = {
  name: string;
  tenant: string;
  node: string;
  state: string;
  reason?: string;
  producers: number;
  consumers: number;
  held: Elements;
  lag: number;
  flow: { in: Elements; out: Elements; dropped: Elements };
  max_bytes: number;
  durable: boolean;
  replicated?: boolean;
  subscriptions: Subscription[] | null;
};

export type Trace = { id: string; name: string; tenant: string; start: string; duration_ns: number; spans: number; failed: boolean };

export type Span = {
  id: string;
  parent?: string;
  name: string;
  service?: string;
  node?: string;
  start: string;
  duration_ns: number;
  error?: string;
  attributes?: Record<string, string> | null;
};

export interface Storage {
  disks: { node: string; total: number; free: number; reserve: number; parts?: { kind: string; bytes: number }[] }[];
  records: { kind: string; tenant?: string; bytes: number; records: number }[];
  quotas: { tenant: string; used: number; limit: number }[];
  partial?: boolean;
}

export type Encounter = { tenant: string; application?: string; program: string; edition: string; rule: string; last: string };

export type ClusterEdition = {
  edition: string;
  nodes: { node: string; unknown?: string; old?: { rule: string; met: boolean; pending: boolean; step?: string }[] }[];
};

export type Release = {
  edition?: string;
  lasting?: string[];
  lasting_node?: string;
  number: number;
  created: string;
  by: string;
  description?: string;
  rollback_of?: number;
  image?: string;
  variables: string[];
  secrets: string[];
  services: { name: string; public: boolean; url?: string }[];
  tasks: string[];
  schedules: { name: string }[];
  actors: string[];
};

export type Deployment = { number: number; created: string; by: string; output?: string; refusal?: string };
export type Trigger = { name: string; source: string; target: string; lag: number; messages: number; dead_letters: number };

export type Application = {
  packages?: string[];
  name: string;
  tenant: string;
  state: string;
  release: Release;
  problems?: string[];
  triggers?: Trigger[];
};

export type Schedule = {
  project: string;
  name: string;
  function: string;
  cron: string;
  arguments?: string;
  paused: boolean;
  next?: number;
  last?: string;
};

export interface PoolStatus {
  demand: { kind: string; name?: string; tenant: string; resources: Amounts; waiting: number; since: string; reason: string }[];
  pools: {
    name: string;
    provider: string;
    resources: Amounts;
    min: number;
    max: number;
    machines: { name: string; state: string; since?: string; reason?: string; kept_by?: string }[];
    state?: string;
    problem?: string;
  }[];
}
