/** Generates the tables of the reference pages on configuration keys and metrics. Part of `npm run generate`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { changeOf } from '../../node/config/reload.ts';
import { NodeConfigSchema } from '../../node/config/schema.ts';
import { type MetricKey, metricAliases, metricDefinitions } from '../../node/metrics/definitions.ts';
import { readSource, root } from './sources.ts';

type Schema = {
  readonly default?: string | number | boolean;
  readonly fallback?: string | number | boolean;
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
};

const code = (text: string | number | boolean | undefined): string => (text === undefined ? '' : `\`${text}\``);

/** Replaces the first table that follows a heading. */
function withTable(page: string, heading: string, [head = [], ...rows]: readonly (readonly string[])[]): string {
  const start = page.indexOf(`\n## ${heading}\n`);
  if (start < 0) throw new Error(`The page has no heading "## ${heading}": add it, followed by any table`);
  const lines = [head, ...rows].map((cells) => `| ${cells.join(' | ')} |\n`.replaceAll('  |', ' |'));
  const table = lines.toSpliced(1, 0, `${'|---'.repeat(head.length)}|\n`).join('');
  return page.slice(0, start) + page.slice(start).replace(/(^\|.*\n)+/m, () => table);
}

/** The doc comment of a key in the source of the schema `constant`, and the constant that its value names, if any. */
function readKey(constant: string, key: string): { readonly comment: string | undefined; readonly value: string } {
  const source = ['schema', 'settings', 'console', 'remotes'].map((name) => readSource(`node/config/${name}.ts`)).join('');
  const block = new RegExp(`const ${constant} = Type\\.Object\\(.*?^\\);`, 'ms').exec(source)?.[0] ?? '';
  const entry = new RegExp(`(?:/\\*\\*((?:(?!\\*/).)*)\\*/\\n)?^ {4}${key}: (?:Type\\.(?:Optional|Array)\\()*(\\w*)`, 'ms').exec(block);
  return { comment: entry?.[1]?.replaceAll(/\n *\*?/g, '').trim(), value: entry?.[2] ?? '' };
}

function keyRows(path: string, constant: string, table: Schema): string[][] {
  return Object.entries(table.properties ?? {}).flatMap(([key, schema]) => {
    const { comment, value } = readKey(constant, key);
    if (comment === undefined) throw new Error(`${path}.${key} has no doc comment in node/config`);
    const description = comment.replaceAll('](docs/reference/', '](').replaceAll('](docs/', '](../');
    const row = [code(`${path}.${key}`), code(schema.default ?? schema.fallback), changeOf(`${path}.${key}`), description];
    return [row, ...keyRows(`${path}.${key}`, value, key === 'allow' ? (schema.items ?? schema) : schema)];
  });
}

function configurationPage(page: string): string {
  return Object.entries(NodeConfigSchema.properties as Readonly<Record<string, Schema>>).reduce((text, [name, schema]) => {
    const rows = keyRows(name, readKey('NodeConfigSchema', name).value, schema.items ?? schema);
    return withTable(text, schema.items ? `[[${name}]]` : `[${name}]`, [['Key', 'Default', 'Change', 'Description'], ...rows]);
  }, page);
}

function metricsPage(page: string): string {
  const metrics = Object.values(metricDefinitions).map(({ name, kind, labels, help }) => [
    code(name),
    kind,
    labels.map(code).join(', '),
    help,
  ]);
  const aliases = Object.entries(metricAliases).map(([key, { name, values = {} }]) => {
    const renamed = Object.entries(values).map(([value, released]) => `${code(released)} for ${code(value)}`);
    return [code(metricDefinitions[key as MetricKey].name), code(name), renamed.join(', ')];
  });
  const withMetrics = withTable(page, 'Node metrics', [['Name', 'Type', 'Labels', 'Description'], ...metrics]);
  return withTable(withMetrics, 'Aliases', [['Name', 'Alias', 'Label values of the alias'], ...aliases]);
}

/** The pages as they should be, by path. */
export function referencePages(): ReadonlyMap<string, string> {
  const pages = { 'docs/reference/configuration.md': configurationPage, 'docs/reference/metrics.md': metricsPage };
  return new Map(Object.entries(pages).map(([path, generate]) => [path, generate(readSource(path))]));
}

if (import.meta.main) for (const [path, text] of referencePages()) writeFileSync(join(root, path), text);
