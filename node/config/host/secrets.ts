/**
 * Derives peer secrets and an admin token from the S3 credentials, for a cluster without an operator whose files have no `[secrets]`.
 *
 * Anyone with such a secret key can impersonate a node, which bypasses Object Lock. So a new cluster can do this only on loopback
 * (choices.ts).
 *
 * scrypt is used because a prefix of an HMAC under the peer secret crosses the network in plaintext, and users choose short secret keys.
 * One derivation takes about 50 ms; a running node does one for each new credential.
 */
import { createHmac, scryptSync } from 'node:crypto';

export type HostCredential = { readonly access_key: string; readonly secret_key: string };

export type HostSecrets = { readonly peerSecret: string; readonly adminToken: string };

const PART_BYTES = 32;
/** More than any file has; what was taken out of them long ago need not stay in memory. */
const MAX_KNOWN = 32;
const known = new Map<string, HostSecrets>();

/** The same for the same credential on every host and in every version. */
export function deriveSecrets({ access_key, secret_key }: HostCredential): HostSecrets {
  const name = JSON.stringify([access_key, secret_key]);
  const found = known.get(name);
  if (found !== undefined) return found;
  const bytes = scryptSync(secret_key, `openlake-hosts-1 ${access_key}`, 2 * PART_BYTES, { N: 16_384, r: 8, p: 1 });
  const derived = {
    peerSecret: bytes.subarray(0, PART_BYTES).toString('hex'),
    adminToken: bytes.subarray(PART_BYTES).toString('hex'),
  };
  if (known.size >= MAX_KNOWN) known.clear();
  known.set(name, derived);
  return derived;
}

/** Lets two hosts compare secrets without revealing them. */
export function fingerprint(texts: readonly string[], by: HostCredential): string {
  const { peerSecret } = deriveSecrets(by);
  return createHmac('sha256', peerSecret).update(JSON.stringify(texts)).digest('hex').slice(0, 16);
}
