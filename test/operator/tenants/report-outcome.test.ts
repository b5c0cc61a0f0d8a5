/** The time that the condition Ready of a bucket or user records. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Reason } from '../../../operator/api/reasons.ts';
import type { Condition } from '../../../operator/api/status.ts';
import { no } from '../../../operator/plan/conditions.ts';
import { readMember } from '../../../operator/tenants/members.ts';
import type { PassContext } from '../../../operator/tenants/pass.ts';
import { reportOutcome } from '../../../operator/tenants/report-outcome.ts';

const [EARLIER, NOW] = ['2027-01-01T10:00:00Z', '2027-01-01T10:05:00Z'];

async function transitionTime(from: Reason, to: Reason): Promise<string | undefined> {
  const conditions = [{ type: 'Ready', status: 'False', reason: from, message: '', observedGeneration: 1, lastTransitionTime: EARLIER }];
  const raw = {
    metadata: { namespace: 'team', name: 'job', generation: 1 },
    spec: { clusterRef: { name: 'lake' } },
    status: { conditions },
  };
  let written: readonly Condition[] = [];
  const request = async ({ body }: { readonly body: { readonly status: { readonly conditions: readonly Condition[] } } }) => {
    written = body.status.conditions;
  };
  const context = { client: { request }, nowMs: () => Date.parse(NOW), record: () => undefined } as unknown as PassContext;
  await reportOutcome(readMember('user', raw), { ready: no(to, 'a message') }, context);
  return written.find(({ type }) => type === 'Ready')?.lastTransitionTime;
}

test("a namespace's grace period begins with its lapse, also for a resource that was not ready before", async () => {
  assert.equal(await transitionTime('RoleBindingOutdated', 'NamespaceNotEnabled'), NOW);
  assert.equal(await transitionTime('NamespaceNotEnabled', 'NamespaceNotAllowed'), EARLIER);
});
