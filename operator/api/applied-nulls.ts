/**
 * Puts back the nulls of a manifest that were removed on its way to the API server's storage.
 *
 * A client-side `kubectl apply` sends no nulls, and a merge patch takes them for removals. The spec would then be wider than the one that
 * the same manifest gives with other tools, where the operator refuses the null. kubectl and Argo CD keep the manifest in an annotation.
 */
import { isAllow } from '../../node/policy/json-statements.ts';
import { isObject, parseJson } from '../../node/text/json.ts';
import { type FieldSchema, schemaOfField } from './unknown-fields.ts';

const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

type Stored = { readonly spec?: unknown; readonly metadata?: object | undefined };

/** The resource's spec, with the nulls that `schema` refuses and those in the conditions of an Allow. */
export function specAsWritten(schema: object, { spec, metadata }: Stored): unknown {
  const text = fieldOf(fieldOf(metadata, 'annotations'), LAST_APPLIED);
  const manifest = typeof text === 'string' ? parseJson(text) : undefined;
  return restore(schema, spec, fieldOf(manifest, 'spec'));
}

function restore(schema: FieldSchema, stored: unknown, applied: unknown): unknown {
  // A value that has been set since then, by another tool, outdates the annotation.
  if (applied === null && schema.nullable === true && isUnset(schema, stored)) return null;
  if (Array.isArray(stored)) return stored.map((entry, index) => restore(schema.items ?? {}, entry, entryOf(applied, index, stored)));
  if (!isObject(stored)) return stored;
  const isAllowStatement = schema.properties === undefined && isAllow(stored);
  if (isAllowStatement) return restoreCondition(stored, fieldOf(applied, 'Condition'));
  return restoreFields(stored, applied, (key, field, appliedField) => restore(schemaOfField(schema, key), field, appliedField));
}

function isUnset(schema: FieldSchema, stored: unknown): boolean {
  return stored === undefined || JSON.stringify(stored) === JSON.stringify(schema.default);
}

/** An Allow that has lost a condition applies to more requests. A Deny that has lost one only denies more. */
function restoreCondition(statement: Readonly<Record<string, unknown>>, applied: unknown): unknown {
  const { Condition } = statement;
  if (Condition === undefined && applied === null) return { ...statement, Condition: null };
  if (!isObject(Condition)) return statement;
  return { ...statement, Condition: restoreFields(Condition, applied, (_operator, keys, appliedKeys) => restoreKeys(keys, appliedKeys)) };
}

/** The keys of one condition operator. */
function restoreKeys(stored: unknown, applied: unknown): unknown {
  if (!isObject(stored)) return withNull(stored, applied);
  const keys = restoreFields(stored, applied, (_key, value, appliedValue) => withNull(value, appliedValue));
  // Nobody writes an operator without keys, so this shows a removed null also where there is no annotation, as with Helm 3.
  return Object.keys(keys).length === 0 ? null : keys;
}

const withNull = (stored: unknown, applied: unknown): unknown => (stored === undefined && applied === null ? null : stored);

/** Calls `restoreField` for the fields of both objects, and leaves out those that remain undefined. */
function restoreFields(
  stored: object,
  applied: unknown,
  restoreField: (key: string, stored: unknown, applied: unknown) => unknown,
): object {
  const keys = new Set([...Object.keys(stored), ...Object.keys(isObject(applied) ? applied : {})]);
  const fields = [...keys].map((key) => [key, restoreField(key, fieldOf(stored, key), fieldOf(applied, key))] as const);
  return Object.fromEntries(fields.filter(([, field]) => field !== undefined));
}

const fieldOf = (value: unknown, key: string): unknown => (isObject(value) && Object.hasOwn(value, key) ? value[key] : undefined);

/** Positions mean nothing once another tool has added or removed entries. */
function entryOf(applied: unknown, index: number, stored: readonly unknown[]): unknown {
  return Array.isArray(applied) && applied.length === stored.length ? applied[index] : undefined;
}
