/**
 * Locates the files of this installation. The extension of this file distinguishes the two layouts:
 *
 *     checkout, image      node/runtime/installation.ts          Node runs the TypeScript as it stands
 *     installed package    .dist/node/runtime/installation.js    Node strips no types below node_modules
 *
 * In both, package.json, crds/ and the sources of native/ are at the root.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const own = fileURLToPath(import.meta.url);

/** True in an installed package. */
export const isPackage: boolean = own.endsWith('.js');

/** Holds node/ and operator/ as this Node can run them. */
export const applicationRoot: string = join(own, '..', '..', '..');

/** Holds package.json, crds/ and native/. */
export const installationRoot: string = isPackage ? join(applicationRoot, '..') : applicationRoot;

/** The path under which a program can be run here, for the path of its source. */
export function programFile(source: string): string {
  return isPackage ? source.replace(/\.ts$/, '.js') : source;
}

/** The data plane that came with this installation. A package names the platform that it was packed on. */
export const ownDataPlane: string = isPackage
  ? join(applicationRoot, 'native', `${process.platform}-${process.arch}.node`)
  : join(installationRoot, 'native', 'openlake.node');

/** The data plane to load. The parent process may name one that was built for this host. */
export function dataPlaneFile(): string {
  return process.env['OPENLAKE_DATA_PLANE'] ?? ownDataPlane;
}

/**
 * CPU instructions that the data plane must not use, such as `sha` or `sha,avx512`, so that tests and benchmarks can emulate other CPUs.
 */
export function instructionsToLeaveOut(): string {
  return process.env['OPENLAKE_WITHOUT_INSTRUCTIONS'] ?? '';
}

export function installedVersion(): string {
  const manifest = JSON.parse(readFileSync(join(installationRoot, 'package.json'), 'utf8')) as { readonly version: string };
  return manifest.version;
}
