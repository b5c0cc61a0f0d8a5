/** The roles that any token of an OpenID provider can assume, in a cluster's status and in `kubectl openlake status`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeCluster } from '../../../../operator/cli/kube/describe-cluster.ts';
import { planPass } from '../../../../operator/plan/pass.ts';
import { runningSnapshot } from '../../sample-snapshot.ts';
import { condition } from '../pass-views.ts';

test('the status names the roles that any node reports, until none does', () => {
  const running = runningSnapshot();
  const reports = [['ci', 'analyst'], ['ci']];
  const answers = new Map(
    [...running.answers].map(([id, answer]) => [
      id,
      { ...answer, info: answer.info && { ...answer.info, unrestrictedRoles: reports[id] ?? [] } },
    ]),
  );
  const { status } = planPass({ ...running, answers });
  assert.deepEqual([status.unrestrictedRoles, condition(status, 'Ready')], [['analyst', 'ci'], 'True Serving']);
  assert.match(describeCluster({ metadata: {}, status }, []), /Needs attention:\n(.*\n)*.*identifies the caller: analyst, ci\./);
  const reported = { ...running, cluster: { ...running.cluster, status } };
  assert.deepEqual(planPass({ ...reported, answers: new Map() }).status.unrestrictedRoles, ['analyst', 'ci']);
  assert.equal(planPass(reported).status.unrestrictedRoles, undefined);
});
