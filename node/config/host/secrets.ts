/**
 * What the nodes of a cluster without an operator prove to each other, made from the S3 credentials that all of their files hold.
 *
 * So a file needs no further secret, and whoever knows a secret key of it can speak as a node: read, change and destroy everything,
 * which the same key allows over S3 as well, but without S3's rules. Where that is too much, `[secrets]` in all files sets other ones.
 *
 * scrypt: the first bytes of an HMAC by the peer secret go over the network in the clear, and people choose short secret keys. One
 * derivation takes some 50 ms; a running node makes one for each credential that it has not seen yet.
 */
import { createHmac, scryptSync } from 'node:crypto';

export type HostCredential = { readonly access_key: string; readonly secret_key: string };

export type HostSecrets = { readonly peerSecret: string; readonly adminToken: string };

const PART_BYTES = 32;
/** More than any file has; what was taken out of them long ago need not stay in memory. */
const MAXIMUM_KNOWN = 32;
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
  if (known.size >= MAXIMUM_KNOWN) known.clear();
  known.set(name, derived);
  return derived;
}

/** Tells whether two hosts have the same texts, without telling what they are. */
export function fingerprint(texts: readonly string[], by: HostCredential): string {
  const { peerSecret } = deriveSecrets(by);
  return createHmac('sha256', peerSecret).update(JSON.stringify(texts)).digest('hex').slice(0, 16);
}
