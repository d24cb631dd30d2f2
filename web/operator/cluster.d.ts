// Types of the answers of the admin API. Their meaning is documented in `src/admin/view.rs`.

export interface Cluster {
  cluster: string;
  nodes: ClusterNode[];
  shards: Shard[];
  level?: { current: number; next?: number; waits_for?: string[] };
  next_level?: { features: string[]; is_held: boolean };
  missing?: Missing[];
  warnings?: Missing[];
  hints?: Missing[];
  backup?: { last?: number | null; failure?: { node: string; error?: string | null } | null };
  files?: { copies?: number; stored?: number };
  time: number;
}

export interface Missing {
  part: "leaders" | "replicas" | "copies" | "settings";
  nodes: string[];
  text: string;
  action?: string;
  since?: number;
}

export interface ClusterNode {
  name: string;
  url: string;
  admin_url: string;
  state: "up" | "draining" | "down";
  /** Whether the node is down only for the answering node. */
  cut_off?: boolean;
  unfit?: { text: string; recovering: boolean };
  pid: number | null;
  version: string | null;
  leads: number;
  sessions: number;
  down_since?: number;
  metrics?: Metrics;
}

export interface Metrics {
  at: number;
  values: Record<string, number>;
}

export interface Shard {
  shard: number;
  leader: string | null;
  replicas: Replica[];
  term: number;
}

export interface Replica {
  node: string;
  applied: number | null;
  behind: number | null;
  joining?: boolean;
}

export interface Place {
  shard: number;
  leader: string | null;
  replicas: Replica[];
  sessions: { node: string; device: string }[];
}

export interface NodeActors {
  name: string;
  state: string;
  actors: ActorBranch[];
}

export interface ActorBranch {
  kind: string;
  running: number;
  restarts: number;
  children: ActorBranch[];
}
