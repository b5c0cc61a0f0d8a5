/** Nodes of a previous release are replaced one at a time under load. No request fails, and all agree on objects, users and policies. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { makeMasterKey } from '../../node/config/master-keys.ts';
import { runProgram } from '../cluster/cluster.ts';
import { fourNodes, waitForDrives } from '../cluster/four-nodes.ts';
import { NodeProcess } from '../node/engine/node-process.ts';
import { RECENT_RELEASES, releaseFolder } from '../provision/previous-release.mjs';
import { pythonFolder } from '../provision/python-clients.mjs';
import { createLoadBucket, loadNode, type NodeLoad } from './balanced-load.ts';
import type { LinkedLoad } from './linked-load.ts';
import { assertLimitsAreRefused, assertLimitsHold, createLimitSubjects } from './rate-limits.ts';

/** Options for a node of a release. It must not load the data plane that the environment names for current nodes. */
export function ofRelease(commit: string): { readonly main: string; readonly under: string[] } {
  return { main: join(releaseFolder(commit), 'node/main.ts'), under: ['env', '-u', 'OPENLAKE_DATA_PLANE'] };
}

/** Returns how many writes and reads went through upgraded nodes. */
export async function upgradeFrom(commit: string, links?: LinkedLoad): Promise<number> {
  await using cluster = await fourNodes(
    { encryption: { keys: [makeMasterKey('first')] }, ...(links && { remotes: links.remotes }) },
    ofRelease(commit),
  );
  await using upgraded = new AsyncDisposableStack();
  const endpoints = cluster.configs.map(({ listen }) => `http://${listen.s3}`);
  const round = async (number: number): Promise<void> => {
    const args = [join(import.meta.dirname, 'mixed_releases.py'), String(number), join(cluster.folder, 'rounds.json'), ...endpoints];
    const { code, stdout, stderr } = await runProgram(join(pythonFolder, 'bin/python'), { args, env: cluster.envOf(cluster.root) });
    assert.equal(code, 0, `round ${number}: ${stdout}${stderr}`);
  };
  const envOf = (index: number) => ({ ...cluster.envOf(cluster.root), AWS_ENDPOINT_URL: endpoints[index] ?? '' });
  const written = new Map<string, Buffer>();
  const startLoad = (index: number): NodeLoad => loadNode(envOf(index), `node${index}`, { written, more: links?.step });
  await createLoadBucket(envOf(0));
  await links?.link(envOf(0));
  const subjects = RECENT_RELEASES.includes(commit) ? await createLimitSubjects(cluster) : undefined;
  await round(0);
  const running = [...cluster.nodes];
  const loads = running.map((_, index) => startLoad(index));
  for (const [index, node] of cluster.nodes.entries()) {
    await loads[index]?.end();
    assert.equal(await node.end('SIGTERM'), 0);
    running[index] = upgraded.use(new NodeProcess(cluster.folder, node.config));
    await running[index].ready();
    loads[index] = startLoad(index);
    for (const each of running) await waitForDrives(each);
    await round(index + 1);
    if (subjects !== undefined && index + 1 < running.length) await assertLimitsAreRefused(subjects, index + 1);
  }
  // The last round ran while the cluster version rose; this one runs after the migrations.
  await round(cluster.nodes.length + 1);
  if (subjects !== undefined) await assertLimitsHold(subjects);
  const writes = await Promise.all(loads.map((load) => load.end()));
  await links?.verify(envOf(0));
  return writes.reduce((sum, count) => sum + count);
}
