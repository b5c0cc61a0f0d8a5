/** Two operators choose the same nodes at the same moment. In any order of their steps, no node gets pods of both clusters. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { planPass } from '../../../../operator/plan/pass.ts';
import type { ObservedNode, OtherCluster, Snapshot } from '../../../../operator/plan/snapshot.ts';
import { carryOut, freshSnapshot } from '../../sample-snapshot.ts';
import { condition, message } from '../pass-views.ts';

/** A cluster, and the last snapshot of its operator. */
type Side = { snapshot: Snapshot; hasPods: boolean };

const side = (uid: string, nodes: number): Side => {
  const fresh = freshSnapshot(undefined, nodes);
  return { snapshot: { ...fresh, cluster: { ...fresh.cluster, uid, namespace: uid } }, hasPods: false };
};

const membersOf = ({ snapshot }: Side): string[] => (snapshot.cluster.status.members ?? []).map(({ nodeName }) => nodeName);

/** What the operator of one cluster sees of the other one. */
function look(of: Side, other: Side): Snapshot {
  const { cluster } = other.snapshot;
  const taken = membersOf(other);
  const nodes = of.snapshot.nodes.map((node): ObservedNode => {
    const { holder: _holder, ...own } = node;
    const name = `${cluster.namespace}/${cluster.name}`;
    return taken.includes(node.name) ? { ...own, unfit: `is a member of cluster ${name}`, holder: name } : { ...own, unfit: undefined };
  });
  const rival: OtherCluster = {
    name: cluster.name,
    namespace: cluster.namespace,
    uid: cluster.uid,
    clusterId: cluster.status.clusterId,
    hasPods: cluster.status.config !== undefined,
  };
  return { ...of.snapshot, nodes, others: [rival] };
}

/** Carries out a pass that was planned from an earlier snapshot. */
function act(of: Side, seen: Snapshot): void {
  const pass = planPass(seen);
  const made = pass.actions.some((action) => action.kind === 'apply' && action.object.kind === 'DaemonSet');
  const children = made ? [{ kind: 'DaemonSet', name: 'sample-p0', uid: 'd' }] : of.snapshot.children;
  of.snapshot = { ...carryOut(of.snapshot, pass), children };
  of.hasPods ||= made;
}

test('however reading and writing of two operators interleave, no node gets pods of both, and both clusters start where there is room', async () => {
  const steps = fc.array(fc.record({ who: fc.constantFrom<0 | 1>(0, 1), reads: fc.boolean() }), { maxLength: 24 });
  await fc.assert(
    fc.property(steps, fc.boolean(), (order, isFirstSmaller) => {
      const sides = [side(isFirstSmaller ? 'a' : 'b', 8), side(isFirstSmaller ? 'b' : 'a', 8)] as const;
      const seen: [Snapshot | undefined, Snapshot | undefined] = [undefined, undefined];
      const step = (who: 0 | 1, reads: boolean): void => {
        const own = sides[who];
        if (reads) seen[who] = look(own, sides[1 - who] as Side);
        else if (seen[who] !== undefined) {
          act(own, seen[who]);
          // The status is written only if it did not change since it was read.
          seen[who] = undefined;
        }
      };
      for (const { who, reads } of order) step(who, reads);
      for (let turn = 0; turn < 12; turn += 1) {
        for (const who of [0, 1] as const) {
          step(who, true);
          step(who, false);
        }
      }
      const [first, second] = sides.map(membersOf) as [string[], string[]];
      assert.deepEqual(
        first.filter((name) => second.includes(name)),
        [],
      );
      assert.deepEqual(
        sides.map(({ hasPods }) => hasPods),
        [true, true],
      );
    }),
  );
});

test('the cluster that must select other nodes reports which cluster has its nodes', () => {
  const [own, other] = [side('b', 4), side('a', 4)];
  for (let turn = 0; turn < 2; turn += 1) for (const cluster of [own, other]) act(cluster, cluster.snapshot);
  const { status } = planPass(look(own, other));
  assert.equal(status.members, undefined);
  assert.equal(condition(status, 'Reconciling'), 'True Progressing');
  assert.match(message(status, 'Reconciling'), /^a\/sample also selected node-0, node-1, node-2, node-3; selecting other nodes$/);
});
