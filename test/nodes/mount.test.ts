/** The pod of docs/operating/mount.md. No registry here has its images, so its containers run this machine's programs. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { V1Container, V1Pod, V1Service } from '@kubernetes/client-node';
import { parse } from 'yaml';
import { waitForValue } from '../support/wait.ts';
import { type Lake, sharedLake } from './lake.ts';
import { REGISTRY } from './node-files.ts';
import { commandsOf } from './page.ts';
import { root } from './real-nodes.ts';

const [, MANIFEST = ''] = /```yaml\n(.*?)```/s.exec(readFileSync(join(root, 'docs/operating/mount.md'), 'utf8')) ?? [];
const [S3FS = ''] = commandsOf('operating/mount.md', 'In a pod');
const UPLOAD = 'rclone rcat :s3:datasets/train/a --s3-provider Other --s3-env-auth --s3-no-check-bucket --s3-endpoint "$AWS_ENDPOINT_URL"';
const PROGRAMS = ['usr', 'bin', 'lib', 'lib64'];

const resource = (kind: string, name: string, spec: object): object => ({
  apiVersion: 'openlake.dev/v1alpha2',
  kind,
  metadata: { name, namespace: 'openlake' },
  spec: { clusterRef: { name: 'trial' }, ...spec },
});

describe('a bucket mounted in a pod', () => {
  let lake: Lake;
  let ip = '';

  before(async () => {
    lake = await sharedLake();
    ip = (await lake.plane.admin.must<V1Service>('GET', '/api/v1/namespaces/openlake/services/trial')).spec?.clusterIP ?? '';
    const buckets = [{ name: 'datasets', access: 'ReadWrite' }];
    await lake.plane.apply(resource('OpenLakeBucket', 'datasets', {}), resource('OpenLakeUser', 'trainer', { buckets }));
    await lake.kubectl('wait', '--for=condition=Ready', '--timeout=300s', 'openlakebucket/datasets', 'openlakeuser/trainer');
  });
  after(() => lake?.kubectl('delete', 'openlakeuser/trainer'));

  /** The page's pod, after `change`. */
  const start = async (change: (sidecar: V1Container, job: V1Container) => void): Promise<void> => {
    const { spec, ...pod } = parse(MANIFEST) as Required<V1Pod>;
    const [sidecar, job] = [...(spec.initContainers ?? []), ...spec.containers];
    assert.ok(sidecar !== undefined && job !== undefined);
    change(sidecar, job);
    for (const container of [sidecar, job]) {
      container.image = `${REGISTRY}/pause:1`;
      container.volumeMounts?.push(...PROGRAMS.map((name) => ({ name, mountPath: `/${name}`, readOnly: true })));
    }
    spec.volumes?.push(...PROGRAMS.map((name) => ({ name, hostPath: { path: `/${name}` } })));
    // Unlike a real image, this one has no /tmp.
    sidecar.volumeMounts?.push({ name: 'tmp', mountPath: '/tmp' });
    spec.volumes?.push({ name: 'tmp', emptyDir: {} });
    // These nodes have no DNS for Services.
    spec.hostAliases = [{ ip, hostnames: ['trial.openlake.svc'] }];
    await lake.plane.apply({ ...pod, metadata: { ...pod.metadata, namespace: 'openlake' }, spec });
  };
  const waitForPod = (what: string, isWanted: (status: NonNullable<V1Pod['status']>) => boolean) =>
    waitForValue(
      what,
      async () => (await lake.plane.admin.must<V1Pod>('GET', '/api/v1/namespaces/openlake/pods/train')).status ?? {},
      isWanted,
    );
  /** The kubelet can remove the pod only if its volume has no mount left. */
  const remove = (): Promise<string> => lake.kubectl('delete', 'pod', 'train', '--timeout=300s');

  test('rclone mounts before the job starts, and again after it has crashed', async () => {
    await start((_, job) => (job.command = ['sh', '-c', 'trap exit TERM; ls /mnt/datasets && while :; do sleep 1; done']));
    await waitForPod('the job to run', ({ phase }) => phase === 'Running');
    await lake.kubectl('exec', 'train', '-c', 'mount', '--', 'sh', '-c', `echo hello | ${UPLOAD}`);
    // The first process of a container cannot be killed from inside it, but Go ends with a stack dump on SIGQUIT, without unmounting.
    await lake.plane.kubectl('-n', 'openlake', 'exec', 'train', '-c', 'mount', '--', 'sh', '-c', 'kill -QUIT 1');
    await waitForPod('the sidecar to return', ({ initContainerStatuses: [one] = [] }) => one?.restartCount === 1 && one.started === true);
    assert.equal(await lake.kubectl('exec', 'train', '-c', 'job', '--', 'cat', '/mnt/datasets/train/a'), 'hello\n');
    await remove();
  });

  for (const tool of ['rclone', 's3fs']) {
    test(`with ${tool}, the page's job lists the bucket, and the pod ends`, async () => {
      await start((sidecar) => {
        if (tool === 's3fs') sidecar.args = (sidecar.args ?? []).map((script) => script.replace(/exec rclone.*/s, () => S3FS));
      });
      const { phase } = await waitForPod('the pod to end', (status) => ['Succeeded', 'Failed'].includes(status.phase ?? ''));
      const log = await lake.kubectl('logs', 'train', '-c', 'job');
      assert.deepEqual([phase, /train:\na\n/.test(log)], ['Succeeded', true], log);
      await remove();
    });
  }
});
