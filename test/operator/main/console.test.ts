/** `spec.console` with the whole operator and the API server in memory: node configuration, Service, Ingress and status. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { V1DaemonSet, V1Ingress, V1Secret, V1Service } from '@kubernetes/client-node';
import { parse } from 'smol-toml';
import { check } from '../../../node/config/check.ts';
import { Console } from '../../../node/config/console.ts';
import { LATER_FILE } from '../../../node/config/later-keys.ts';
import { validateCluster } from '../../../operator/api/validate.ts';
import { decodeData, encodeData } from '../../../operator/kube/secret-data.ts';
import { eventually } from '../../support/wait.ts';
import { type FakeKube, startFakeKube } from '../fake-kube/fake-kube.ts';
import { sampleDocument } from '../sample-cluster.ts';
import { createResource, isDone, place, startOperator, status } from './running-operator.ts';

const SECRETS = '/api/v1/namespaces/ns/secrets';
const INGRESSES = '/apis/networking.k8s.io/v1/namespaces/ns/ingresses';
const ingress = { className: 'nginx', host: 'console.example.com', s3Host: 's3.example.com', tlsSecretName: 'lake' };

const ingressOf = (kube: FakeKube) => kube.store.get({ collection: INGRESSES, name: 'sample-console' }) as V1Ingress | undefined;
const serviceOf = (kube: FakeKube) =>
  kube.store.get({ collection: '/api/v1/namespaces/ns/services', name: 'sample-console' }) as V1Service | undefined;
const templateOf = (kube: FakeKube) => (kube.store.list('/apis/apps/v1/namespaces/ns/daemonsets')[0] as V1DaemonSet).spec?.template;

function tableOf(kube: FakeKube): unknown {
  const { data } = kube.store.get({ collection: SECRETS, name: 'sample-config' }) as V1Secret;
  return structuredClone(parse(decodeData(data)[LATER_FILE] ?? '')['console']);
}

function setConsole(kube: FakeKube, console: object): void {
  const changed = { ...kube.store.get(place), spec: { ...(sampleDocument()['spec'] as object), console } };
  kube.store.put(place, changed);
}

test('Service, Ingress, node keys and status follow the spec, and the pod template stays', async () => {
  await using kube = await startFakeKube();
  createResource(kube);
  await using operators = new AsyncDisposableStack();
  operators.use(startOperator(kube));
  await eventually(() => isDone(kube));
  const template = templateOf(kube);
  assert.deepEqual(
    serviceOf(kube)?.spec?.ports?.map(({ targetPort }) => targetPort),
    [9080, 's3'],
  );
  assert.deepEqual([tableOf(kube), status(kube)?.endpoints?.console], [undefined, 'http://sample-console.ns.svc:9080']);

  setConsole(kube, { port: 8443, ingress });
  await eventually(() => status(kube)?.endpoints?.console === 'https://console.example.com');
  assert.deepEqual(tableOf(kube), { port: 8443, url: 'https://console.example.com', s3_url: 'https://s3.example.com' });
  assert.deepEqual(serviceOf(kube)?.spec?.ports, [{ name: 'console', port: 8443, targetPort: 8443 }]);
  assert.deepEqual(
    ingressOf(kube)?.spec?.rules?.map(({ host, http }) => [host, http?.paths[0]?.backend.service?.name]),
    [
      ['console.example.com', 'sample-console'],
      ['s3.example.com', 'sample'],
    ],
  );

  setConsole(kube, { enabled: false, ingress });
  await eventually(() => status(kube)?.endpoints?.console === undefined);
  assert.deepEqual([serviceOf(kube), ingressOf(kube), tableOf(kube)], [undefined, undefined, { enabled: false }]);
  assert.deepEqual(templateOf(kube), template);
});

test('without the permission for Ingresses the cluster is reconciled, and an Event reports a requested Ingress', async () => {
  await using kube = await startFakeKube();
  kube.fail('/ingresses', { status: 403, reason: 'Forbidden', times: Number.POSITIVE_INFINITY });
  createResource(kube);
  await using operators = new AsyncDisposableStack();
  operators.use(startOperator(kube));
  await eventually(() => isDone(kube));
  setConsole(kube, { ingress });
  const events = () => kube.store.list('/api/v1/namespaces/ns/events') as { reason?: string; message?: string }[];
  await eventually(() => events().some(({ reason, message }) => reason === 'ConsoleNotExposed' && message?.includes('ingresses') === true));
  await eventually(() => status(kube)?.observedGeneration === kube.store.get(place)?.metadata?.generation);
});

test('the OIDC client secret reaches the nodes once its Secret exists', async () => {
  await using kube = await startFakeKube();
  const oidc = { issuer: 'https://login.example.com', clientId: 'lake', roles: ['admins'], clientSecretRef: { name: 'sso' } };
  createResource(kube, { console: { oidc } });
  await using operators = new AsyncDisposableStack();
  operators.use(startOperator(kube));
  await eventually(() => isDone(kube));
  assert.equal(tableOf(kube), undefined);
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'sso', namespace: 'ns' },
    data: encodeData({ clientSecret: 'x1\n' }),
  };
  kube.store.put({ collection: SECRETS, name: 'sso' }, secret);
  await eventually(() => tableOf(kube) !== undefined);
  assert.deepEqual(tableOf(kube), { oidc_issuer: oidc.issuer, oidc_client_id: 'lake', oidc_roles: ['admins'], oidc_client_secret: 'x1' });
  assert.deepEqual(check(Console, tableOf(kube)).problems, []);
});

const pathsOf = (change: object): string[] => {
  const result = validateCluster(sampleDocument(({ spec }) => Object.assign(spec, change)));
  return result.kind === 'ok' ? [] : result.problems.map(({ path }) => path);
};

test('validation names the field', () => {
  const cases: readonly (readonly [object, readonly string[]])[] = [
    [{ console: { port: 9002 } }, ['spec.console.port']],
    [{ console: { url: 'https://a.example.com/path' } }, ['spec.console.url']],
    [{ console: { ingress: { host: ingress.host } } }, ['spec.console.ingress.s3Host']],
    [{ console: { ingress: { ...ingress, s3Host: ingress.host } } }, ['spec.console.ingress.s3Host']],
    [{ console: { ingress, s3Url: `https://${ingress.host}` } }, ['spec.console.s3Url']],
    [{ console: { ingress }, service: { domains: ['example.com'] } }, ['spec.console.ingress.host']],
    [{ console: { url: 'https://web.example.com' }, service: { websiteDomains: ['web.example.com'] } }, ['spec.console.url']],
    [{ console: { ingress }, service: { domains: ['s3.example.com', 'sole.example.com'] } }, []],
    // A resource of an earlier release that uses the console's default port stays valid.
    [{ network: { adminPort: 9080 } }, []],
  ];
  for (const [change, paths] of cases) assert.deepEqual(pathsOf(change), paths, JSON.stringify(change));
});
