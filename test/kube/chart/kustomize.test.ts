/** With the manual's configuration, Kustomize's namePrefix keeps the references within a team. */
import assert from 'node:assert/strict';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { stringify } from 'yaml';
import { readSource } from '../../architecture/sources.ts';
import { runProgram } from '../../cluster/cluster.ts';
import { temporaryFolder } from '../../node/engine/node-process.ts';
import { toolPath } from '../../provision/kubernetes.mjs';
import type { Json } from '../api-client.ts';
import { objectsOf, root } from '../helm.ts';

const TEAM = objectsOf(readSource('helm/examples/trial-team.yaml'));

async function render(objects: readonly Json[]): Promise<readonly Json[]> {
  using folder = temporaryFolder();
  const [, kustomization = ''] = /```yaml\n(namePrefix:.*?)```/s.exec(readSource('docs/operating/gitops.md')) ?? [];
  writeFileSync(join(folder.path, 'kustomization.yaml'), kustomization);
  writeFileSync(join(folder.path, 'team.yaml'), objects.map((object) => stringify(object, { aliasDuplicateObjects: false })).join('---\n'));
  copyFileSync(join(root, 'helm/examples/kustomize/name-references.yaml'), join(folder.path, 'name-references.yaml'));
  const { code, stdout, stderr } = await runProgram(toolPath('kubectl'), { args: ['kustomize', folder.path] });
  assert.equal(code, 0, stderr);
  return objectsOf(stdout);
}

const specOf = (objects: readonly Json[], kind: string): Json => objects.find((object) => object['kind'] === kind)?.['spec'] as Json;
const withName = (object: Json): Json => ({ ...object, spec: { ...(object['spec'] as Json), secretName: 'trainer' } });
const secretsOf = (spec: Json): string[] => [...new Set(JSON.stringify(spec).match(/[\w-]*trainer/g))];

test('a user keeps their bucket, and each kind of workload keeps its Secret', async () => {
  const job = specOf(TEAM, 'Job');
  const pod = job['template'].spec as Json;
  const volumes = [...(pod['volumes'] as Json[]), { name: 'all', projected: { sources: [{ secret: { name: 'trainer' } }] } }];
  const template = { spec: { ...pod, initContainers: pod['containers'] as Json[], volumes } };
  const metadata = { name: 'more', namespace: 'vision' };
  const rendered = await render([
    ...TEAM,
    { apiVersion: 'v1', kind: 'Pod', metadata, ...template },
    { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: { template } },
    { apiVersion: 'batch/v1', kind: 'CronJob', metadata, spec: { jobTemplate: { spec: { template } } } },
  ]);
  assert.deepEqual(specOf(rendered, 'OpenLakeUser')['buckets'], [{ name: 'staging-checkpoints', access: 'ReadWrite' }]);
  for (const kind of ['Job', 'Pod', 'Deployment', 'CronJob'])
    assert.deepEqual(secretsOf(specOf(rendered, kind)), ['staging-trainer'], kind);
});

test('a secretName that repeats the name of the user changes with it', async () => {
  const rendered = await render(TEAM.map((object) => (object['kind'] === 'OpenLakeUser' ? withName(object) : object)));
  assert.equal(specOf(rendered, 'OpenLakeUser')['secretName'], 'staging-trainer');
});
