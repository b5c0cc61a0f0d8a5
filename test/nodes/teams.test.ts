/**
 * Two teams in separate namespaces, configured only with resources: each team's pods read and write with the variables of their Secret
 * (`envFrom`), also over TLS with its CA bundle, and cannot access the other team's data.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { V1Pod, V1Secret, V1Service } from '@kubernetes/client-node';
import { version } from '../architecture/version-files.ts';
import { CertificateAuthority } from '../certificates.ts';
import { waitUntil } from '../support/wait.ts';
import { isWhole, type Lake, sharedLake, WITHOUT_TLS } from './lake.ts';

const TEAMS = ['red', 'blue'] as const;
const IMAGE = `registry.example.com/openlake/node:${version}`;

/** Writes an object and reads it back, then tries the same with the bucket of the other team. Prints the outcomes. */
const JOB = `
import { s3Access, sendS3 } from '/app/node/cli/s3-request.ts';
const access = s3Access(process.env, { endpoint: undefined, region: undefined });
const send = (method, path, body = '') => sendS3(access, { method, path, body }).then(
  (answer) => answer.status + ' ' + answer.body, (error) => error.message);
for (const bucket of process.argv.slice(1)) {
  console.log(await send('PUT', '/' + bucket + '/file', 'from ' + bucket));
  console.log(await send('GET', '/' + bucket + '/file'));
  console.log(await send('DELETE', '/' + bucket));
}`;

const resource = (kind: string, namespace: string, spec: object): object => ({
  apiVersion: 'openlake.dev/v1alpha2',
  kind,
  metadata: { name: `${namespace}-data`, namespace },
  spec: { clusterRef: { name: 'trial', namespace: 'openlake' }, ...spec },
});

describe('two teams', () => {
  let lake: Lake;

  const watch = async (namespaces: readonly string[]): Promise<void> => {
    const { code, stderr } = await lake.shell([
      `helm upgrade openlake-operator openlake-operator-${version}.tgz --namespace openlake --reuse-values --set-json 'tenantNamespaces=${JSON.stringify(namespaces)}'`,
      'kubectl -n openlake rollout status deployment/openlake-operator',
    ]);
    assert.equal(code, 0, stderr);
  };

  before(async () => {
    lake = await sharedLake();
    for (const team of TEAMS) await lake.plane.kubectlMust('create', 'namespace', team);
    await watch(TEAMS);
    await lake.change({
      allowedNamespaces: {
        from: 'Selector',
        selector: { matchLabels: null, matchExpressions: [{ key: 'kubernetes.io/metadata.name', operator: 'In', values: [...TEAMS] }] },
      },
    });
  });
  after(async () => {
    for (const team of TEAMS) await lake?.plane.kubectlMust('delete', 'namespace', team, '--timeout=120s');
    await lake?.change({ allowedNamespaces: null, tls: WITHOUT_TLS });
    await lake?.waitFor('TLS to be gone', isWhole);
    await watch([]);
  });

  /** Runs JOB for each team at the same time, and checks that it gets at the team's own bucket only. */
  const runJobs = async (
    name: string,
    place: { readonly container?: object; readonly volumes?: (team: string) => object[] } = {},
  ): Promise<void> => {
    const { spec: service } = await lake.plane.admin.must<V1Service>('GET', '/api/v1/namespaces/openlake/services/trial');
    // These nodes have no DNS for Services.
    const hostAliases = [{ ip: service?.clusterIP ?? '', hostnames: ['trial.openlake.svc'] }];
    for (const team of TEAMS) {
      const other = TEAMS.find((one) => one !== team);
      const container = {
        name: 'job',
        image: IMAGE,
        command: ['node', '--input-type=module', '-e', JOB, `${team}-data`, `${other}-data`],
        envFrom: [{ secretRef: { name: `${team}-data` } }],
        ...place.container,
      };
      await lake.plane.apply({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name, namespace: team },
        spec: { restartPolicy: 'Never', hostAliases, containers: [container], volumes: place.volumes?.(team) ?? [] },
      });
    }
    for (const team of TEAMS) {
      const phase = async (): Promise<string> =>
        (await lake.plane.admin.must<V1Pod>('GET', `/api/v1/namespaces/${team}/pods/${name}`)).status?.phase ?? '';
      await waitUntil(`the job of ${team}`, async () => ['Succeeded', 'Failed'].includes(await phase()));
      const log = await lake.plane.kubectlMust('logs', '-n', team, name);
      const [written, read, removed, ...refused] = log.trim().split('\n');
      assert.equal(written?.trim(), '200', log);
      assert.equal(read, `200 from ${team}-data`, log);
      for (const line of [removed, ...refused]) assert.match(line ?? '', /403 AccessDenied/, log);
      assert.equal(refused.length, 3, log);
    }
  };

  test('get at their own buckets with `envFrom`, and not at those of the other', async () => {
    for (const team of TEAMS) {
      await lake.plane.apply(
        resource('OpenLakeBucket', team, {}),
        resource('OpenLakeUser', team, { buckets: [{ name: `${team}-data`, access: 'ReadWrite' }] }),
      );
      const ready = ['wait', '--for=condition=Ready', '--timeout=120s', '-n', team];
      await lake.plane.kubectlMust(...ready, `openlakebucket/${team}-data`, `openlakeuser/${team}-data`);
    }
    await runJobs('job');
  });

  test('do the same when the cluster requires TLS, with the CA bundle as a file', async (context) => {
    const folder = mkdtempSync(join(tmpdir(), 'openlake-teams-'));
    context.after(() => rmSync(folder, { recursive: true, force: true }));
    const ca = new CertificateAuthority(folder, 'ours');
    const { certificate, key } = ca.issue({ names: 'DNS:trial.openlake.svc' });
    await lake.plane.apply({
      apiVersion: 'v1',
      kind: 'Secret',
      type: 'kubernetes.io/tls',
      metadata: { name: 'lake-s3', namespace: 'openlake' },
      stringData: { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': ca.pem },
    });
    await lake.change({ tls: { s3: { mode: 'Require', secretRef: { name: 'lake-s3' } } } });
    for (const team of TEAMS)
      await waitUntil(`the Secret of ${team} to lead to TLS`, async () => {
        const { data = {} } = await lake.plane.admin.must<V1Secret>('GET', `/api/v1/namespaces/${team}/secrets/${team}-data`);
        return Buffer.from(data['AWS_ENDPOINT_URL'] ?? '', 'base64').toString() === 'https://trial.openlake.svc:9000';
      });
    await runJobs('secured', {
      // What AWS_CA_BUNDLE is to AWS's tools.
      container: {
        env: [{ name: 'NODE_EXTRA_CA_CERTS', value: '/etc/openlake/ca.crt' }],
        volumeMounts: [{ name: 'ca', mountPath: '/etc/openlake' }],
      },
      volumes: (team) => [{ name: 'ca', secret: { secretName: `${team}-data`, items: [{ key: 'ca.crt', path: 'ca.crt' }] } }],
    });
  });
});
