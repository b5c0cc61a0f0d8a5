/**
 * Converts a schema to a Kubernetes structural schema: drops custom keywords, and maps integer-or-string unions to int-or-string.
 *
 * Every object preserves unknown fields. The API server would otherwise drop a misspelled field, and after a rollback of the CRD also those
 * of the later release (docs/internals/decisions/0080-unknown-fields.md).
 */
import { isObject } from '../../node/text/json.ts';

export type Json = { [key: string]: unknown };

export function structural(schema: object): Json {
  const { expected, sensitive: _sensitive, nodeKey: _nodeKey, required, ...source } = schema as Json;
  if (Array.isArray(source['anyOf'])) return intOrString(source, expected as string | undefined);
  const result: Json = source['enum'] === undefined ? {} : { type: 'string' };
  for (const [key, value] of Object.entries(source)) {
    if (key === 'properties') result[key] = mapValues(value as Json, (child) => structural(child as object));
    else if (key === 'items') result[key] = structural(value as object);
    else if (key !== 'additionalProperties') result[key] = value;
    else if (typeof value === 'object') result[key] = structural(value as object);
  }
  if (source['properties'] !== undefined) result['x-kubernetes-preserve-unknown-fields'] = true;
  // The API server validates a default as written, so it must contain the defaults of nested fields.
  if (isObject(result['default'])) result['default'] = { ...innerDefaults(source), ...result['default'] };
  // A field with a default need not be written.
  const written = (required as string[] | undefined)?.filter(
    (key) => ((source['properties'] as Json)[key] as Json)['default'] === undefined,
  );
  if (written !== undefined && written.length > 0) result['required'] = written;
  return result;
}

/** An empty object with the defaults of its fields filled in. */
function innerDefaults(schema: Json): Json {
  const entries = Object.entries((schema['properties'] as Readonly<Record<string, Json>> | undefined) ?? {}).flatMap(([key, child]) => {
    if (child['default'] === undefined) return [];
    return [[key, isObject(child['default']) ? { ...innerDefaults(child), ...child['default'] } : child['default']]];
  });
  return Object.fromEntries(entries) as Json;
}

/** A union of integer and string, the only union that a structural schema can express. Its bounds become a validation rule. */
function intOrString(source: Json, expected: string | undefined): Json {
  const { anyOf, ...rest } = source;
  const options = anyOf as Json[];
  const word = options.find((option) => option['const'] !== undefined)?.['const'] as string | undefined;
  const pattern = options.find((option) => option['pattern'] !== undefined)?.['pattern'] as string | undefined;
  const bounds = options.find((option) => option['maximum'] !== undefined);
  const result: Json = { ...rest, anyOf: [{ type: 'integer' }, { type: 'string' }], 'x-kubernetes-int-or-string': true, maxLength: 32 };
  if (bounds === undefined || (word ?? pattern) === undefined) return result;
  const isValidString = word === undefined ? `self.matches('${pattern}')` : `self == '${word}'`;
  return {
    ...result,
    'x-kubernetes-validations': [
      {
        rule: `type(self) == string ? ${isValidString} : self >= ${bounds['minimum']} && self <= ${bounds['maximum']}`,
        message: `expected ${expected ?? `${word} or an integer from ${bounds['minimum']} to ${bounds['maximum']}`}`,
      },
    ],
  };
}

function mapValues(object: Json, change: (value: unknown) => unknown): Json {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, change(value)]));
}
