/** Carries out the plan of a user's access keys, and writes the current key to their Secret. */
import { parseResponse } from '../../../node/client/aws-client.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { UserStatus } from '../../api/user.ts';
import { no, yes } from '../../plan/conditions.ts';
import type { Converged } from '../access/converge.ts';
import { changeUser } from '../access/requests.ts';
import type { StoredUser } from '../access/state.ts';
import type { Connection } from '../find-cluster.ts';
import type { Outcome, User } from '../members.ts';
import type { ClusterPass } from '../pass.ts';
import { type Keys, readKeysSecret, type SecretSeen, secretOf, writeKeysSecret } from './keys-secret.ts';
import { type KeysPlan, planKeys } from './plan-keys.ts';

export type KeysPass = ClusterPass & Converged & Connection & { readonly cluster: OpenLakeCluster };

/** A user's keys, as the pass changes them. */
type KeyState = {
  readonly known: Set<string>;
  readonly inactive: readonly string[];
  /** Those for the Secret. */
  held: Keys | undefined;
};

export async function applyKeys(user: User, own: StoredUser, pass: KeysPass): Promise<Outcome<UserStatus>> {
  const { client, cluster, nowMs, record } = pass;
  const seen = await readKeysSecret(client, user, (id) => isForeignKey(id, { user, own }, pass));
  if (seen === 'taken') return secretTaken(user, nowMs());

  const state = keyStateOf(own, seen);
  let plan = await revokeUnwanted(user, state, pass);
  if (plan.isNewWanted || state.held === undefined) {
    state.held = await createKey(user, pass);
    state.known.add(state.held.accessKeyId);
  }
  const { held } = state;
  const service = { endpoint: cluster.status?.endpoints?.s3 ?? '', region: cluster.spec.region, caBundle: pass.caBundle };
  await writeKeysSecret(client, user, { seen, content: { ...held, ...service } });
  if (plan.isNewWanted) {
    const message = `Secret ${secretOf(user).name} has the new access key ${held.accessKeyId}`;
    record(user.about, { type: 'Normal', reason: 'KeysMade', message });
    plan = await revokeUnwanted(user, state, pass);
  }
  return keysInForce(user, { ...plan, accessKeyId: held.accessKeyId }, nowMs);
}

/** Whether the access key is the operator's or another user's. */
function isForeignKey(id: string, { user, own }: { readonly user: User; readonly own: StoredUser }, pass: KeysPass): boolean {
  const { stored, allUsers } = pass;
  const isInStatus = ({ status }: User): boolean => status.accessKeyId === id || status.oldKey?.accessKeyId === id;
  if (stored.principals.has(id)) return true;
  if (allUsers().some((other) => other.uid !== user.uid && isInStatus(other))) return true;
  return [...stored.users.values()].some((other) => other !== own && other.keys.some((key) => key.id === id));
}

function keyStateOf({ keys }: StoredUser, seen: SecretSeen | undefined): KeyState {
  const known = new Set(keys.map(({ id }) => id));
  const inactive = keys.filter(({ isActive }) => !isActive).map(({ id }) => id);
  // The keys of a user who was without a resource stay inactive.
  const staysInactive = seen?.isAdopted === true && inactive.includes(seen.keys?.accessKeyId ?? '');
  return { known, inactive, held: staysInactive ? undefined : seen?.keys };
}

/** Returns the plan that it has followed. */
async function revokeUnwanted(user: User, state: KeyState, { storage, nowMs, record }: KeysPass): Promise<KeysPlan> {
  const { accessKeyId: last, oldKey, secretName } = user.status;
  const plan = planFor(user, state, nowMs());
  // The API server may refuse a Secret of another name, so the key in use ends only after the write.
  const isMoving = plan.isNewWanted && secretName !== secretOf(user).name;
  const unwanted = isMoving ? plan.remove.filter((id) => id !== last) : plan.remove;
  for (const id of unwanted) {
    await changeUser(storage, 'DeleteAccessKey', { UserName: user.storedName, AccessKeyId: id });
    state.known.delete(id);
    const wasInStatus = id === oldKey?.accessKeyId || id === last;
    if (wasInStatus) record(user.about, { type: 'Normal', reason: 'KeysEnded', message: `revoked the previous access key ${id}` });
  }
  return plan;
}

function planFor({ spec, status }: User, { known, inactive, held }: KeyState, nowMs: number): KeysPlan {
  const { rotation = '', gracePeriodSeconds } = spec.keys;
  const { accessKeyId: last, oldKey } = status;
  const old = oldKey && { accessKeyId: oldKey.accessKeyId, untilMs: Date.parse(oldKey.until) };
  return planKeys({ known: [...known], inactive, held, last, old, rotation, gracePeriodMs: gracePeriodSeconds * 1000, nowMs });
}

async function createKey({ storedName, spec }: User, { storage }: KeysPass): Promise<Keys> {
  const answer = parseResponse(await storage.iam('CreateAccessKey', { UserName: storedName }));
  return {
    accessKeyId: answer.texts('AccessKeyId')[0] ?? '',
    secretKey: answer.texts('SecretAccessKey')[0] ?? '',
    rotation: spec.keys.rotation ?? '',
  };
}

function keysInForce(user: User, keys: KeysPlan & Pick<Keys, 'accessKeyId'>, nowMs: () => number): Outcome<UserStatus> {
  const { accessKeyId, old, isWaiting } = keys;
  const secretName = secretOf(user).name;
  const oldKey = old && { accessKeyId: old.accessKeyId, until: new Date(old.untilMs).toISOString() };
  const rotation = isWaiting ? ', when the next rotation starts' : '';
  const note = oldKey === undefined ? '' : `; the previous one is valid until ${oldKey.until}${rotation}`;
  return {
    ready: yes('InForce', `Secret ${secretName} has the access key${note}`),
    status: { secretName, accessKeyId, oldKey },
    requeueAfterMs: old && old.untilMs - nowMs(),
  };
}

/** The current key stays, as no other can replace it. The access plan ends the previous one on time. */
function secretTaken(user: User, nowMs: number): Outcome<UserStatus> {
  const { name } = secretOf(user);
  // The status goes on naming the Secret that has the key, so that a later pass knows that the key has yet to move.
  const { secretName = name, accessKeyId, oldKey } = user.status;
  const leftMs = oldKey === undefined ? 0 : Date.parse(oldKey.until) - nowMs;
  const message = `Secret ${name} exists and is not owned by this resource: delete it, or set spec.secretName to another name`;
  const status = { secretName, accessKeyId, oldKey: leftMs > 0 ? oldKey : undefined };
  return { ready: no('SecretTaken', message), status, requeueAfterMs: leftMs > 0 ? leftMs : undefined };
}
