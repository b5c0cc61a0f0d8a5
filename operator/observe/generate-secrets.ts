/** Random secrets for a new cluster. */
import { randomBytes } from 'node:crypto';
import { makeMasterKey } from '../../node/config/master-keys.ts';
import { makeAccessKeys } from '../../node/names/access-keys.ts';
import type { ClusterSecrets } from '../desired/config.ts';

export type GeneratedSecrets = ClusterSecrets & { readonly clusterId: string };

/** With its own key ID, so that two clusters can exchange drives. */
export function generateMasterKey(): string {
  return makeMasterKey(randomBytes(4).toString('hex'));
}

/** Ids have 128 bits, secrets 240 or more. */
export function generateSecrets(): GeneratedSecrets {
  return {
    clusterId: randomBytes(16).toString('hex'),
    peerSecrets: [randomBytes(32).toString('hex')],
    adminToken: randomBytes(32).toString('hex'),
    credentials: [makeAccessKeys()],
  };
}
