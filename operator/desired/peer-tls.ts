/**
 * mTLS between nodes, as part of their configuration: the table `[peer_tls]` and the certificate files that it references.
 *
 * The files are in the configuration's Secret, so both change atomically and no pod restarts for a new volume. File names contain a content
 * hash, so the configuration hash that a node reports also identifies its certificate.
 */

import type { PeerTlsConfig } from '../../node/config/schema.ts';
import { certificatesOf, type PeerCertificates } from '../../node/tls/peer-certificates.ts';
import type { OpenLakeCluster } from '../api/cluster.ts';
import { hashOf } from './hash.ts';
import { CONFIG_MOUNT } from './names.ts';

export type PeerTlsSettings = PeerCertificates & {
  readonly mode: PeerTlsConfig['mode'];
  /** The DNS name that certificates must be valid for; `{id}` expands to a node's ID. */
  readonly name: string;
};

/** The prefix of these files' names. */
export const PEER_TLS_FILES = 'tls-';

/** The table `[peer_tls]`, which is the same for every node. */
export function peerTlsTable(settings: PeerTlsSettings): PeerTlsConfig {
  const files = fileNames(settings);
  return {
    mode: settings.mode,
    certificate_file: `${CONFIG_MOUNT}/${files.certificate}`,
    key_file: `${CONFIG_MOUNT}/${files.key}`,
    ca_file: `${CONFIG_MOUNT}/${files.ca}`,
    name: settings.name,
  };
}

/** The certificate files, by name. */
export function peerTlsFiles(settings: PeerTlsSettings): Readonly<Record<string, string>> {
  const names = fileNames(settings);
  return {
    [names.certificate]: settings.certificate,
    [names.key]: settings.key,
    [names.ca]: settings.ca,
  };
}

/** The settings that were written as this table and these files; undefined if a file is missing or unreadable. */
export function readPeerTlsSettings(
  table: Pick<PeerTlsConfig, 'certificate_file' | 'key_file' | 'ca_file'> & Partial<PeerTlsConfig>,
  files: Readonly<Record<string, string>>,
): PeerTlsSettings | undefined {
  const { mode = 'require', name } = table;
  const [certificate, key, ca] = [table.certificate_file, table.key_file, table.ca_file].map((path) => fileAt(path, files));
  if (certificate === undefined || key === undefined || ca === undefined || name === undefined) return undefined;
  return isReadable(certificate) && isReadable(ca) ? { mode, name, certificate, key, ca } : undefined;
}

/** The content of the file that a table names. `path` may be anything, because the Secret may have been changed by hand. */
export function fileAt(path: unknown, files: Readonly<Record<string, string>>): string | undefined {
  return typeof path === 'string' ? files[path.slice(path.lastIndexOf('/') + 1)] : undefined;
}

export function isReadable(text: string): boolean {
  try {
    return certificatesOf(text).length > 0;
  } catch {
    return false;
  }
}

/** The default DNS name of the certificates: that of the headless Service. */
export function defaultPeerName({ metadata }: Pick<OpenLakeCluster, 'metadata'>): string {
  return `${metadata.name}-nodes.${metadata.namespace}.svc`;
}

function fileNames({ certificate, key, ca }: PeerCertificates): Record<keyof PeerCertificates, string> {
  const stem = `${PEER_TLS_FILES}${hashOf([certificate, key, ca]).slice(0, 16)}`;
  return { certificate: `${stem}.crt`, key: `${stem}.key`, ca: `${stem}-ca.crt` };
}
