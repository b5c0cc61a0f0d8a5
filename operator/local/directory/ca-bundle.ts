/** The file that DIR/env makes clients trust: a private CA, and the roots that they would lose by trusting only that. */
import { readFileSync } from 'node:fs';
import { rootCertificates } from 'node:tls';
import { ROOT_FILES } from '../../../node/text/ca-bundle.ts';
import { replaceFile } from './files.ts';
import type { DataPaths } from './paths.ts';

/** PEM readers skip text between certificates. */
const ROOTS_FOLLOW = '\n# The roots of this machine\n';

/** `ownRoots`: the user's SSL_CERT_FILE. */
export function writeCaBundle(
  paths: DataPaths,
  { caFile, ownRoots }: { readonly caFile: string; readonly ownRoots: string | undefined },
): void {
  const files = ownRoots === undefined ? ROOT_FILES : [ownRoots, ...ROOT_FILES];
  const roots = files.map(rootsIn).find(Boolean) ?? `${rootCertificates.join('\n')}\n`;
  replaceFile(paths.caBundle, { text: readFileSync(caFile, 'utf8') + ROOTS_FOLLOW + roots, mode: 0o644 });
}

/** A shell that has sourced DIR/env names an earlier bundle, whose CA must not outlive its replacement. */
function rootsIn(file: string): string {
  try {
    return readFileSync(file, 'utf8').split(ROOTS_FOLLOW).at(-1) ?? '';
  } catch {
    // A system has only some of the files.
    return '';
  }
}
