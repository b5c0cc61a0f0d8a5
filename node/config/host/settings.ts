/**
 * The settings on which the hosts of a cluster without an operator must agree, named as in their files (schema.ts).
 *
 * One flat list serves three comparisons: with another host, another file, and the cluster record. Secrets appear as fingerprints.
 */
import { joinEndpoint } from '../check.ts';
import { DEFAULT_WEIGHT } from '../defaults.ts';
import { masterKeysOf, writeMasterKey } from '../master-keys.ts';
import type { NodeConfig } from '../schema.ts';
import { DEFAULT_POOL, describeShape, type HostWishes } from './pools.ts';
import { fingerprint } from './secrets.ts';

export type HostSettings = Readonly<Record<string, string>>;

export type Difference = { readonly key: string; readonly here: string | undefined; readonly there: string | undefined };

/** Compared, but never shown. */
const SECRET_KEYS = ['credentials', 'secrets.peer_secrets', 'encryption.keys'];
/** Derived from the other settings, so reported only if those are equal. */
const CONSEQUENCES = ['layout', 'secrets.peer_secrets'];

export const incarnationKey = (id: number): string => `incarnation of node ${id}`;

/** The settings of a configuration that was made from a short file. */
export function hostSettings(config: NodeConfig, wishes?: HostWishes): HostSettings {
  const [set] = config.sets;
  const [first] = config.credentials;
  if (set === undefined || first === undefined) return {};
  const disks = Map.groupBy(
    config.sets.flatMap((one) => one.slots),
    (slot) => slot.node,
  );
  const keys = masterKeysOf(config.encryption?.keys);
  const nodes = config.nodes.filter(({ id }) => disks.has(id)).toSorted((left, right) => left.id - right.id);
  return {
    region: config.cluster.region,
    set_drive_count: String(set.slots.length),
    default_parity_count: String(set.parity),
    ...(set.write_quorum !== undefined && { write_quorum: 'minimal' }),
    ...Object.fromEntries(nodes.map(({ id }) => [diskCountKey(id), String(disks.get(id)?.length ?? 0)])),
    ...Object.fromEntries(nodes.map(({ id, address, peer_port }) => [`rpc_addr of node ${id}`, joinEndpoint(address, peer_port)])),
    ...Object.fromEntries(nodes.flatMap(({ id, incarnation = 0 }) => (incarnation === 0 ? [] : [[incarnationKey(id), `${incarnation}`]]))),
    layout: config.layout.hash.slice(0, 16),
    peer_tls: config.peer_tls?.mode ?? 'none',
    credentials: fingerprint(
      config.credentials.flatMap((credential) => [credential.access_key, credential.secret_key]),
      first,
    ),
    'secrets.peer_secrets': fingerprint(config.secrets.peer_secrets, first),
    ...(keys.length === 0 ? {} : { 'encryption.keys': fingerprint(keys.map(writeMasterKey), first) }),
    ...(wishes && wishSettings(wishes)),
  };
}

/** What the file asks of the layout. Empty for a file with only the default pool: the hosts of all supported releases must agree on that. */
export function wishSettings({ pools, layoutHost, writeOff }: HostWishes): HostSettings {
  const isPlain = pools.every(({ name, weight, decommission }) => name === DEFAULT_POOL && weight === DEFAULT_WEIGHT && !decommission);
  const described = (isPlain ? [] : pools).map(({ name, sets, weight, decommission }) => [
    `pool ${name}`,
    `${describeShape(sets)} with weight ${weight}${decommission ? ', to be decommissioned' : ''}`,
  ]);
  return {
    ...Object.fromEntries(described),
    ...(layoutHost !== undefined && { layout_host: String(layoutHost) }),
    ...(writeOff !== undefined && { write_off: writeOff.confirmation }),
  };
}

/** The `wishSettings` among another host's settings. */
export function wishesAmong(settings: HostSettings): HostSettings {
  return Object.fromEntries(Object.entries(settings).filter(([key]) => /^(pool .+|layout_host|write_off)$/.test(key)));
}

/** Those that can never change once the cluster holds data. */
export function fixedSettings(settings: HostSettings): HostSettings {
  const fixed = /^(region|set_drive_count|default_parity_count|write_quorum|disk_count of node \d+|layout)$/;
  return Object.fromEntries(Object.entries(settings).filter(([key]) => fixed.test(key)));
}

/** Every key with another value there, or none. */
export function compareSettings(here: HostSettings, there: HostSettings): Difference[] {
  const keys = [...new Set([...Object.keys(here), ...Object.keys(there)])];
  const found = keys.filter((key) => here[key] !== there[key]);
  const causes = found.filter((key) => !CONSEQUENCES.includes(key));
  return (causes.length > 0 ? causes : found).map((key) => ({ key, here: here[key], there: there[key] }));
}

/** `default_parity_count = 1 there, 2 here`. */
export function describeDifference({ key, here, there }: Difference): string {
  if (SECRET_KEYS.includes(key)) return `${key} differ between the hosts (compared by hash)`;
  return `${key} = ${there ?? 'not set'} there, ${here ?? 'not set'} here`;
}

function diskCountKey(id: number): string {
  return `disk_count of node ${id}`;
}
