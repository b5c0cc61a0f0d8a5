/** The annotation that hurries a kubelet is optional, so its refusal must not end the pass. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { applyActions } from '../../../../operator/apply/apply.ts';
import { createClient } from '../../../../operator/kube/client.ts';
import type { ObservedCluster } from '../../../../operator/plan/snapshot.ts';
import { startFakeKube } from '../../fake-kube/fake-kube.ts';

test('a pod that an admission policy does not let be changed is still restarted', async (t) => {
  await using kube = await startFakeKube();
  const client = createClient(kube.config);
  t.after(() => client.close());
  const place = { collection: '/api/v1/namespaces/ns/pods', name: 'pod' };
  const { metadata } = kube.store.put(place, { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'pod', namespace: 'ns' } });
  kube.fail('pods/pod', { status: 422, reason: 'Invalid', times: 1 });
  await applyActions(
    [
      { kind: 'annotate-pod', name: 'pod', annotations: { news: 'new' } },
      { kind: 'delete-pod', name: 'pod', uid: metadata?.uid ?? '' },
    ],
    { client, cluster: { namespace: 'ns' } as ObservedCluster, lookup: () => undefined, isFullPass: false, warn: () => undefined },
  );
  assert.equal(kube.store.get(place), undefined);
});
