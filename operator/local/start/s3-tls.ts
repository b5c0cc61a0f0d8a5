/** The S3 certificate of a local cluster. Like the mTLS certificate (peer-tls.ts), it is read at each start. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { readS3Tls as readNodeS3Tls } from '../../../node/config/s3-tls.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { S3TlsSettings } from '../../desired/s3-tls.ts';
import { desiredS3Tls } from '../../desired/tls-mode.ts';
import { findS3Certificate } from '../../plan/s3-tls/find-certificate.ts';
import type { DataPaths } from '../directory/paths.ts';
import { readNodeConfigs } from '../directory/rebuild.ts';
import { LocalError } from '../local-error.ts';
import type { PeerTlsSource } from './peer-tls.ts';
import { describeFolders, readSecretFolders } from './secret-folders.ts';

/** The TLS settings for clients; undefined if the resource asks for none. Throws LocalError if no certificate can be used. */
export function readS3Tls(cluster: OpenLakeCluster, from: Omit<PeerTlsSource, 'memberIds'>): S3TlsSettings | undefined {
  const { paths, nowMs, note } = from;
  const wish = desiredS3Tls(cluster);
  if (wish.kind === 'off') return undefined;
  const names = [wish.secretName];
  const found = findS3Certificate(wish, { secrets: readSecretFolders(paths, names), nowMs, namespace: cluster.metadata.namespace });
  if (found.kind === 'off') return undefined;
  const nodeMode = wish.isRequired ? 'require' : 'accept';
  if (found.kind === 'known') return { ...found.parts, mode: nodeMode };
  const reason = `${found.finding.message}\n${describeFolders(paths, names)}`;
  for (const config of readNodeConfigs(paths)) {
    const last = readNodeS3Tls(config);
    if (last.kind === 'invalid' || last.tls === undefined || (last.notAfterMs ?? 0) <= nowMs) continue;
    note?.(`the nodes keep the S3 certificate of the last start, because the new one is invalid: ${reason.replace('\n', '. ')}`);
    return { certificate: last.tls.certificate, key: last.tls.key, mode: nodeMode };
  }
  throw new LocalError(`Cannot start: ${reason}`);
}

/** The CA bundle, if the Secret's directory has one; for clients on this machine. */
export function caFile(cluster: OpenLakeCluster, paths: DataPaths): string | undefined {
  const wish = desiredS3Tls(cluster);
  if (wish.kind === 'off') return undefined;
  const file = path.resolve(paths.secret(wish.secretName), 'ca.crt');
  return existsSync(file) ? file : undefined;
}
