/** Generates docs/reference/cli.md from the output of `--help`, so that the page cannot differ from the commands. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { root } from './sources.ts';

export const CLI_PAGE = 'docs/reference/cli.md';

const INTRODUCTION = `# Command reference

The \`--help\` text of every command. \`npm run generate\` writes this page.

\`kubectl openlake\` is the same as [\`openlake kube\`](#openlake-kube). The storage node's image has only the commands \`bench\`, \`bucket\`,
\`drive\`, \`fabric\`, \`key\`, \`policy\`, \`recover\`, \`remote\`, \`role\`, \`user\` and \`write-off\`; run them with
\`kubectl exec POD -- openlake COMMAND\`.
`;

async function helpOf(...command: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [join(root, 'operator/cli/main.ts'), ...command, '--help']);
  return stdout.trimEnd();
}

const section = (title: string, help: string): string => `## ${title}\n\n\`\`\`text\n${help}\n\`\`\`\n`;

export async function cliPage(): Promise<string> {
  const overview = await helpOf();
  const sections = [section('openlake', overview)];
  const listed = Array.from(overview.matchAll(/^ {2}([a-z-]+) {2}/gm), ([, name = '']) => name);
  // The only subcommands with a help of their own.
  for (const name of listed.flatMap((one) => (one === 'bench' ? [one, 'bench cluster', 'bench drive'] : [one])))
    sections.push(section(`openlake ${name}`, await helpOf(...name.split(' '))));
  return [INTRODUCTION, ...sections].join('\n');
}

if (import.meta.main) writeFileSync(join(root, CLI_PAGE), await cliPage());
