/**
 * Nodes of 0.1.0 accept the configuration that this operator writes. Keys that they don't know are in a file that they don't
 * read.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parse } from 'smol-toml';
import { check, describeProblem } from '../../../node/config/check.ts';
import { SHARED_FILE } from '../../../node/config/file.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { namesOf, splitConfig } from '../../../operator/desired/config-compatibility.ts';
import { planCluster } from '../../../operator/plan/members/plan-cluster.ts';
import { sampleCandidates, sampleCluster, samplePlanInput } from '../sample-cluster.ts';

/** The configuration schema of 0.1.0. */
const baseSchema = JSON.parse(readFileSync(new URL('../../fixtures/node-config-0.1.0.json', import.meta.url), 'utf8')) as {
  readonly properties: Readonly<Record<string, object>>;
};

/** The configuration that a node of 0.1.0 reads. */
function readAsBase(files: Readonly<Record<string, string>>, name: string): unknown {
  const own = files[name] ?? '';
  const [top = ''] = own.split(/^\[/m, 1);
  const include = /^include = "([A-Za-z0-9_][-._A-Za-z0-9]*)"\n/m.exec(top);
  assert.equal(include?.[1], SHARED_FILE);
  return parse(`${own.replace(include?.[0] ?? '', '')}\n${files[SHARED_FILE] ?? ''}`);
}

const peerTls = {
  mode: 'accept',
  certificate: 'c',
  key: 'k',
  ca: 'a',
  name: 'nodes.example.com',
} as const;

const resources: Readonly<Record<string, Parameters<typeof sampleCluster>[0]>> = {
  'as short as it may be': undefined,
  'with all that nodes are told of': ({ spec, pool }) => {
    Object.assign(pool, { drives: { ...(pool['drives'] as object), adoptBlank: false } });
    Object.assign(spec, {
      service: { domains: ['s3.example.com'], websiteDomains: ['web.example.com'], accessLog: 'All', accessLogBucket: 'logs' },
      io: { engine: 'Poll', cores: 7, memory: '64Mi' },
      network: { s3Port: 1, peerPort: 2, adminPort: 3 },
    });
  },
  'with websites alone': ({ spec }) => Object.assign(spec, { service: { websiteDomains: ['web.example.com'] } }),
  'on raw devices': ({ pool }) => Object.assign(pool, { drives: { devices: { paths: ['/dev/disk/by-path/a'] } } }),
};

for (const [name, change] of Object.entries(resources)) {
  test(`a resource ${name} gives files that 0.1.0 takes`, () => {
    const input = samplePlanInput(sampleCluster(change), sampleCandidates(4));
    const result = planCluster({ ...input, secrets: { ...input.secrets, peerTls } });
    assert.ok(result.kind === 'apply', JSON.stringify(result));
    const files = result.children.config.stringData;
    const { problems } = check(baseSchema, readAsBase(files, 'node-0.toml'));
    assert.deepEqual(problems.map(describeProblem), [], 'new keys belong into `later`, see operator/desired/config-compatibility.ts');
  });
}

test('later keys are separated, both in existing tables and in new ones', () => {
  const config = {
    cluster: { id: 'x' },
    s3: { domains: ['a'], certificate_file: '/tls.crt' },
    users: { backend: 'file' },
    nodes: [{ id: 0 }],
  } as unknown as NodeConfig;
  const { base, later } = splitConfig(config);
  assert.deepEqual(base, { cluster: { id: 'x' }, s3: { domains: ['a'] }, nodes: [{ id: 0 }] });
  assert.deepEqual(later, { s3: { certificate_file: '/tls.crt' }, users: { backend: 'file' } });
  assert.deepEqual(namesOf(later), ['s3.certificate_file', 'users']);
});

test('what counts as known is what 0.1.0 knows', () => {
  const everything = Object.fromEntries(
    Object.entries(baseSchema.properties).map(([name, schema]) => {
      const { properties } = schema as { readonly properties?: object };
      return [name, properties === undefined ? [] : { ...properties, later: 1 }];
    }),
  );
  const { base, later } = splitConfig(everything as unknown as NodeConfig);
  const tables = Object.entries(everything).filter(([, value]) => !Array.isArray(value));
  assert.deepEqual(Object.keys(base), Object.keys(everything));
  assert.deepEqual(later, Object.fromEntries(tables.map(([name]) => [name, { later: 1 }])));
});
