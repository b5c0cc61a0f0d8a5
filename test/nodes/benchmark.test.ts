/** `kubectl openlake bench` with required TLS, memory limits, the permissions of the manual, and one machine that is slowed down. */
import assert from 'node:assert/strict';
import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { V1PodList } from '@kubernetes/client-node';
import type { Report } from '../../node/benchmark/report/assess.ts';
import { CertificateAuthority } from '../certificates.ts';
import type { Finished } from '../cluster/cluster.ts';
import { waitUntil } from '../support/wait.ts';
import { isWhole, sharedLake, WITHOUT_TLS } from './lake.ts';
import { CGROUP } from './node-files.ts';

const IS_VERSION_2 = existsSync('/sys/fs/cgroup/cgroup.controllers');
/** `io.memory` of the trial cluster and the 512 MiB of docs/operating/sizing.md, plus 256 MiB for the load generator. */
const MEMORY_LIMIT_BYTES = 1280 * 2 ** 20;

const RULES = [
  { apiGroups: ['openlake.dev'], resources: ['openlakeclusters'], verbs: ['get', 'list'] },
  { apiGroups: [''], resources: ['secrets'], resourceNames: ['trial-config'], verbs: ['get'] },
  { apiGroups: [''], resources: ['pods'], verbs: ['list'] },
  { apiGroups: [''], resources: ['pods/portforward'], verbs: ['get', 'create'] },
] as const;

/** Changes a file of a cgroup below that of all nodes until disposed. A limit in the resource would restart the pods, twice. */
function setCgroup(controller: string, pattern: string, value: string): Disposable {
  const [file] = globSync(join('/sys/fs/cgroup', IS_VERSION_2 ? '' : controller, process.env[CGROUP] ?? '', pattern));
  assert.ok(file !== undefined, `no cgroup has ${pattern}`);
  const earlier = readFileSync(file, 'utf8');
  writeFileSync(file, value);
  return { [Symbol.dispose]: () => writeFileSync(file, earlier) };
}

test('the benchmark names a machine with little CPU time, and restarts no pod', async (context) => {
  const lake = await sharedLake();
  const folder = mkdtempSync(join(tmpdir(), 'openlake-bench-'));
  context.after(() => rmSync(folder, { recursive: true, force: true }));
  const metadata = { name: 'bench', namespace: 'openlake' };
  const rbac = 'rbac.authorization.k8s.io';
  const issued = new CertificateAuthority(folder, 'ca').issue({ names: 'DNS:trial.openlake.svc' });
  await lake.plane.apply(
    {
      apiVersion: 'v1',
      kind: 'Secret',
      type: 'kubernetes.io/tls',
      metadata,
      stringData: { 'tls.crt': issued.certificate, 'tls.key': issued.key },
    },
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    {
      apiVersion: `${rbac}/v1`,
      kind: 'RoleBinding',
      metadata,
      roleRef: { apiGroup: rbac, kind: 'Role', name: 'bench' },
      subjects: [{ kind: 'ServiceAccount', ...metadata }],
    },
  );
  await lake.change({ tls: { s3: { mode: 'Require', secretRef: { name: 'bench' } } } });
  context.after(async () => {
    await lake.change({ tls: WITHOUT_TLS });
    await lake.waitFor('TLS to be gone', (status, object) => isWhole(status, object) && status.endpoints?.s3?.startsWith('http:') === true);
  });
  const kubeconfig = await lake.plane.serviceAccountKubeconfig('openlake', 'bench');
  const bench = (): Promise<Finished> =>
    lake.shell([`kubectl openlake bench -n openlake --kubeconfig ${kubeconfig} --duration 2s --size 48MiB --output ${folder}`]);
  await lake.waitFor(
    'TLS to be required',
    (status, object) => isWhole(status, object) && status.endpoints?.s3?.startsWith('https:') === true,
  );

  for (const [granted, { resources, verbs }] of RULES.entries()) {
    const refused = await bench();
    assert.equal(refused.code, 1, refused.stderr);
    assert.match(refused.stderr, new RegExp(`^openlake: .*${resources[0]}`, 'm'));
    await lake.plane.apply({ apiVersion: `${rbac}/v1`, kind: 'Role', metadata, rules: RULES.slice(0, granted + 1) });
    const [resource, subresource = ''] = resources[0].split('/');
    const asked = [verbs[0], resource === 'secrets' ? 'secrets/trial-config' : (resource ?? ''), `--subresource=${subresource}`];
    const canI = ['auth', 'can-i', ...asked, '-n', 'openlake', '--as=system:serviceaccount:openlake:bench'];
    await waitUntil('the permission to apply', async () => (await lake.plane.kubectl(...canI)).code === 0);
  }

  const containers = async (): Promise<string[]> => {
    const { items } = JSON.parse(await lake.kubectl('get', 'pods', '-l', 'app.kubernetes.io/name=openlake', '-o', 'json')) as V1PodList;
    return items.map(({ status }) => status?.containerStatuses?.[0]?.containerID?.replace('containerd://', '') ?? '');
  };
  const earlier = await containers();
  using limits = new DisposableStack();
  for (const id of earlier)
    limits.use(setCgroup('memory', `**/${id}/${IS_VERSION_2 ? 'memory.max' : 'memory.limit_in_bytes'}`, String(MEMORY_LIMIT_BYTES)));
  // A tenth of a CPU for all pods of the machine.
  limits.use(setCgroup('cpu', `node-3/${IS_VERSION_2 ? 'cpu.max' : 'cpu.cfs_quota_us'}`, '10000'));
  const { code, stdout, stderr } = await bench();
  limits.dispose();
  context.diagnostic(`${stderr}\n${stdout}`);
  assert.equal(code, 0);
  const report = JSON.parse(readFileSync(join(folder, 'report.json'), 'utf8')) as Report;
  // Nodes relay uploads while the cluster counts a member as slow: docs/internals/direct.md, "Slow holders".
  const relayed = report.skipped.filter(
    ({ workload, transport, reason }) => workload === 'checkpoint' && transport === 'direct' && reason.includes('a node relayed the bytes'),
  );
  assert.deepEqual([report.tls, report.nodes.length, report.rows.length + relayed.length], [true, 4, 9]);
  assert.deepEqual([report.slowest.nodes[0]?.name, report.slowest.nodes[0]?.isOutlier], ['node-3', true]);
  assert.ok(report.rows.some(({ limit }) => limit.evidence.includes('node-3')));
  assert.ok(report.rows.every(({ limit }) => limit.resource !== 'slow drive'));
  assert.deepEqual(await containers(), earlier);
});
