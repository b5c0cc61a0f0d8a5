/**
 * Changes every field of the resource of a data directory. Each change is carried out, or refused without changing any file. Afterwards the
 * earlier resource runs again on the same drives.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import type { NodeConfig } from '../../../../node/config/schema.ts';
import { SpecSchema } from '../../../../operator/api/cluster.ts';
import { desiredLayout } from '../../../../operator/desired/layout.ts';
import { readState } from '../../../../operator/local/directory/state-file.ts';
import { LocalError } from '../../../../operator/local/local-error.ts';
import { random, seed } from '../../../support/random.ts';
import { sampleCluster, sampleDocument } from '../../sample-cluster.ts';
import { latch, network, original, prepare, ranOnce } from '../directory-that-ran.ts';

type Json = { [key: string]: unknown };
type Schema = Json & { readonly type?: string; readonly properties?: Readonly<Record<string, Schema>>; readonly items?: Schema };

const next = random(seed);
const pick = <T>(from: readonly T[]): T => from[Math.floor(next() * from.length)] as T;
/** The parts of a configuration by which the data is found again. */
function identityOf(nodes: readonly NodeConfig[]): unknown {
  return nodes.map(({ cluster, node, drives, sets, secrets, credentials }) => {
    return { id: cluster.id, node: [node.id, node.name], paths: drives.map((drive) => drive.path), sets, secrets, credentials };
  });
}

/** With changed ports, a cluster may get other addresses, if a port is in use. A master key that was made stays for ever. */
function withoutAddresses(nodes: readonly NodeConfig[]): string {
  return JSON.stringify(
    nodes.map((node) => ({ ...node, encryption: undefined })),
    null,
    1,
  ).replaceAll(/127\.0\.0\.\d+/g, '127.0.0.x');
}

function snapshot(folder: string): unknown {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' }).toSorted();
  return names.map((name) => {
    const file = path.join(folder, name);
    return [name, statSync(file).isDirectory() ? 'folder' : readFileSync(file, 'utf8')];
  });
}

/** Valid values of a field by its schema, and undefined if it is optional. */
function valuesOf(schema: Schema): unknown[] {
  const options = (schema['anyOf'] as readonly Schema[] | undefined)?.flatMap(valuesOf);
  if (options !== undefined) return options;
  if (schema['const'] !== undefined) return [schema['const']];
  if (schema['enum'] !== undefined) return [...(schema['enum'] as readonly unknown[]), undefined];
  if (schema.type === 'boolean') return [true, false, undefined];
  if (schema.type === 'integer') return [schema['minimum'], schema['maximum'], 3, 4, undefined];
  const words = [
    'other',
    '/mnt/other',
    'other/name',
    '512Mi',
    '128Ti',
    '9.9.9',
    '0'.repeat(32),
    `sha256:${'0'.repeat(64)}`,
    '$(NODE_NAME)',
  ];
  const fitting = words.filter((word) => new RegExp((schema['pattern'] as string | undefined) ?? '').test(word));
  return schema.type === 'string' ? [...fitting, undefined] : [undefined];
}

/** Changes for each field of the schema, as functions on a spec. */
function changesOf(
  schema: Schema,
  place: readonly (string | number)[] = [],
): { readonly name: string; readonly values: readonly unknown[]; readonly place: readonly (string | number)[] }[] {
  const below = Object.entries(schema.properties ?? {}).flatMap(([key, inner]) => changesOf(inner, [...place, key]));
  const entries = schema.items === undefined ? [] : changesOf(schema.items, [...place, 0]);
  return [{ name: place.join('.'), place, values: valuesOf(schema) }, ...below, ...entries];
}

function changed(document: Json, at: { readonly place: readonly (string | number)[]; readonly value: unknown }): Json {
  const copy = structuredClone(document);
  let target = copy['spec'] as Record<string | number, unknown>;
  for (const key of at.place.slice(0, -1)) target = (target[key] ??= {}) as Record<string | number, unknown>;
  const last = at.place.at(-1) ?? '';
  if (at.value === undefined && Array.isArray(target)) target.splice(Number(last), 1);
  else if (at.value === undefined) delete target[last];
  else target[last] = at.value;
  return copy;
}

