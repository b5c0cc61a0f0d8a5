/**
 * The parts of a spec in which an unknown field refuses only that part. The rest still applies, because it may revoke access.
 *
 * An unknown field anywhere else makes the whole spec invalid: the field that was meant has its default, which may delete or expose data.
 */
import { describeProblem, type Problem, unknownKey } from '../../node/config/check.ts';
import { isObject } from '../../node/text/json.ts';

const PRESERVE = 'x-kubernetes-preserve-unknown-fields';

/** The options of such a part. */
export const guarded = { additionalProperties: false, [PRESERVE]: true } as const;

/**
 * The option of a restriction that a template may leave without a value, as in `prefix: {{ .Values.unset }}`. The API server would drop
 * the null too. It is kept instead, and refused like an unknown field.
 */
export const refusesNull = { nullable: true } as const;

export type FieldSchema = {
  readonly properties?: Readonly<Record<string, FieldSchema>>;
  readonly additionalProperties?: FieldSchema | boolean;
  readonly items?: FieldSchema;
  readonly nullable?: boolean;
  readonly default?: unknown;
  readonly [PRESERVE]?: boolean;
};

/** Empty for an unknown field. */
export function schemaOfField({ properties, additionalProperties }: FieldSchema, key: string): FieldSchema {
  return properties?.[key] ?? (typeof additionalProperties === 'object' ? additionalProperties : {});
}

/** `known`: the value without the unknown fields of guarded objects, and without refused nulls. `unknown`: a problem for each of those. */
type Split = { readonly known: unknown; readonly unknown: readonly Problem[] };

/** `path` is that of the value, which need not be valid. */
export function splitUnknown(schema: object, value: unknown, path: string): Split {
  return split(schema, value, { path, outer: [] });
}

/**
 * `outer`: the fields that the unguarded objects around the value omit. A key with such a name may be indented too far. It stays, and so
 * makes the spec invalid.
 */
function split(schema: FieldSchema, value: unknown, { path, outer }: { readonly path: string; readonly outer: readonly string[] }): Split {
  const { properties, items, [PRESERVE]: isGuarded = false } = schema;
  if (items !== undefined && Array.isArray(value)) {
    const entries = value.map((entry, index) => split(items, entry, { path: `${path}[${index}]`, outer }));
    return { known: entries.map(({ known }) => known), unknown: entries.flatMap(({ unknown }) => unknown) };
  }
  if (!isObject(value)) return { known: value, unknown: [] };
  const schemaOf = (key: string): FieldSchema => schemaOfField(schema, key);
  // An object without declared fields, such as a policy, preserves all its fields because they are its content.
  const isStranger = (key: string): boolean => properties !== undefined && !Object.hasOwn(properties, key) && !outer.includes(key);
  const strangers = isGuarded ? Object.keys(value).filter(isStranger) : [];
  const omitted = isGuarded ? [] : Object.keys(properties ?? {}).filter((key) => mayBeOmitted(schemaOf(key), value[key]));
  const nulls = Object.keys(value).filter((key) => value[key] === null && schemaOf(key).nullable === true);
  const fields = Object.entries(value)
    .filter(([key]) => !strangers.includes(key) && !nulls.includes(key))
    .map(([key, field]) => ({ key, ...split(schemaOf(key), field, { path: `${path}.${key}`, outer: [...outer, ...omitted] }) }));
  const own = [
    ...strangers.map((key) => unknownKey(key, { schema, path })),
    ...nulls.map((key) => ({ path: `${path}.${key}`, value: null, expected: 'a value, or no such field' })),
  ];
  return {
    known: Object.fromEntries(fields.map(({ key, known }) => [key, known])),
    unknown: [...own, ...fields.flatMap(({ unknown }) => unknown)],
  };
}

/** The API server fills in a default without a trace. */
const mayBeOmitted = (schema: FieldSchema, value: unknown): boolean => value === undefined || schema.default !== undefined;

/** The problems at or below `path`. */
export function within(problems: readonly Problem[], path: string): readonly Problem[] {
  return problems.filter((problem) => problem.path.startsWith(`${path}.`) || problem.path.startsWith(`${path}[`));
}

/** A condition has room for only a few. */
const NAMED = 3;

/** Undefined if there are none. */
export function describeUnknown(problems: readonly Problem[]): string | undefined {
  const more = problems.length > NAMED ? [`${problems.length - NAMED} more keys are unknown`] : [];
  return problems.length === 0 ? undefined : [...problems.slice(0, NAMED).map(describeProblem), ...more].join('; ');
}
