/**
 * S3 TLS, as part of the nodes' configuration: the table `[s3_tls]` and the files that it references.
 *
 * As with mTLS between nodes (peer-tls.ts), the files are in the configuration Secret and their names contain a content hash.
 */

import type { S3TlsConfig } from '../../node/config/schema.ts';
import type { ServerCertificate } from '../../node/tls/server-certificate.ts';
import { hashOf } from './hash.ts';
import { CONFIG_MOUNT } from './names.ts';
import { fileAt, isReadable, PEER_TLS_FILES } from './peer-tls.ts';

export type S3TlsSettings = ServerCertificate & {
  readonly mode: S3TlsConfig['mode'];
  /** The previous certificate. Nodes present it until they have loaded the new one. */
  readonly previous?: string | undefined;
  /** The CA bundle, if the certificate came with one. Nodes do not need it: it is copied into the Secrets of users. */
  readonly caBundle?: string | undefined;
};

const PREVIOUS = `${PEER_TLS_FILES}s3-previous.crt`;
/** The file with the CA bundle, in the configuration Secret. */
export const S3_CA_FILE: string = `${PEER_TLS_FILES}s3-authority.crt`;

/** The table `[s3_tls]`, which is the same for every node. */
export function s3TlsTable(settings: S3TlsSettings): S3TlsConfig {
  const files = fileNames(settings);
  return { mode: settings.mode, certificate_file: `${CONFIG_MOUNT}/${files.certificate}`, key_file: `${CONFIG_MOUNT}/${files.key}` };
}

/** Certificate, key, previous certificate and CA bundle, by file name. */
export function s3TlsFiles(settings: S3TlsSettings): Readonly<Record<string, string>> {
  const names = fileNames(settings);
  return {
    [names.certificate]: settings.certificate,
    [names.key]: settings.key,
    ...(settings.previous === undefined ? {} : { [PREVIOUS]: settings.previous }),
    ...(settings.caBundle === undefined ? {} : { [S3_CA_FILE]: settings.caBundle }),
  };
}

/** The settings that were written as this table and these files; undefined if a file is missing or unreadable. */
export function readS3TlsSettings(table: Partial<S3TlsConfig>, files: Readonly<Record<string, string>>): S3TlsSettings | undefined {
  const [certificate, key] = [fileAt(table.certificate_file, files), fileAt(table.key_file, files)];
  if (certificate === undefined || key === undefined || !isReadable(certificate)) return undefined;
  const [previous, caBundle] = [files[PREVIOUS], files[S3_CA_FILE]];
  return {
    mode: table.mode ?? 'require',
    certificate,
    key,
    ...(previous === undefined || !isReadable(previous) ? {} : { previous }),
    ...(caBundle === undefined || !isReadable(caBundle) ? {} : { caBundle }),
  };
}

function fileNames({ certificate, key }: ServerCertificate): Record<keyof ServerCertificate, string> {
  const stem = `${PEER_TLS_FILES}s3-${hashOf([certificate, key]).slice(0, 16)}`;
  return { certificate: `${stem}.crt`, key: `${stem}.key` };
}
