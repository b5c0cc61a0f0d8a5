/** `kubectl openlake console` with the API server in memory, and an HTTP server for each pod. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { createClient } from '../../../operator/kube/client.ts';
import { encodeData } from '../../../operator/kube/secret-data.ts';
import { planCluster } from '../../../operator/plan/members/plan-cluster.ts';
import { CertificateAuthority } from '../../certificates.ts';
import { listen } from '../../node/listen.ts';
import { type FakeKube, startFakeKube } from '../fake-kube/fake-kube.ts';
import { createResource, place } from '../main/running-operator.ts';
import { sampleCandidates, sampleCluster, samplePlanInput, sampleSecrets } from '../sample-cluster.ts';
import { type RunningPlugin, startConsolePlugin } from './forwarding-gateway.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'openlake-console-'));
const cleanups: (() => void)[] = [() => rmSync(folder, { recursive: true, force: true })];
after(() => {
  for (const cleanup of cleanups) cleanup();
});

type Certificate = { readonly certificate: string; readonly key: string };

const podPlace = (name: string) => ({ collection: '/api/v1/namespaces/ns/pods', name });

/** Ready pods `a` and `b`. Each responds with its name, the port that was asked for, and the body of the request. */
async function start(
  kube: FakeKube,
  options: { readonly presents?: Certificate; readonly refusing?: string } = {},
): Promise<RunningPlugin> {
  const ports = new Map<string, number>();
  for (const name of ['a', 'b']) {
    const labels = { 'app.kubernetes.io/name': 'openlake', 'app.kubernetes.io/instance': 'sample' };
    const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z' }];
    const status = { conditions, containerStatuses: [{ state: { running: {} } }] };
    kube.store.put(podPlace(name), { apiVersion: 'v1', kind: 'Pod', metadata: { name, namespace: 'ns', labels }, status });
    for (const port of [9000, 9080]) {
      const { presents } = options;
      const server = presents === undefined ? http.createServer() : https.createServer({ cert: presents.certificate, key: presents.key });
      server.on('request', (request: http.IncomingMessage, response: http.ServerResponse) => {
        response.setHeader('connection', 'close').setHeader('x-served-by', `${name}:${port}`);
        request.pipe(response);
      });
      ports.set(`${name}:${port}`, await listen(server));
      if (name === options.refusing) server.close();
      else cleanups.push(() => server.close());
    }
  }
  const client = createClient(kube.config);
  cleanups.push(client.close);
  return await startConsolePlugin({
    namespace: 'ns',
    get: (url) => client.request({ method: 'GET', path: url }),
    locate: async (pod, port) => ({ host: '127.0.0.1', port: ports.get(`${pod}:${port}`) ?? 0 }),
  });
}

const s3Of = ({ url }: RunningPlugin): string => `http://127.0.0.1:${url?.searchParams.get('s3Port')}/`;
const servedBy = async (url: URL | string | undefined): Promise<string | null> => (await fetch(url ?? '')).headers.get('x-served-by');

async function assertEchoes(plugin: RunningPlugin): Promise<void> {
  const body = randomBytes(8 << 20);
  const response = await fetch(s3Of(plugin), { method: 'PUT', body });
  assert.ok(body.equals(Buffer.from(await response.arrayBuffer())));
}

test('it forwards both ports, moves to another pod, and ends on Ctrl-C', async () => {
  await using kube = await startFakeKube();
  createResource(kube);
  await using plugin = await start(kube);
  assert.match(plugin.output(), /kubectl -n ns get secret sample-root .*secretKey/);
  assert.deepEqual([await servedBy(plugin.url), await servedBy(s3Of(plugin))], ['a:9080', 'a:9000']);
  await assertEchoes(plugin);
  kube.store.remove(podPlace('a'));
  assert.equal(await servedBy(plugin.url), 'b:9080');
  assert.doesNotMatch(plugin.output(), /warning/);
  assert.equal(await plugin.interrupt(), 0);
});

test('a pod whose port is closed is passed over', async () => {
  await using kube = await startFakeKube();
  createResource(kube);
  await using plugin = await start(kube, { refusing: 'a' });
  assert.equal(await servedBy(plugin.url), 'b:9080');
});

test('a disabled console is an error that names the field', async () => {
  await using kube = await startFakeKube();
  createResource(kube, { console: { enabled: false } });
  await using plugin = await start(kube);
  assert.match(plugin.output(), /console of cluster ns\/sample is disabled: set spec\.console\.enabled to true/);
  assert.equal(await plugin.interrupt(), 1);
});

test('if TLS is required, the local side is plain HTTP and only the configured certificate is accepted', async () => {
  const authority = new CertificateAuthority(folder, 'ours');
  const { certificate, key } = authority.issue({ names: 'DNS:s3.example.com' });
  await using kube = await startFakeKube();
  createResource(kube);
  kube.store.put(place, { ...kube.store.get(place), status: { endpoints: { s3: 'https://sample.ns.svc:9000' } } });
  const secrets = { ...sampleSecrets, s3Tls: { mode: 'require', certificate, key } } as const;
  const plan = planCluster({ ...samplePlanInput(sampleCluster(), sampleCandidates(4)), secrets });
  assert.ok(plan.kind === 'apply');
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'sample-config' },
    data: encodeData(plan.children.config.stringData),
  };
  kube.store.put({ collection: '/api/v1/namespaces/ns/secrets', name: 'sample-config' }, secret);

  await using trusted = await start(kube, { presents: { certificate, key } });
  assert.equal(await servedBy(trusted.url), 'a:9080', trusted.output());
  await assertEchoes(trusted);
  assert.doesNotMatch(trusted.output(), /warning/);
  await using other = await start(kube, { presents: authority.issue({ names: 'DNS:s3.example.com' }) });
  assert.match(other.output(), /presents a certificate other than the configured one/);
  assert.equal(await other.interrupt(), 1);
});
