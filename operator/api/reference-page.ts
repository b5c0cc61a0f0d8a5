/** The tables of fields in docs/reference/custom-resources.md, from the descriptions in the schema. crd.ts writes the page. */
import { BucketSpecSchema } from './bucket.ts';
import { SpecSchema } from './cluster.ts';
import { Pool } from './pool.ts';
import { Remote } from './remotes.ts';
import { UserSpecSchema } from './user.ts';

type Schema = {
  readonly description?: string;
  readonly default?: string | number | boolean | object;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
};

/** The page with new tables. All other text stays. */
export function referencePage(page: string): string {
  const tables = new Map([
    ['spec', fieldTable(SpecSchema as Schema)],
    ['spec.pools', fieldTable(Pool as Schema)],
    ['spec.remotes', fieldTable(Remote as Schema, true)],
    ['OpenLakeBucket', fieldTable(BucketSpecSchema as Schema, true)],
    ['OpenLakeUser', fieldTable(UserSpecSchema as Schema, true)],
  ]);
  return page
    .split(/^(?=## )/m)
    .map((section) => {
      const table = tables.get(/^## (.*)\n/.exec(section)?.[1] ?? '');
      return table === undefined ? section : section.replace(/^\| Field \|.*\n(\|.*\n)*/m, () => table);
    })
    .join('');
}

/** `withEntries`: also with the fields of entries of lists. */
function fieldTable(schema: Schema, withEntries = false): string {
  return ['| Field | Default | Meaning |', '|---|---|---|', ...fieldRows(schema, { prefix: '', isDescribed: false, withEntries }), ''].join(
    '\n',
  );
}

type Parent = { readonly prefix: string; readonly isDescribed: boolean; readonly withEntries: boolean };

/** A row for each field with a description. A field without one must be part of a field that has one. */
function fieldRows(schema: Schema, parent: Parent): string[] {
  return Object.entries(schema.properties ?? {}).flatMap(([key, field]) => {
    const name = `${parent.prefix}${key}`;
    const isDescribed = parent.isDescribed || field.description !== undefined;
    if (!isDescribed && field.properties === undefined) throw new Error(`Cannot document ${name}: its schema has no description`);
    const preset = field.default === undefined || typeof field.default === 'object' ? '' : `\`${String(field.default)}\` `;
    const rows = field.description === undefined ? [] : [`| \`${name}\` | ${preset}| ${field.description} |`];
    const entries =
      parent.withEntries && field.items !== undefined ? fieldRows(field.items, { ...parent, prefix: `${name}[].`, isDescribed }) : [];
    return [...rows, ...fieldRows(field, { ...parent, prefix: `${name}.`, isDescribed }), ...entries];
  });
}
