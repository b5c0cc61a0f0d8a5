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
import { readS3TlsSettings } from '../desired/s3-tls.ts';
import type { Snapshot } from '../plan/snapshot.ts';

type SharedPart = {
  readonly cluster?: { readonly id?: string };
  readonly secrets?: { readonly peer_secrets?: readonly string[]; readonly admin_token?: string };
  readonly credentials?: readonly { readonly access_key: string; readonly secret_key: string }[];
  readonly peer_tls?: Parameters<typeof readPeerTlsSettings>[0];
};
type LaterPart = Pick<NodeConfig, 'encryption' | 'remotes'> & { readonly s3_tls?: Parameters<typeof readS3TlsSettings>[0] };

/** The secrets in a configuration; undefined if one is missing. They are in the part that all nodes share. */
export function readAppliedSecrets(files: Readonly<Record<string, string>>): Snapshot['applied'] {
  const { secrets, credentials, peer_tls } = readPart<SharedPart>(files[SHARED_FILE]);
  if (secrets?.peer_secrets === undefined || secrets.admin_token === undefined || credentials === undefined) return undefined;
  // These tables are among the later keys.
  const { encryption, remotes, s3_tls } = readPart<LaterPart>(files[LATER_FILE]);
  const masterKeys = encryption?.keys;
  const peerTls = peer_tls === undefined ? undefined : readPeerTlsSettings(peer_tls, files);
  const s3Tls = s3_tls === undefined ? undefined : readS3TlsSettings(s3_tls, files);
  return {
    peerSecrets: secrets.peer_secrets,
    adminToken: secrets.admin_token,
    credentials: credentials.map(({ access_key: accessKey, secret_key: secretKey }) => ({ accessKey, secretKey })),
    ...(masterKeys === undefined ? {} : { masterKeys }),
    ...(remotes === undefined ? {} : { remotes }),
    ...(peerTls === undefined ? {} : { peerTls }),
    ...(s3Tls === undefined ? {} : { s3Tls }),
    ...(peer_tls !== undefined && peerTls === undefined ? { peerTlsLost: true } : {}),
  };
}

/** The cluster that a configuration is for. */
export function readAppliedClusterId(files: Readonly<Record<string, string>>): string | undefined {
  return readPart<SharedPart>(files[SHARED_FILE]).cluster?.id;
}

/** Empty if the file is missing or not TOML. */
function readPart<Part>(text = ''): Partial<Part> {
  try {
    return parse(text) as Partial<Part>;
  } catch {
    return {};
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
