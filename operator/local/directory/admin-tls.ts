/** The pinned certificates of a local cluster's nodes, from their configurations. */
import type { AdminTls } from '../../observe/pinned-connection.ts';
import { readIfPresent } from './files.ts';
import type { DataPaths } from './paths.ts';
import { readNodeConfigs } from './rebuild.ts';

/** Undefined without TLS. */
export function readAdminTls(paths: DataPaths): AdminTls | undefined {
  const tables = readNodeConfigs(paths).flatMap(({ s3_tls }) => (s3_tls === undefined ? [] : [s3_tls]));
  if (tables.length === 0) return undefined;
  const texts = tables.map(({ certificate_file }) => readIfPresent(certificate_file)).filter((text) => text !== undefined);
  return { certificates: [...new Set(texts)], isRequired: tables.every(({ mode }) => mode === 'require') };
}
