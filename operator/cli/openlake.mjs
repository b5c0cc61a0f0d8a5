#!/usr/bin/env node
/** Starts the `openlake` command: its TypeScript in a checkout, its JavaScript in an installed package. */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const source = new URL('./main.ts', import.meta.url);
const compiled = new URL('../../.dist/operator/cli/main.js', import.meta.url);

/** Why this Node can't run the command; undefined if it can. */
function obstacle() {
  const node = `This is Node ${process.versions.node}`;
  if (Number.parseInt(process.versions.node, 10) < 20) return `${node}: expected 20 or newer`;
  if (existsSync(source)) {
    if (process.features.typescript) return undefined;
    const folder = fileURLToPath(new URL('../..', import.meta.url));
    return `${node}, and ${folder} is a checkout, whose TypeScript requires a newer one: run \`npm start\` there to install it, then use \`npx --no-install openlake\`; elsewhere, install the output of \`npm pack\``;
  }
  if (existsSync(compiled)) return undefined;
  return 'This package lacks its JavaScript: it was packed or installed with --ignore-scripts';
}

const reason = obstacle();
if (reason === undefined) {
  await import(existsSync(source) ? source : compiled);
} else {
  console.error(`openlake: ${reason}.`);
  process.exitCode = 1;
}
