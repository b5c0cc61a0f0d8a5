/** Reports what the access plan of a pass has done: its failures, and the Events of its steps. */
import type { Convergence } from './access/converge.ts';
import type { Step, WantedUser } from './access/state.ts';
import { policyEvents } from './bucket/omitted-settings.ts';
import type { FoundCluster } from './find-cluster.ts';
import type { Member } from './members.ts';
import type { ClusterPass } from './pass.ts';

export function recordSteps({ done, failures }: Convergence, orphans: readonly WantedUser[], pass: ClusterPass & FoundCluster): void {
  const { members, cluster = {}, record, onError } = pass;
  const steps = Map.groupBy(done, ({ holder }) => holder);
  for (const [holder, error] of failures) onError(holder, error);
  for (const member of members) recordOwnSteps(member, steps.get(`${member.kind}/${member.storedName}`) ?? [], pass);
  for (const { name, standing } of orphans) {
    const isLockedOut = standing === 'orphan' && steps.has(`user/${name}`) && !failures.has(`user/${name}`);
    if (!isLockedOut) continue;
    const message = `user ${name} has no OpenLakeUser and is locked out: 'openlake user ${name} --delete' deletes them`;
    record(cluster, { type: 'Warning', reason: 'UserLockedOut', message });
  }
}

function recordOwnSteps(member: Member, steps: readonly Step[], { managers, record }: ClusterPass): void {
  const events = member === managers.get(member.key) ? policyEvents(member, steps) : [];
  for (const event of events) record(member.about, event);
  const endedKeys = steps.flatMap((step) => (step.kind === 'deleteKeys' ? step.keys : []));
  for (const key of endedKeys) record(member.about, { type: 'Normal', reason: 'KeysEnded', message: `revoked the access key ${key}` });
}
