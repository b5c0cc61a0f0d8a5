/**
 * The master keys of encryption at rest, each in a Secret of its own.
 *
 * An object is unreadable without the key that encrypted it. These Secrets therefore have no owner and are immutable: the operator creates
 * them and never updates them. They are separate from the identity Secret, from which an older operator would remove unknown fields.
 */
import { type MasterKey, masterKeysOf, readMasterKey, writeMasterKey } from '../../../node/config/master-keys.ts';
import { MASTER_KEY_LABEL } from '../../api/annotations.ts';
import type { Reason } from '../../api/reasons.ts';
import { masterKeySecretName } from '../../desired/names.ts';
import type { ObservedCluster, ObservedSecret } from '../snapshot.ts';
import { type OwnSecret, ownSecret } from './own-secret.ts';

/** The field with `ID:KEY`, and the field with the key's creation time. */
const KEY_FIELD = 'masterKey';
const TIME_FIELD = 'createdAt';

export type MasterKeySecret = OwnSecret & { readonly immutable: true };

export type StoredKeys =
  | {
      readonly kind: 'known';
      /** The usable keys, newest first. A new key becomes usable after it was read back. */
      readonly keys: readonly MasterKey[];
      /** To create. */
      readonly missing: readonly MasterKeySecret[];
    }
  | { readonly kind: 'blocked'; readonly reason: Reason; readonly message: string };

export type StoredKeysInput = {
  readonly cluster: ObservedCluster;
  readonly clusterId: string;
  /** Whether an earlier resource created the cluster. Its keys may be in a backup that is not restored yet. */
  readonly isAdopted: boolean;
  readonly secrets: readonly ObservedSecret[];
  /** The keys in the configuration that was last applied to this cluster's nodes. */
  readonly applied: readonly MasterKey[];
  /** The id that the resource names. */
  readonly wanted: string | undefined;
  /** A random key as `ID:KEY`, for a cluster that needs one. */
  readonly generated: string;
  readonly nowMs: number;
};

/** The keys of a cluster, and the Secrets to create. No key is ever dropped: nodes keep their keys until a lost one is restored. */
export function planStoredKeys(input: StoredKeysInput): StoredKeys {
  const stored = readStoredKeys(input);
  if ('kind' in stored) return stored;
  // A deleted Secret is recreated from the key that the nodes have.
  const deleted = input.applied.filter(({ id }) => !has(stored, id));
  const keys = [...stored, ...deleted];
  const message = whyLost(keys, input);
  if (message !== undefined) return { kind: 'blocked', reason: 'MasterKeyLost', message };
  const restored = deleted.map((key) => masterKeySecret(key, { ...input, ending: key.id }));
  return { kind: 'known', keys, missing: [...restored, ...newSecrets(keys, input)] };
}

/** The keys in the cluster's Secrets, newest first, unless one is malformed or conflicts with another key of its ID. */
function readStoredKeys({ cluster, clusterId, secrets, applied }: StoredKeysInput): MasterKey[] | Extract<StoredKeys, { kind: 'blocked' }> {
  const found: { readonly key: MasterKey; readonly createdAt: string }[] = [];
  for (const { name, data } of secrets.filter(({ labels }) => labels[MASTER_KEY_LABEL] === clusterId)) {
    const key = readMasterKey(data[KEY_FIELD] ?? '');
    const place = `Secret ${cluster.namespace}/${name}: key ${KEY_FIELD}`;
    if ('problem' in key) return { kind: 'blocked', reason: 'SecretInvalid', message: `${place} ${key.problem}: expected ID:KEY` };
    const known = found.map((other) => other.key);
    if ([...known, ...applied].some(({ id, secret }) => id === key.id && !secret.equals(key.secret))) {
      const message = `${place} differs from the key ${key.id} that is in use: restore that key, or give this one a different ID`;
      return { kind: 'blocked', reason: 'MasterKeyLost', message };
    }
    if (!has(known, key.id)) found.push({ key, createdAt: data[TIME_FIELD] ?? '' });
  }
  return found.toSorted((left, right) => compare(right.createdAt, left.createdAt)).map(({ key }) => key);
}

/** Which key that stored objects may need is not among `keys`; undefined if none is missing. */
function whyLost(keys: readonly MasterKey[], { cluster, clusterId, isAdopted, wanted }: StoredKeysInput): string | undefined {
  const advice = `is in no Secret with the label ${MASTER_KEY_LABEL}=${clusterId}: restore it from a backup`;
  if (cluster.status.clusterId === clusterId) {
    const lost = (cluster.status.masterKeys ?? []).filter((id) => !has(keys, id));
    return lost.length === 0 ? undefined : `master key ${lost.join(', ')} ${advice}`;
  }
  // The status describes another cluster, if any. Adopted objects may need a key of this ID, so a second one must not be generated.
  if (!isAdopted || wanted === undefined || has(keys, wanted)) return undefined;
  return `spec.encryption.masterKey = "${wanted}": this key ${advice}; if the drives never had it, adopt them without this field`;
}

/** The Secret of a new key, if one is needed. Its name is deterministic, so that a stale cache cannot cause a second key. */
function newSecrets(known: readonly MasterKey[], input: StoredKeysInput): readonly MasterKeySecret[] {
  const { cluster, isAdopted, wanted } = input;
  const generated = masterKeysOf([input.generated]);
  if (wanted !== undefined)
    return has(known, wanted) ? [] : generated.map((key) => masterKeySecret({ ...key, id: wanted }, { ...input, ending: wanted }));
  // The names in the backup of an adopted cluster have to stay free, or it could not be restored later.
  const ending = isAdopted ? cluster.uid.slice(0, 8) : undefined;
  return known.length > 0 ? [] : generated.map((key) => masterKeySecret(key, { ...input, ending }));
}

function has(keys: readonly MasterKey[], id: string): boolean {
  return keys.some((key) => key.id === id);
}

function masterKeySecret(
  key: MasterKey,
  { cluster, clusterId, nowMs, ending }: Pick<StoredKeysInput, 'cluster' | 'clusterId' | 'nowMs'> & { readonly ending: string | undefined },
): MasterKeySecret {
  const secret = ownSecret(cluster, {
    name: masterKeySecretName(cluster, { clusterId, ending }),
    labels: { [MASTER_KEY_LABEL]: clusterId },
    stringData: { [KEY_FIELD]: writeMasterKey(key), [TIME_FIELD]: new Date(nowMs).toISOString() },
  });
  return { ...secret, immutable: true };
}

function compare(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