test('every field: a change is carried out or refused with nothing changed, and the original runs again', async (context) => {
  console.log(`OPENLAKE_SEED=${seed}`);
  const { paths, first } = await ranOnce(context);
  const full = { ...original, spec: structuredClone(sampleCluster(({ spec }) => Object.assign(spec, { network })).spec) } as Json;
  let carriedOut = 0;
  let refused = 0;
  for (const { name, place, values } of changesOf(SpecSchema as unknown as Schema).slice(1)) {
    const value = pick(values);
    const what = `${name} = ${JSON.stringify(value)}`;
    const before = snapshot(paths.root);
    try {
      assert.deepEqual(identityOf(await prepare(paths, { document: changed(full, { place, value }) })), identityOf(first), what);
      carriedOut += 1;
    } catch (error) {
      if (!(error instanceof LocalError)) throw new Error(what, { cause: error });
      refused += 1;
      assert.deepEqual(snapshot(paths.root), before, `${what} was refused, but something changed`);
      continue;
    }
    // Its nodes never became ready. So a start without a resource, and one with the old resource, both run the old cluster.
    const again = await prepare(paths, next() < 0.5 ? {} : { document: original });
    assert.equal(withoutAddresses(again), withoutAddresses(first), `after ${what}`);
    latch(paths, {});
  }
  context.diagnostic(`${carriedOut} changes were carried out, ${refused} refused`);
  assert.ok(carriedOut > 20 && refused > 20);
});

test('a further pool is checked before it is accepted, and joins only once the cluster runs', async (context) => {
  const { paths, first } = await ranOnce(context);
  await assert.rejects(prepare(paths, { document: withPool({ count: 2 }) }), /Cannot add pool p1: 2 nodes x 1 drives have no default/);
  await assert.rejects(prepare(paths, { document: withPool({ count: 3, names: ['a', 'b', 'p0-1'] }) }), /the name p0-1 is in use/);
  assert.deepEqual(identityOf(await prepare(paths, { document: withPool({ count: 4 }) })), identityOf(first));
  latch(paths, {});
  assert.deepEqual(identityOf(await prepare(paths, { document: original })), identityOf(first), 'a Pending pool can be removed');
});

test('fewer nodes, other drives: refused with field, value and what to do', async (context) => {
  const { paths } = await ranOnce(context);
  const other = sampleDocument(({ spec, pool: only }) => {
    Object.assign(spec, { network });
    Object.assign(only, { nodes: { count: 2 }, drives: { directories: { parent: '/mnt/openlake', names: ['d0', 'd1'] } } });
  });
  await assert.rejects(
    prepare(paths, { document: other }),
    /2 problems\n {2}spec\.pools\[0\]\.nodes\.count = 2: .*\n {2}spec\.pools\[0\]\.drives = /,
  );
});

test('a pool that an earlier release recorded, and whose nodes never served, is forgotten', async (context) => {
  const { paths, first } = await ranOnce(context);
  const state = readState(paths);
  assert.ok(state?.layout !== undefined);
  const [pool] = state.cluster.spec.pools;
  assert.ok(pool !== undefined);
  const pools = [pool, { ...pool, name: 'p1' }];
  const added = state.members.map((member) => ({ ...member, id: member.id + 4, pool: 'p1', nodeName: `p1-${member.id}` }));
  const members = [...state.members, ...added];
  const grown = desiredLayout({ pools, members }, state.layout);
  assert.ok(grown.kind === 'ok');
  latch(paths, { cluster: { ...state.cluster, spec: { ...state.cluster.spec, pools } }, members, layout: grown.layout });
  for (const { nodeName } of added) {
    mkdirSync(path.join(paths.node(nodeName).drives, 'd0'), { recursive: true });
    writeFileSync(paths.node(nodeName).log, 'error no drive of this node can serve\n');
  }
  assert.deepEqual(identityOf(await prepare(paths)), identityOf(first));
  assert.deepEqual(identityOf(await prepare(paths, { document: original })), identityOf(first));
});

function withPool(nodes: object): unknown {
  const pool = { name: 'p1', nodes, drives: { directories: { parent: '/mnt/openlake', names: ['d0'] } } };
  return sampleDocument(({ spec }) => Object.assign(spec, { network, pools: [...(spec['pools'] as unknown[]), pool] }));
}
