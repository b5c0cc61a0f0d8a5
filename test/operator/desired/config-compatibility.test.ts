/** Nodes of 0.6.0 accept the configuration that this operator writes. Keys that they may not know are in a file of their own. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parse } from 'smol-toml';
import { check, describeProblem } from '../../../node/config/check.ts';
import { SHARED_FILE } from '../../../node/config/file.ts';
import { type NodeConfig, NodeConfigSchema } from '../../../node/config/schema.ts';
import { splitConfig } from '../../../operator/desired/config-compatibility.ts';
import { planCluster } from '../../../operator/plan/members/plan-cluster.ts';
import { sampleCandidates, sampleCluster, samplePlanInput } from '../sample-cluster.ts';

type Table = { readonly properties?: object };

/** The configuration schema of 0.6.0. */
const baseSchema = JSON.parse(readFileSync(new URL('../../fixtures/node-config-0.6.0.json', import.meta.url), 'utf8')) as {
  readonly properties: Readonly<Record<string, object>>;
};

/** The part of the configuration in which a node refuses unknown keys. */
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
  test(`a resource ${name} gives files that 0.6.0 takes`, () => {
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
});

test('no key that is added after 0.6.0 is a base key', () => {
  const tables = Object.entries(NodeConfigSchema.properties).map(([name, schema]) => [name, (schema as Table).properties ?? []]);
  for (const [name, table] of Object.entries(splitConfig(Object.fromEntries(tables) as NodeConfig).base)) {
    const known = baseSchema.properties[name] as Table | undefined;
    assert.ok(known !== undefined, name);
    for (const key of Object.keys(table as object)) assert.ok(key in (known.properties ?? {}), `${name}.${key}`);
  }
});
