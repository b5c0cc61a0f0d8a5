/** Packs the npm package, as `npm pack` does in a checkout, but with the data planes of the release. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { type Architecture, NAMES } from './architectures.ts';
import { run, type Workspace } from './workspace.ts';

/** Compiles the control plane and bundles the console. */
export function compileJavaScript(workspace: Workspace): void {
  // As part of `prepack`, the script fails if a part is missing.
  run({ ...workspace, env: { ...workspace.env, npm_lifecycle_event: 'prepack' } }, process.execPath, 'operator/cli/compile.mjs');
}

export function addDataPlane({ source }: Workspace, architecture: Architecture, dataPlane: string): void {
  cpSync(join(source, dataPlane), join(source, '.dist', 'native', `linux-${NAMES[architecture].node}.node`));
}

export function packNpmPackage(workspace: Workspace): void {
  run(workspace, 'npm', 'pack', '--ignore-scripts', '--loglevel=error', '--pack-destination', workspace.files);
}
