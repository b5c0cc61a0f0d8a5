/** Changes the pools of a local cluster with the commands of docs/operating/pools.md. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import type { PoolState } from '../../../node/layout/next-layout.ts';
import type { PoolSpec } from '../../../operator/api/pool.ts';
import { dataPaths } from '../../../operator/local/directory/paths.ts';
import { readState } from '../../../operator/local/directory/state-file.ts';
import type { StatusReport } from '../../../operator/local/status.ts';
import { type Finished, openlakeShell, type TestCluster } from '../cluster.ts';
import { commandsOf } from '../users-page.ts';

export type PoolEditor = {
  /** The pool that the cluster began with. */
  readonly first: PoolSpec;
  /** Its second pool, if it had one. */
  readonly second: PoolSpec | undefined;
  /** Writes the resource with these fields of the spec, and runs the commands. */
  readonly attempt: (spec: object) => Promise<Finished>;
  /** The same, if they must succeed. Returns their output. */
  readonly apply: (spec: object) => Promise<string>;
  readonly waitFor: (pool: string, state: PoolState) => Promise<StatusReport>;
};

export function editPools(cluster: TestCluster): PoolEditor {
  const resource = readState(dataPaths(cluster.dataFolder))?.cluster;
  const first = resource?.spec.pools[0];
  assert.ok(resource !== undefined && first !== undefined);
  const folder = join(cluster.dataFolder, 'manifests');
  mkdirSync(folder);
  const env = { FILE: join(folder, 'cluster.yaml'), DATA: cluster.dataFolder };
  const script = commandsOf('Local clusters', 'docs/operating/pools.md');
  const attempt: PoolEditor['attempt'] = (spec) => {
    writeFileSync(env.FILE, stringify({ ...resource, spec: { ...resource.spec, ...spec } }, { aliasDuplicateObjects: false }));
    return openlakeShell(script, { env });
  };
  return {
    first,
    second: resource.spec.pools[1],
    attempt,
    apply: async (spec) => {
      const { code, stdout, stderr } = await attempt(spec);
      assert.equal(code, 0, `${stdout}\n${stderr}`);
      return stdout;
    },
    waitFor: (pool, state) =>
      cluster.waitFor(`pool ${pool} to be ${state}`, ({ pools }) => pools.some((one) => one.name === pool && one.state === state)),
  };
}

/** The cluster with the endpoint of this status, for clients that outlive the first pool. */
export function reachedAt(cluster: TestCluster, { endpoint }: StatusReport): TestCluster {
  // `aws` and `python` read the same object.
  Object.assign(cluster.env, { AWS_ENDPOINT_URL: endpoint });
  return cluster;
}
