/**
 * Splits a node's configuration into the base keys, which every node must know, and the later keys.
 *
 * A node rejects a configuration with unknown keys, so later keys go into a separate file. Nodes
 * use the keys in it that they support (node/config/later-keys.ts). This lets the operator be newer than its nodes.
 */
import type { NodeConfig } from '../../node/config/schema.ts';

type Table = Readonly<Record<string, unknown>>;

/** The base keys, by table; a list cannot be split. Every new key that all nodes share is a later key. */
const BASE_KEYS: Readonly<Record<string, readonly string[] | 'list'>> = {
  cluster: ['id', 'name', 'region', 'bootstrap'],
  layout: ['epoch', 'hash'],
  // The later file is shared by all nodes. So it cannot have these.
  node: ['id', 'name', 'address', 'incarnation', 'joining'],
  listen: ['s3', 'peer', 'admin'],
  s3: ['domains'],
  secrets: ['peer_secrets', 'admin_token'],
  peer_tls: ['mode', 'certificate_file', 'key_file', 'ca_file', 'name'],
  credentials: 'list',
  drives: 'list',
  nodes: 'list',
  sets: 'list',
  io: ['engine', 'cores', 'pin', 'memory_bytes'],
  limits: [
    'max_connections',
    'head_timeout_ms',
    'idle_timeout_ms',
    'body_timeout_ms',
    'peer_timeout_ms',
    'drain_delay_ms',
    'drain_timeout_ms',
  ],
  log: ['level'],
};

export type SplitConfig = {
  /** The keys that every node reads. */
  readonly base: NodeConfig;
  /** The keys that a node ignores if it does not know them. */
  readonly later: Table;
};

export function splitConfig(config: NodeConfig): SplitConfig {
  const base: Record<string, unknown> = {};
  const later: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(config)) {
    const keys = BASE_KEYS[name];
    if (keys === undefined) later[name] = value;
    else if (keys === 'list') base[name] = value;
    else {
      const entries = Object.entries(value as Table).filter(([, entry]) => entry !== undefined);
      base[name] = Object.fromEntries(entries.filter(([key]) => keys.includes(key)));
      const others = entries.filter(([key]) => !keys.includes(key));
      if (others.length > 0) later[name] = Object.fromEntries(others);
    }
  }
  return { base: base as NodeConfig, later };
}
