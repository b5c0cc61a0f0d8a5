/**
 * Maps fields of the resource to keys of a node's TOML and back, by the `nodeKey` annotation in the resource's schema.
 *
 * Enum values are lower case in the TOML, sizes are integers, and durations have the unit that their name states. A field at its default
 * is omitted: older nodes may not know the key.
 */
import { SpecSchema } from '../api/cluster.ts';
import { parseBytes, SIZE_PATTERN } from '../api/quantity.ts';

type Schema = {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly enum?: readonly string[];
  readonly pattern?: string;
  readonly default?: unknown;
  /** As `table.key`. */
  readonly nodeKey?: string;
};
type Tables = Record<string, Record<string, unknown>>;

/** The annotated fields, each of which is `spec.SECTION.FIELD`. */
const FIELDS = Object.entries((SpecSchema as Schema).properties ?? {}).flatMap(([section, { properties = {} }]) =>
  Object.entries(properties).flatMap(([field, schema]) => {
    const [table, key] = schema.nodeKey?.split('.') ?? [];
    if (table === undefined || key === undefined) return [];
    return [{ section, field, schema, table, key, isScaled: field.endsWith('Seconds') && key.endsWith('_ms') }];
  }),
);

/** The TOML tables with the keys that `spec` sets. */
export function nodeKeysOf(spec: object): Tables {
  const tables: Tables = {};
  for (const { section, field, schema, table, key, isScaled } of FIELDS) {
    const value = (spec as Tables)[section]?.[field];
    if (value === undefined || value === schema.default) continue;
    const converted = schema.enum ? (value as string).toLowerCase() : schema.pattern === SIZE_PATTERN ? parseBytes(value as string) : value;
    (tables[table] ??= {})[key] = isScaled ? (value as number) * 1000 : converted;
  }
  return tables;
}

/** The inverse: the sections of a spec with the fields that `config` implies. */
export function specFieldsOf(config: object): Tables {
  const sections: Tables = {};
  for (const { section, field, schema, table, key, isScaled } of FIELDS) {
    const value = (config as Tables)[table]?.[key];
    if (value === undefined) continue;
    const word = schema.enum?.find((candidate) => candidate.toLowerCase() === value);
    const converted = word ?? (schema.pattern === SIZE_PATTERN ? `${value as number}` : value);
    (sections[section] ??= {})[field] = isScaled ? Math.ceil((value as number) / 1000) : converted;
  }
  return sections;
}
