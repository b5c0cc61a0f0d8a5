/**
 * The configuration that was last applied to a cluster's nodes, read back from their Secret.
 *
 * It lets the operator restore a lost Secret with the values that nodes and clients use, and resume a stepwise mTLS change.
 */
import { createHash } from 'node:crypto';
import { parse } from 'smol-toml';
import { joinParts, SHARED_FILE } from '../../node/config/file.ts';
import { LATER_FILE } from '../../node/config/later-keys.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { readPeerTlsSettings } from '../desired/peer-tls.ts';
import { readS3TlsSettings, type S3TlsSettings } from '../desired/s3-tls.ts';
import type { Snapshot } from '../plan/snapshot.ts';

type SharedPart = {
  readonly cluster?: { readonly id?: string };
  readonly secrets?: { readonly peer_secrets?: readonly string[]; readonly admin_token?: string };
  readonly credentials?: readonly { readonly access_key: string; readonly secret_key: string }[];
  readonly peer_tls?: Parameters<typeof readPeerTlsSettings>[0];
};

/** The secrets in a configuration; undefined if one is missing. They are in the part that all nodes share. */
export function readAppliedSecrets(files: Readonly<Record<string, string>>): Snapshot['applied'] {
  let document: unknown;
  try {
    document = parse(files[SHARED_FILE] ?? '');
  } catch {
    return undefined;
  }
  const { secrets, credentials, peer_tls } = document as SharedPart;
  if (secrets?.peer_secrets === undefined || secrets.admin_token === undefined || credentials === undefined) return undefined;
  const masterKeys = readMasterKeys(files);
  const peerTls = peer_tls === undefined ? undefined : readPeerTlsSettings(peer_tls, files);
  const s3Tls = readS3Tls(files);
  return {
    peerSecrets: secrets.peer_secrets,
    adminToken: secrets.admin_token,
    credentials: credentials.map(({ access_key: accessKey, secret_key: secretKey }) => ({ accessKey, secretKey })),
    ...(masterKeys === undefined ? {} : { masterKeys }),
    ...(peerTls === undefined ? {} : { peerTls }),
    ...(s3Tls === undefined ? {} : { s3Tls }),
    ...(peer_tls !== undefined && peerTls === undefined ? { peerTlsLost: true } : {}),
  };
}

/** The cluster that a configuration is for. */
export function readAppliedClusterId(files: Readonly<Record<string, string>>): string | undefined {
  try {
    return (parse(files[SHARED_FILE] ?? '') as SharedPart).cluster?.id;
  } catch {
    return undefined;
  }
}

/** 0.1.0 supports neither this table nor that of S3 TLS, so they are among the later keys. */
function readMasterKeys(files: Readonly<Record<string, string>>): readonly string[] | undefined {
  try {
    return (parse(files[LATER_FILE] ?? '') as Pick<NodeConfig, 'encryption'>).encryption?.keys;
  } catch {
    return undefined;
  }
}

function readS3Tls(files: Readonly<Record<string, string>>): S3TlsSettings | undefined {
  try {
    const { s3_tls } = parse(files[LATER_FILE] ?? '') as { readonly s3_tls?: Parameters<typeof readS3TlsSettings>[0] };
    return s3_tls === undefined ? undefined : readS3TlsSettings(s3_tls, files);
  } catch {
    return undefined;
  }
}

/** Hash of each node's whole configuration, by node name, as the node reports it when it uses that configuration. */
export function readAppliedHashes(files: Readonly<Record<string, string>>): ReadonlyMap<string, string> {
  const shared = files[SHARED_FILE] ?? '';
  const own = Object.entries(files).filter(([file]) => file.endsWith('.toml') && file !== SHARED_FILE && file !== LATER_FILE);
  return new Map(
    own.map(([file, text]) => [file.replace(/\.toml$/, ''), createHash('sha256').update(joinParts(text, shared)).digest('hex')]),
  );
}
