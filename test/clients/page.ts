/**
 * Generates the table of docs/reference/s3-clients.md from the clients that the tests run, so that the two cannot diverge. `npm run
 * generate` writes it; a test checks that it is current.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, clients } from './clients.mjs';

const page = join(import.meta.dirname, '../../docs/reference/s3-clients.md');

const head = '| Client | Version | Tested operations | Result | Settings |\n|---|---|---|---|---|\n';

/** The version that the tests install. */
function versionOf({ from, version }: Client): string {
  if (version !== undefined) return version;
  if ('npm' in from) return installedVersion(from.npm[0] as string);
  const [first = ''] =
    'python' in from ? from.python : 'maven' in from ? from.maven : 'go' in from ? from.go : 'conda' in from ? from.conda : [];
  return first.split(/[=:@]/).at(-1)?.replace(/^v/, '') ?? '';
}

function installedVersion(name: string): string {
  const { devDependencies } = JSON.parse(readFileSync(join(import.meta.dirname, '../../package.json'), 'utf8')) as {
    readonly devDependencies: Readonly<Record<string, string>>;
  };
  return devDependencies[name] ?? '';
}

function rowOf(client: Client): string {
  const result = client.limits === undefined ? 'works' : `works; ${client.limits}`;
  return `| ${client.name} | ${versionOf(client)} | ${client.job} | ${result} | ${client.settings ?? ''} |\n`;
}

/** The page as it is, and as it should be. */
export function clientsPage(): { readonly found: string; readonly wanted: string } {
  const found = readFileSync(page, 'utf8');
  const [before, after] = found.split(/^\| Client \| Version (?:.*\n)(?:\|.*\n)+/m);
  if (before === undefined || after === undefined) throw new Error(`${page} has no table of clients`);
  return { found, wanted: `${before}${head}${clients.map(rowOf).join('')}${after}` };
}

if (import.meta.main) writeFileSync(page, clientsPage().wanted);
