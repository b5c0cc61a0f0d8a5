/** The load in `kubectl openlake status`, with the API server in memory and one HTTP server as the admin port of all pods. */
import assert from 'node:assert/strict';
import http from 'node:http';
import { test } from 'node:test';
import type { LoadSummary } from '../../../node/text/load-summary.ts';
import { createClient } from '../../../operator/kube/client.ts';
import { encodeData } from '../../../operator/kube/secret-data.ts';
import { planCluster } from '../../../operator/plan/members/plan-cluster.ts';
import { listen } from '../../node/listen.ts';
import { startFakeKube } from '../fake-kube/fake-kube.ts';
import { openlake } from '../local/openlake.ts';
import { createResource, place } from '../main/running-operator.ts';
import { sampleCandidates, sampleCluster, samplePlanInput, sampleSecrets } from '../sample-cluster.ts';
import { openGateway } from './forwarding-gateway.ts';

const rates = {
  requestsPerSecond: 900,
  readBytesPerSecond: 0,
  writeBytesPerSecond: 0,
  refusalsPerSecond: 800,
  requestsPerSecondLimit: 100,
};
const LOAD: LoadSummary = {
  periodSeconds: 10,
  missingNodes: 0,
  users: [{ kind: 'user', name: 'search.indexer', resource: { namespace: 'search', name: 'indexer' }, ...rates }],
  buckets: [],
};

test('the first pod that answers supplies the load, and the status does not depend on it', async (context) => {
  await using kube = await startFakeKube();
  createResource(kube);
  const members = [0, 1].map((id) => ({ id, nodeName: `node-${id}`, state: 'Serving' }));
  const conditions = [{ type: 'Ready', status: 'True', reason: 'Ready', message: '' }];
  kube.store.put(place, { ...kube.store.get(place), status: { members, conditions } });
  for (const { nodeName } of members) {
    const labels = { 'app.kubernetes.io/name': 'openlake', 'app.kubernetes.io/instance': 'sample' };
    const pod = {
      metadata: { name: nodeName, labels },
      spec: { nodeName, containers: [] },
      status: { containerStatuses: [{ state: { running: {} } }] },
    };
    kube.store.put({ collection: '/api/v1/namespaces/ns/pods', name: nodeName }, { apiVersion: 'v1', kind: 'Pod', ...pod });
  }
  /** Those of the next responses. */
  const statuses: number[] = [];
  const server = http.createServer(({ url, headers }, response) => {
    const isValid = url === '/v1/load' && headers.authorization === `Bearer ${sampleSecrets.adminToken}`;
    response.writeHead(isValid ? (statuses.shift() ?? 200) : 401).end(JSON.stringify(LOAD));
  });
  const port = await listen(server);
  const client = createClient(kube.config);
  context.after(() => [server.close(), client.close()]);
  using gateway = await openGateway({
    namespace: 'ns',
    get: (path) => client.request({ method: 'GET', path }),
    locate: async () => ({ host: '127.0.0.1', port }),
  });
  const status = async (...words: readonly string[]): Promise<string> => {
    const { code, output, errors } = await openlake('kube', 'status', 'sample', ...words, '--kubeconfig', gateway.kubeconfig);
    assert.deepEqual([code, errors], [0, '']);
    return output;
  };
  assert.match(await status(), /^cluster ns\/sample.*\nThe busiest users and buckets cannot be shown: .*sample-config/s);

  const plan = planCluster(samplePlanInput(sampleCluster(), sampleCandidates(4)));
  assert.ok(plan.kind === 'apply');
  const secret = { metadata: { name: 'sample-config' }, data: encodeData(plan.children.config.stringData) };
  kube.store.put({ collection: '/api/v1/namespaces/ns/secrets', name: 'sample-config' }, { apiVersion: 'v1', kind: 'Secret', ...secret });
  statuses.push(503);
  assert.match(await status(), /OPENLAKEUSER\n +search\.indexer +900 +- +- +800 +100 requests\/s +search\/indexer/);
  assert.deepEqual((JSON.parse(await status('--json')) as { load: unknown }).load, LOAD);
  statuses.push(404, 404);
  assert.doesNotMatch(await status(), /busiest/i, 'nodes of an older release');
});
