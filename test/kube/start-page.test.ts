/** Runs the commands of docs/start.md for a Kubernetes cluster in the checkout, except those that build and push images. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import { blocksOf } from '../cluster/users-page.ts';
import { toolPath } from '../provision/kubernetes.mjs';
import { pythonFolder } from '../provision/python-clients.mjs';
import { objectsOf, root } from './helm.ts';
import { startKubeCluster } from './kube-cluster.ts';
import { startJobRunner } from './kubelet/job-runner.ts';
import { sharedControlPlane } from './shared.ts';

const NAMESPACE = 'openlake';
const SERVICE = `trial.${NAMESPACE}.svc`;
/** Commands that need images, or that never end. */
const LEFT_OUT = /^docker |--watch/;
const VARIABLE = /^[A-Z]+=/;
/** Without a container runtime, port-forward.ts takes the place of `kubectl port-forward`. */
const KUBECTL = `#!/bin/sh
for word; do [ "$word" = port-forward ] && exec "${process.execPath}" "${join(root, 'test/kube/kubelet/port-forward.ts')}" "$@"; done
exec "$KUBECTL" "$@"
`;

/** The lines of a section's shell blocks, and the `kubectl label` commands in its text. */
function commandsOf(page: string, title: string): string[] {
  const section = page.split(/^## /m).find((part) => part.startsWith(`${title}\n`)) ?? '';
  const found = [...section.matchAll(/```sh\n([\s\S]*?)```|`(kubectl label [^`]+)`/g)];
  return found
    .map(([, block, inline]) => block ?? `${inline}\n`)
    .flatMap((text) =>
      text
        .replaceAll(/\\\n\s*/g, ' ')
        .trim()
        .split('\n'),
    );
}

const inGuide = (heading: string) => objectsOf(blocksOf(heading, 'docs/operating/resources.md', 'yaml').at(-1) ?? '');
const inExample = (file: string) => objectsOf(readFileSync(join(root, 'helm/examples', file), 'utf8'));

test("the guide, the trial and the repository for GitOps enable a namespace alike, and the guide's Job is the trial's", () => {
  const trial = inExample('trial-team.yaml');
  assert.deepEqual(inGuide('Enable a namespace'), trial.slice(0, 2));
  assert.deepEqual(inExample('repository/namespaces/vision.yaml'), trial.slice(0, 2));
  assert.deepEqual(inGuide('Give a team a bucket'), trial.slice(-1));
});

test('the commands of the page lead from nothing to a Job that reads a bucket, with and without TLS, and back', async (context) => {
  const plane = await sharedControlPlane();
  await using cluster = await startKubeCluster(plane, { nodes: [{}, {}, {}, {}] });
  // The control plane has the definitions already. They become part of the release as docs/operating/install.md describes.
  const install = readFileSync(join(root, 'docs/operating/install.md'), 'utf8');
  const handOver = commandsOf(install, 'Helm chart').filter((line) => /\bcrds\b/.test(line));
  assert.equal(handOver.length, 3);
  const page = readFileSync(join(root, 'docs/start.md'), 'utf8');
  const lines = commandsOf(page, 'On a Kubernetes cluster').filter((line) => !LEFT_OUT.test(line));
  // Another registry than the examples', as every reader has.
  const variables = lines.filter((line) => VARIABLE.test(line)).map((line) => line.replace('registry.example.com', 'own.example.com'));
  const there = lines.filter((line) => !VARIABLE.test(line));
  const back = commandsOf(page, 'Clean up');
  assert.ok(there.length >= 12 && back.length >= 2, `${there.length} and ${back.length} commands`);
  const toTheJob = there.findIndex((line) => line.includes('job/hello')) + 1;
  assert.ok(toTheJob > 0 && toTheJob <= 6, there.join('\n'));
  const commands = join(plane.folder, 'commands');
  mkdirSync(commands);
  writeFileSync(join(commands, 'kubectl'), KUBECTL, { mode: 0o755 });
  const holders = join(plane.folder, 'holders.json');
  const held = cluster.nodes.map(async ({ address }) => [address, await cluster.network.holder(address)] as const);
  writeFileSync(holders, JSON.stringify(Object.fromEntries(await Promise.all(held))));
  const run = (script: readonly string[]): ReturnType<typeof runProgram> =>
    runProgram('bash', {
      // Ends what the commands left running in their shell.
      args: ['--norc', '-euo', 'pipefail', '-c', `cd "${root}"\ntrap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n${script.join('\n')}`],
      env: {
        PATH: [commands, dirname(toolPath('helm')), join(pythonFolder, 'bin'), process.env['PATH']].join(':'),
        KUBECONFIG: plane.adminKubeconfig,
        HOME: plane.folder,
        AWS_CONFIG_FILE: '/dev/null',
        AWS_EC2_METADATA_DISABLED: 'true',
        KUBECTL: toolPath('kubectl'),
        HOLDERS: holders,
      },
    });
  await using jobs = startJobRunner(plane, {
    env: { PATH: `${join(pythonFolder, 'bin')}:${process.env['PATH']}`, HOME: plane.folder, AWS_EC2_METADATA_DISABLED: 'true' },
    hosts: cluster.nodes.map(({ address }) => `${address} ${SERVICE}\n`).join(''),
  });
  const runJob = async (script: readonly string[], scheme: string): Promise<Finished> => {
    const { code, stdout, stderr } = await run(script);
    const last = jobs.outcomes.at(-1);
    assert.equal(code, 0, `${stdout}\n${stderr}\n${last?.stderr}`);
    assert.deepEqual([last?.stdout, last?.env['AWS_ENDPOINT_URL']], ['hello\n', `${scheme}://${SERVICE}:9000`]);
    return { code, stdout, stderr };
  };
  const timed = there.slice(0, toTheJob).flatMap((line) => [line, 'echo "after $SECONDS s"']);
  const { stdout } = await runJob([...variables, ...handOver, 'SECONDS=0', ...timed], 'https');
  context.diagnostic(stdout);
  const shown = blocksOf('On a Kubernetes cluster', 'docs/start.md', 'text').flatMap((block) => block.trim().split('\n'));
  assert.ok(shown.length > 0 && shown.every((line) => stdout.includes(line)), stdout);
  const images = await plane.kubectlMust('-n', NAMESPACE, 'get', 'pods', '-o', 'jsonpath={.items[*].spec.containers[*].image}');
  const pushed = commandsOf(page, 'On a Kubernetes cluster').filter((line) => line.startsWith('docker push '));
  const named = await run([...variables, ...pushed.map((line) => line.replace('docker push', 'echo'))]);
  assert.deepEqual(new Set(images.split(' ')), new Set(named.stdout.trim().split('\n')));
  const went = await run(there.slice(toTheJob));
  assert.equal(went.code, 0, `${went.stdout}\n${went.stderr}`);
  assert.equal(went.stdout.match(/^same$/gm)?.length, 2, went.stdout);

  const patch = JSON.stringify({ spec: { tls: { s3: { mode: 'Disabled' } } } });
  await plane.kubectlMust('-n', NAMESPACE, 'patch', 'olc/trial', '--type=merge', '-p', patch);
  await cluster.waitUntil('the Secret to have no CA', async () => {
    return (await plane.kubectlMust('-n', 'vision', 'get', 'secret/trainer', '-o', 'jsonpath={.data.ca\\.path}')) === '';
  });
  await runJob(['kubectl -n vision delete job/hello', ...there.slice(toTheJob - 2, toTheJob)], 'http');

  const came = await run(back);
  assert.equal(came.code, 0, `${came.stdout}\n${came.stderr}`);
  const left = (): Promise<string> =>
    plane.kubectlMust('get', 'openlakeclusters,daemonsets,deployments,services,secrets', '-n', NAMESPACE, '-o', 'name');
  // Kubernetes removes the resource's children some time after it.
  await cluster.waitUntil('all but the generated Secrets to be gone', async () => {
    const names = (await left()).trim().split('\n').toSorted();
    return /^\S+-identity \S+-master-key-[0-9a-f]{8} \S+-nodes-ca \S+-nodes-tls \S+-root \S+-s3-ca \S+-s3-tls$/.test(names.join(' '));
  });
  assert.match(await plane.kubectlMust('get', 'crd', '-o', 'name'), /openlakeclusters/);
  const removal = /`(kubectl -n openlake delete secret [^`]+)`/.exec(page)?.[1] ?? 'false';
  assert.equal((await run([removal])).code, 0);
});
