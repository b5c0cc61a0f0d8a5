/** The state file of an earlier release, whose resources have fewer fields. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { dataPaths } from '../../../operator/local/directory/paths.ts';
import { readState } from '../../../operator/local/directory/state-file.ts';
import { sampleCluster } from '../sample-cluster.ts';

test('the resource to roll back to gets the defaults of spec.console', (context) => {
  const paths = dataPaths(mkdtempSync(path.join(os.tmpdir(), 'openlake-earlier-')));
  context.after(() => rmSync(paths.root, { recursive: true, force: true }));
  const ready = sampleCluster(({ spec }) => Object.assign(spec, { region: 'eu-west-1' }));
  const [cluster, lastReady] = [sampleCluster(), ready].map((resource) => ({
    ...resource,
    spec: { ...resource.spec, console: undefined },
  }));
  const state = { format: 1, clusterId: 'c'.repeat(32), bootstrapped: false, members: [], pods: [], cluster, lastReady };
  writeFileSync(paths.state, JSON.stringify(state));
  assert.deepEqual(readState(paths)?.lastReady?.spec, ready.spec);
});
