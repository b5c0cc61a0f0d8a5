/** mTLS between nodes is enabled and its certificate renewed, while a client without retries is running. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { V1Secret } from '@kubernetes/client-node';
import type { ClusterStatus } from '../../operator/api/status.ts';
import { CertificateAuthority } from '../certificates.ts';
import { condition } from '../kube/kube-cluster.ts';
import { waitUntil } from '../support/wait.ts';
import { isWhole, sharedLake, WITHOUT_TLS } from './lake.ts';

const SECRET = 'lake-tls';

const requiresTls = (status: ClusterStatus): boolean =>
  condition(status, 'ConfigApplied').status === 'True' && condition(status, 'PeersEncrypted').message === 'nodes require TLS';

test('certificates between nodes take effect, and are renewed', async (context) => {
  const lake = await sharedLake();
  const [first] = lake.nodes;
  assert.ok(first !== undefined);
  const folder = mkdtempSync(join(tmpdir(), 'openlake-tls-'));
  context.after(() => rmSync(folder, { recursive: true, force: true }));
  const certify = async (ca: CertificateAuthority): Promise<void> => {
    const issued = ca.issue({ names: 'DNS:trial-nodes.openlake.svc', extension: 'extendedKeyUsage=serverAuth,clientAuth' });
    const stringData = { 'tls.crt': issued.certificate, 'tls.key': issued.key, 'ca.crt': ca.pem };
    const metadata = { name: SECRET, namespace: 'openlake' };
    await lake.plane.apply({ apiVersion: 'v1', kind: 'Secret', type: 'kubernetes.io/tls', metadata, stringData });
  };
  /** The CA bundle that the nodes trust, from their configuration. */
  const trusted = async (): Promise<string> => {
    const { data = {} } = JSON.parse(await lake.kubectl('get', 'secret', 'trial-config', '-o', 'json')) as V1Secret;
    const [, text = ''] = Object.entries(data).find(([name]) => name.endsWith('-ca.crt')) ?? [];
    return Buffer.from(text, 'base64').toString().trim();
  };
  await using client = await lake.startClient(first);
  await client.goOn(200);
  await certify(new CertificateAuthority(folder, 'first'));
  await lake.change({ tls: { peer: { mode: 'Require', secretRef: { name: SECRET } } } });
  const onS = await lake.waitFor('TLS to be required', requiresTls);
  await client.goOn(200);

  const second = new CertificateAuthority(folder, 'second');
  const renewedMs = performance.now();
  await certify(second);
  await waitUntil('the old CA to be removed', async () => (await trusted()) === second.pem.trim());
  await lake.waitFor('all nodes to have the new certificate', requiresTls);
  const renewedS = Math.round((performance.now() - renewedMs) / 1000);
  await client.goOn(200);
  const requests = await client.end();
  context.diagnostic(`applied after ${onS} s, renewed by another CA after ${renewedS} s, ${requests} requests`);
  assert.deepEqual([...client.said('failed'), ...client.said('wrong')], []);
  await lake.change({ tls: WITHOUT_TLS });
  await lake.waitFor('TLS to be gone', isWhole);
});
