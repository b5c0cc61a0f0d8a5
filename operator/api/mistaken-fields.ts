/**
 * Fields that do not exist, but that people write for a restriction: one level off, or under the name that another API has for it.
 *
 * The nearest known name would be a wrong hint. So the CRD declares each, with a rule that refuses it and names the right field.
 */
import type { Json } from './structural-schema.ts';

const ANY_STRING = { type: 'string', maxLength: 1024 } as const;
const ANY_OBJECT = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } as const;

/** A rule sees only fields that have a type. A value of another type is refused for that. */
const SCHEMAS = {
  string: ANY_STRING,
  boolean: { type: 'boolean' },
  object: ANY_OBJECT,
  strings: { type: 'array', items: ANY_STRING, maxItems: 64 },
  objects: { type: 'array', items: ANY_OBJECT, maxItems: 64 },
} as const;

/** `at`: the field path of its object below `spec`, in which `[]` denotes the entries of a list. */
export type MistakenField = {
  readonly at: readonly string[];
  readonly name: string;
  readonly type: keyof typeof SCHEMAS;
  readonly expected: string;
};

export const bucketMistakes: readonly MistakenField[] = [
  { at: [], name: 'prefix', type: 'string', expected: 'spec.lifecycle[].filter.prefix or spec.remote.prefix' },
  { at: [], name: 'filter', type: 'object', expected: 'spec.lifecycle[].filter' },
  { at: [], name: 'policies', type: 'objects', expected: 'spec.policy' },
  { at: [], name: 'bucketPolicy', type: 'object', expected: 'spec.policy' },
  { at: [], name: 'objectLockEnabled', type: 'boolean', expected: 'spec.objectLock' },
  { at: [], name: 'versioned', type: 'boolean', expected: 'spec.versioning' },
];

export const userMistakes: readonly MistakenField[] = [
  { at: [], name: 'policy', type: 'object', expected: 'spec.policies' },
  { at: [], name: 'prefix', type: 'string', expected: 'a policy that names the prefix' },
];

export const clusterMistakes: readonly MistakenField[] = [
  { at: [], name: 'complianceLock', type: 'string', expected: 'spec.allowedNamespaces.complianceLock' },
  { at: [], name: 'rdmaClientNetworks', type: 'strings', expected: 'spec.network.rdmaClientNetworks' },
  { at: ['network'], name: 'rdmaClientNetwork', type: 'strings', expected: 'spec.network.rdmaClientNetworks' },
  { at: ['tls'], name: 'mode', type: 'string', expected: 'spec.tls.s3.mode or spec.tls.peer.mode' },
  { at: ['tls'], name: 'enabled', type: 'boolean', expected: 'spec.tls.s3.mode or spec.tls.peer.mode' },
  { at: ['tls', 's3'], name: 'enabled', type: 'boolean', expected: 'spec.tls.s3.mode' },
  { at: ['tls', 'peer'], name: 'enabled', type: 'boolean', expected: 'spec.tls.peer.mode' },
  { at: ['remotes', '[]'], name: 'prefix', type: 'string', expected: 'spec.remotes[].allow[].prefix' },
  { at: ['remotes', '[]'], name: 'mode', type: 'string', expected: 'spec.remotes[].allow[].modes' },
  { at: ['remotes', '[]'], name: 'modes', type: 'strings', expected: 'spec.remotes[].allow[].modes' },
];

/** The schema of the field, and the rule of its object. */
export function refusalOf({ name, type, expected }: MistakenField): Readonly<Record<'schema' | 'validation', Json>> {
  return {
    schema: { ...SCHEMAS[type], description: `Not supported. Use ${expected}.` },
    validation: { rule: `!has(self.${name})`, message: `expected ${expected} instead of this field`, fieldPath: `.${name}` },
  };
}
