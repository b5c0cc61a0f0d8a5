/**
 * Unknown fields in the places where dropping one would widen a deletion or a permission, or lift a limit.
 *
 * The API server drops unknown fields, and many tools do not even warn. A rule whose `prefix` is misplaced would then match everything. So
 * the CRD preserves unknown fields in these places, and the operator refuses the part that has one. The rest of the spec still applies,
 * because it may revoke access.
 */
import { describeProblem, type Problem, unknownKey } from '../../node/config/check.ts';
import { isObject } from '../../node/text/json.ts';

const PRESERVE = 'x-kubernetes-preserve-unknown-fields';

/** The options of an object whose unknown fields reach the operator. */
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
  const { properties, items, [PRESERVE]: isGuarded = false } = schema as FieldSchema;
  if (items !== undefined && Array.isArray(value)) {
    const entries = value.map((entry, index) => splitUnknown(items, entry, `${path}[${index}]`));
    return { known: entries.map(({ known }) => known), unknown: entries.flatMap(({ unknown }) => unknown) };
  }
  if (!isObject(value)) return { known: value, unknown: [] };
  const schemaOf = (key: string): FieldSchema => schemaOfField(schema, key);
  // An object without declared fields, such as a policy, preserves all its fields because they are its content.
  const strangers = isGuarded && properties !== undefined ? Object.keys(value).filter((key) => !Object.hasOwn(properties, key)) : [];
  const nulls = Object.keys(value).filter((key) => value[key] === null && schemaOf(key).nullable === true);
  const fields = Object.entries(value)
    .filter(([key]) => !strangers.includes(key) && !nulls.includes(key))
    .map(([key, field]) => ({ key, ...splitUnknown(schemaOf(key), field, `${path}.${key}`) }));
  const own = [
    ...strangers.map((key) => unknownKey(key, { schema, path })),
    ...nulls.map((key) => ({ path: `${path}.${key}`, value: null, expected: 'a value, or no such field' })),
  ];
  return {
    known: Object.fromEntries(fields.map(({ key, known }) => [key, known])),
    unknown: [...own, ...fields.flatMap(({ unknown }) => unknown)],
  };
}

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
