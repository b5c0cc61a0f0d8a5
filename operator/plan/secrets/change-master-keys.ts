/**
 * The step for encryption at rest: manages the master key Secrets and distributes the keys to the nodes.
 *
 * Any node may read an object that another node encrypted. A new key is therefore used only once all nodes have it.
 */
import { type MasterKey, masterKeysOf, writeMasterKey } from '../../../node/config/master-keys.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { no, yes } from '../conditions.ts';
import type { Draft } from '../draft.ts';
import { nameMembers } from '../health/member-names.ts';
import type { ObservedMember } from '../health/members.ts';
import { planStoredKeys } from './master-keys.ts';
import { withTlsDefault } from './own-secret.ts';

/** The master keys for the nodes' configuration; undefined until an administrator restores a lost one. */
export function changeMasterKeys(
  draft: Draft,
  from: { readonly resource: OpenLakeCluster; readonly clusterId: string },
): readonly string[] | undefined {
  const { snapshot, findings, status, events } = draft;
  const applied = masterKeysOf(snapshot.applied?.masterKeys);
  const wanted = from.resource.spec.encryption.masterKey;
  const { cluster, secrets, nowMs, generated } = snapshot;
  const { clusterId } = from;
  // Right after spec.adopt is set, nodes still have the keys of the resource's first, empty cluster, possibly under the same IDs.
  const isSameCluster = (snapshot.appliedClusterId ?? clusterId) === clusterId;
  const stored = planStoredKeys({
    cluster,
    clusterId,
    isAdopted: from.resource.spec.adopt !== undefined,
    secrets,
    applied: isSameCluster ? applied : [],
    wanted,
    generated: generated.masterKey,
    nowMs,
  });
  if (stored.kind === 'blocked') {
    findings.CredentialsValid = no(stored.reason, stored.message);
    return undefined;
  }
  if (stored.missing.length > 0) {
    for (const secret of stored.missing) draft.actions.push({ kind: 'create', object: withTlsDefault(secret, status.tlsDefault) });
    const names = stored.missing.map(({ metadata }) => metadata.name).join(', ');
    events.push({ type: 'Normal', reason: 'SecretsGenerated', message: `stored master keys for encryption at rest: ${names}` });
    draft.requeueAfterMs = 0;
  }
  const chosen = orderKeys(stored.keys, { applied, wanted, members: status.members });
  if (chosen.waitsFor !== undefined) findings.Reconciling = yes('ChangingMasterKey', chosen.waitsFor);
  status.masterKeys = chosen.keys.map(({ id }) => id);
  return chosen.keys.map(writeMasterKey);
}

type Order = { readonly keys: readonly MasterKey[]; readonly waitsFor?: string };

/** The keys in the order in which nodes get them now: the first one is for new objects. */
export function orderKeys(
  keys: readonly MasterKey[],
  from: { readonly applied: readonly MasterKey[]; readonly wanted: string | undefined; readonly members: readonly ObservedMember[] },
): Order {
  const { applied, wanted } = from;
  const running = from.members.filter(({ pod }) => pod?.running === true);
  const known = running.map(({ answer }) => answer?.config?.masterKeys);
  const last = applied[0]?.id;
  const next = wanted ?? last ?? keys[0]?.id;
  const late = running.filter((_, index) => !known[index]?.includes(next ?? ''));
  const waits = last !== undefined && last !== next && late.length > 0;
  const first = waits ? last : next;
  const ordered = [...keys.filter(({ id }) => id === first), ...keys.filter(({ id }) => id !== first)];
  if (!waits) return { keys: ordered };
  return { keys: ordered, waitsFor: `waiting to use master key ${next} until all nodes have it: not confirmed on ${nameMembers(late)}` };
}
