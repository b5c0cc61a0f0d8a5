/** The console on a real control plane: its Service and Ingress, the kubectl plugin, and their removal. No change restarts a pod. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { V1Ingress, V1Pod, V1PodList } from '@kubernetes/client-node';
import type { PublicSettings } from '../../node/console/public-settings.ts';
import { type RunningPlugin, startConsolePlugin } from '../operator/cli/forwarding-gateway.ts';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { FOUR_NODE_POOLS, startFourNodes } from './four-nodes.ts';
import { allMembersServe, type KubeCluster } from './kube-cluster.ts';
import { proxyService } from './kubelet/service-proxy.ts';

const spec = (console: object): object => ({
  version: '0.6.0',
  tls: PLAINTEXT,
  pools: FOUR_NODE_POOLS,
  io: { memory: '128Mi', cores: 1 },
  console,
});

describe('the console on Kubernetes', () => {
  let cluster: KubeCluster;
  let firstPods: readonly unknown[];

  const podsPath = (): string => `/api/v1/namespaces/${cluster.namespace}/pods`;
  const servicePath = (): string => `/api/v1/namespaces/${cluster.namespace}/services/minimal-console`;
  const ingressPath = (): string => `/apis/networking.k8s.io/v1/namespaces/${cluster.namespace}/ingresses/minimal-console`;
  const exists = async (path: string): Promise<boolean> => (await cluster.plane.admin.request('GET', path)).status === 200;
  const storagePods = async (): Promise<unknown[]> => {
    const { items } = await cluster.plane.admin.must<V1PodList>('GET', `${podsPath()}?labelSelector=app.kubernetes.io/name%3Dopenlake`);
    return items.map(({ metadata, status }) => [metadata?.uid, status?.containerStatuses?.[0]?.restartCount]);
  };
  const startPlugin = (): Promise<RunningPlugin> =>
    startConsolePlugin({
      namespace: cluster.namespace,
      get: (path) => cluster.plane.admin.must('GET', path),
      locate: async (pod, port) => {
        const host = (await cluster.plane.admin.must<V1Pod>('GET', `${podsPath()}/${pod}`)).status?.podIP;
        assert.ok(host !== undefined);
        return { host, port };
      },
    });

  before(async () => {
    cluster = await startFourNodes();
    await cluster.startOperator();
    await cluster.apply(spec({}));
    await cluster.waitFor('all members to serve', allMembersServe);
    firstPods = await storagePods();
  });
  after(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  test('the Service leads to nodes that know their platform and namespace', async () => {
    const { namespace } = cluster;
    await using proxy = await proxyService(cluster.plane, { namespace, name: 'minimal-console', port: 'console' });
    const read = async (): Promise<PublicSettings> => (await (await fetch(`${proxy.url}/settings.json`)).json()) as PublicSettings;
    await cluster.waitUntil('the Service to respond', async () => (await read().catch(() => undefined)) !== undefined);
    const settings = await read();
    assert.deepEqual([settings.platform, settings.namespace], ['kubernetes', namespace]);
  });

  test('the plugin forwards the console and S3', async () => {
    await using plugin = await startPlugin();
    assert.ok(plugin.url !== undefined, plugin.output());
    assert.match(await (await fetch(plugin.url)).text(), /<html/);
    assert.equal((await fetch(`http://127.0.0.1:${plugin.url.searchParams.get('s3Port')}/-/live`)).status, 200);
    assert.ok(!plugin.output().includes((await cluster.secret('minimal-root'))['secretKey'] ?? ''));
    assert.equal(await plugin.interrupt(), 0);
  });

  test('the Ingress exists while the spec has one', async () => {
    const hosts = ['console.example.com', 's3.example.com'];
    await cluster.apply(spec({ ingress: { className: 'nginx', host: hosts[0], s3Host: hosts[1], tlsSecretName: 'lake' } }));
    await cluster.waitFor('the public URL', (status) => status.endpoints?.console === 'https://console.example.com');
    const ingress = await cluster.plane.admin.must<V1Ingress>('GET', ingressPath());
    assert.deepEqual(ingress.spec?.tls, [{ hosts, secretName: 'lake' }]);
    assert.deepEqual(
      ingress.spec?.rules?.map(({ http }) => http?.paths[0]?.backend.service?.name),
      ['minimal-console', 'minimal'],
    );
    await cluster.apply(spec({}));
    await cluster.waitUntil('the Ingress to be removed', async () => !(await exists(ingressPath())));
    assert.ok(await exists(servicePath()));
  });

  test('disabling the console removes its Service, and the plugin says so', async () => {
    await cluster.apply(spec({ enabled: false }));
    await cluster.waitUntil('the Service to be removed', async () => !(await exists(servicePath())));
    await using plugin = await startPlugin();
    assert.match(plugin.output(), /is disabled: set spec\.console\.enabled to true/);
    assert.deepEqual(await storagePods(), firstPods);
  });
});
