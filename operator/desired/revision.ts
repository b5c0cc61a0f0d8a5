/**
 * Decides whether a changed template restarts pods: only if the user changed a field that pods run with.
 *
 * The template has an annotation with a short hash of each such field, and one with its revision. Pods restart if their revision differs
 * from that of the template, and the revision stays while the fields stay. So another release of the operator may change the template, and
 * no pod restarts for it. Pods get the new template when they restart for another reason.
 *
 * The time that `kubectl rollout restart` writes into the template counts as such a field.
 */
import { RESTARTED_AT } from '../api/annotations.ts';
import { type ClusterSpec, SpecSchema } from '../api/cluster.ts';
import { Pool, type PoolSpec } from '../api/pool.ts';
import { hashOf } from './hash.ts';
import { imageOf } from './image.ts';
import { tokenAudiences } from './remote-tokens.ts';

/** The template that a pool's DaemonSet has now. */
export type LastTemplate = {
  readonly revision: string;
  /** What `describeFields` wrote. */
  readonly fields: string;
  /** When `kubectl rollout restart` last ran. */
  readonly restartedAt?: string | undefined;
  /** What `restartRequest` ignored. Undefined in a stored template without that annotation. */
  readonly ignoredRestart?: string | undefined;
};

type FieldSources = { readonly pool: PoolSpec; readonly devices: readonly string[]; readonly restartedAt?: string | undefined };

/** The hash of each field whose change requires a restart, by name. */
type Fields = ReadonlyMap<string, string>;

const HASH_LENGTH = 8;

/** Names that cover several fields. All others are field names. */
const COMBINED = ['image', 'transport.rdma', 'pools.drives', 'encryption.kms.kubernetesAuth', 'remotes.credentials.webIdentity'] as const;

/** The restart fields of the pool, serialized for an annotation. They include all of `pod`, `io` and `network` that are not live. */
export function describeFields(spec: ClusterSpec, from: FieldSources): string {
  const { pod, io, transport } = spec;
  const { storageNetworks: _live, ...network } = spec.network;
  const audiences = tokenAudiences(spec);
  const combined: Readonly<Record<(typeof COMBINED)[number], unknown>> = {
    image: imageOf(spec),
    'transport.rdma': from.devices.length === 0 ? undefined : [...from.devices.toSorted(), transport.rdma.count],
    'pools.drives': withoutDefaults(from.pool.drives, Pool.properties.drives),
    'encryption.kms.kubernetesAuth': spec.encryption.kms?.kubernetesAuth?.audience,
    'remotes.credentials.webIdentity': audiences.length === 0 ? undefined : audiences,
  };
  const values = [
    ...Object.entries(combined),
    [RESTARTED_AT, from.restartedAt] as const,
    ...Object.entries({ pod, io, network }).flatMap(([name, table]) =>
      Object.entries(table).map(([key, value]) => [`${name}.${key}`, value] as const),
    ),
  ];
  const written = values.filter(([, value]) => value !== undefined);
  return written
    .map(([name, value]) => `${name}=${hashOf(value).slice(0, HASH_LENGTH)}`)
    .toSorted()
    .join(' ');
}

/**
 * The time of a `kubectl rollout restart` that restarts the pods, and the time that does not. Earlier operators ignored the command, and an
 * upgrade must not make up for that. A time in `pod.annotations` counts as that field.
 */
export function restartRequest(
  { pod }: ClusterSpec,
  { restartedAt, ignoredRestart }: Partial<LastTemplate> = {},
): { readonly restartedAt: string | undefined; readonly ignored: string } {
  const ofSpec = pod.annotations?.[RESTARTED_AT];
  const ignored = ofSpec ?? ignoredRestart ?? restartedAt ?? '';
  return { restartedAt: ofSpec === undefined && restartedAt !== ignored ? restartedAt : undefined, ignored };
}

/**
 * Names of the fields in which two descriptions differ. Another release may have written the older one. So a field that only the newer one
 * has counts only if it is not at its default, and a field that this release does not know does not count.
 */
export function changedFields(before: string, after: string): string[] {
  const [old, next] = [readFields(before), readFields(after)];
  const names = [...new Set([...next.keys(), ...[...old.keys()].filter(isKnown)])];
  return names.filter((name) => (old.get(name) ?? defaultOf(name)) !== next.get(name));
}

/** The revision for a template with these fields: that of the last template if they are the same, else a new one. */
export function chooseRevision(fields: string, last: LastTemplate | undefined): string {
  const isSame = last !== undefined && changedFields(last.fields, fields).length === 0;
  return isSame ? last.revision : hashOf(fields).slice(0, 16);
}

function readFields(text: string): Fields {
  return new Map(text.split(' ').flatMap((entry) => (entry === '' ? [] : [entry.split('=', 2) as [string, string]])));
}

type Schema = { readonly properties?: Readonly<Record<string, unknown>>; readonly default?: unknown };

/** The value without fields at their defaults. So if a later release adds such a field, no pod restarts. */
export function withoutDefaults(value: unknown, { properties = {} }: Schema): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  const entries = Object.entries(value).flatMap(([key, entry]) => {
    const schema = (properties[key] ?? {}) as Schema;
    const isDefault = schema.default !== undefined && hashOf(entry) === hashOf(schema.default);
    return isDefault ? [] : [[key, withoutDefaults(entry, schema)]];
  });
  return Object.fromEntries(entries);
}

function schemaOf(name: string): Schema | undefined {
  return name.split('.').reduce<Schema | undefined>((schema, key) => schema?.properties?.[key] as Schema | undefined, SpecSchema);
}

function isKnown(name: string): boolean {
  return COMBINED.some((combined) => combined === name) || schemaOf(name) !== undefined;
}

function defaultOf(name: string): string | undefined {
  const value = COMBINED.some((combined) => combined === name) ? undefined : schemaOf(name)?.default;
  return value === undefined ? undefined : hashOf(value).slice(0, HASH_LENGTH);
}
