/**
 * Reads and validates the files of `[s3_tls]` (node/tls/server-certificate.ts).
 *
 * An expired certificate is not a configuration error: the node starts, logs it, and loads the renewed one when it arrives.
 */
import path from 'node:path';
import { firstCertificate } from '../tls/peer-certificates.ts';
import { rewriteServerCertificate, type ServerCertificate, validateServerCertificate } from '../tls/server-certificate.ts';
import type { Problem } from './check.ts';
import { type NamedFiles, pathsIn, readNamedFiles } from './named-files.ts';
import type { NodeConfig } from './schema.ts';

/** The input of the data plane, re-encoded as canonical PEM. */
export type S3Tls = ServerCertificate & {
  /** Plaintext requests are rejected, except for probes. */
  readonly required: boolean;
};

export type S3TlsResult =
  | { readonly kind: 'ok'; readonly tls: S3Tls | undefined; readonly notAfterMs: number | undefined }
  | { readonly kind: 'invalid'; readonly problems: readonly Problem[] };

const keyOf = { certificate: 'certificate_file', key: 'key_file' } as const;

/** Checks the files of a configuration; `tls` is absent where there is no `[s3_tls]`. */
export function readS3Tls(config: NodeConfig, files: NamedFiles = readNamedFiles(s3TlsPaths(config))): S3TlsResult {
  const table = config.s3_tls;
  if (table === undefined) return { kind: 'ok', tls: undefined, notAfterMs: undefined };
  const problem = (part: keyof ServerCertificate, expected: string): Problem => ({
    path: `s3_tls.${keyOf[part]}`,
    value: table[keyOf[part]],
    expected,
  });
  const texts = { certificate: '', key: '' };
  const problems: Problem[] = [];
  for (const part of ['certificate', 'key'] as const) {
    const found = files[table[keyOf[part]]] ?? { problem: 'it was not read' };
    if ('text' in found) texts[part] = found.text;
    else problems.push(problem(part, `a readable file (${found.problem})`));
  }
  if (problems.length > 0) return { kind: 'invalid', problems };
  const invalid = validateServerCertificate(texts, keyOf.certificate);
  if (invalid.length > 0) return { kind: 'invalid', problems: invalid.map(({ part, expected }) => problem(part, expected)) };
  const parts = rewriteServerCertificate(texts);
  return {
    kind: 'ok',
    tls: { required: table.mode === 'require', ...parts },
    notAfterMs: firstCertificate(parts.certificate).validToDate.getTime(),
  };
}

/** The file paths in a configuration that is not validated yet; the short form has different keys for them. */
export function s3TlsPaths({ s3_tls: table }: { readonly s3_tls?: unknown }): readonly string[] {
  return [...pathsIn(table, Object.values(keyOf)), ...pathsIn(table, ['cert_path', 'key_path']).map((file) => path.resolve(file))];
}
