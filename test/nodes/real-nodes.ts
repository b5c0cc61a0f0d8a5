/**
 * Starts a real control plane with real nodes on this machine, once for all tests of a process. test/nodes/run.ts makes their
 * folder and cgroup, and removes them.
 */
import { cpSync, mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import type { Server } from 'node:http';
import { homedir, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after } from 'node:test';
import type { V1NodeList } from '@kubernetes/client-node';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import { type ControlPlane, startControlPlane } from '../kube/control-plane.ts';
import { toolPath } from '../provision/go-tools.mjs';
import { pauseImage } from '../provision/node-tools.mjs';
import { pythonFolder } from '../provision/python-clients.mjs';
import { waitUntil } from '../support/wait.ts';
import { makeCgroup } from './cgroups.ts';
import { CGROUP, LAN } from './node-files.ts';
import { createNode, type RealNode } from './real-node.ts';
import { serveImages } from './registry.ts';

export const root: string = join(import.meta.dirname, '..', '..');

export type RealNodes = AsyncDisposable & {
  readonly plane: ControlPlane;
  readonly nodes: readonly RealNode[];
  /** Runs shell commands in the root of the repository as a user would, with the tools that the manual uses on the path. */
  readonly shell: (lines: readonly string[]) => Promise<Finished>;
};

/** `docker` for the commands of the documents. The images were built before the tests, so it needs no registry. */
const DOCKER = `#!/bin/sh
HOME="${homedir()}" exec "${process.execPath}" "${join(import.meta.dirname, 'docker.ts')}" "$@"
`;

/** Stands in for the browser: writes the page to the file `browser` in the home directory. */
const XDG_OPEN = `#!/bin/sh
exec "${process.execPath}" -e 'fetch(process.argv[1]).then((page) => page.text()).then(console.log)' "$1" > "$HOME/browser"
`;

const addressOf = (number: number): string => `198.18.0.${10 + number}`;

async function start(count: number): Promise<RealNodes> {
  const cgroup = process.env[CGROUP];
  if (cgroup === undefined) throw new Error('Nodes need a cgroup of their own: run these tests with npm test -- NAME');
  const bridge = ['link add lan type bridge', `address add ${LAN.gateway}/24 dev lan`, 'link set lan up'];
  for (const words of bridge) await runProgram('ip', { args: words.split(' ') });
  await runProgram('sysctl', { args: ['-qw', 'net.ipv4.ip_forward=1'] });
  const folder = mkdtempSync(join(tmpdir(), 'nodes-'));
  const images = join(folder, 'registry');
  cpSync(pauseImage, join(images, 'pause'), { recursive: true });
  const numbers = Array.from({ length: count }, (_, index) => index + 1);
  const names = numbers.map((number) => `node-${number}`);
  const users = Object.fromEntries(names.map((name) => [name, [`system:node:${name}`, 'system:nodes']] as const));
  const plane = await startControlPlane({ address: LAN.gateway, users: { ...users, 'kube-proxy': ['system:kube-proxy', ''] } });
  const nodes = numbers.map((number) => {
    const name = `node-${number}`;
    makeCgroup(cgroup, name);
    const place = {
      name,
      address: addressOf(number),
      podBlock: `198.18.${number}`,
      cgroup: `/${cgroup}/${name}`,
      folder: join(folder, name),
    };
    const others = numbers.filter((other) => other !== number);
    return createNode(place, { kubeconfigs: plane.folder, routes: others.map((other) => `198.18.${other}.0/24 via ${addressOf(other)}`) });
  });
  let registry: Server | undefined;
  const dispose = async (): Promise<void> => {
    await Promise.all(nodes.map((node) => node.cutPower()));
    registry?.closeAllConnections();
    registry?.close();
    await plane[Symbol.asyncDispose]();
  };
  try {
    registry = await serveImages(images, { host: LAN.gateway, port: LAN.registryPort });
    await Promise.all(nodes.map((node) => node.start()));
    const ready = async (): Promise<boolean> => {
      const { items } = await plane.admin.must<V1NodeList>('GET', '/api/v1/nodes');
      const conditions = items.flatMap(({ status }) => status?.conditions ?? []);
      return conditions.filter(({ type, status }) => type === 'Ready' && status === 'True').length === count;
    };
    await waitUntil(`${count} nodes to be Ready`, ready, () => nodes.map((node) => node.explain()).join('\n'));
  } catch (error) {
    await dispose();
    throw error;
  }
  const commands = join(folder, 'commands');
  mkdirSync(commands);
  writeFileSync(join(commands, 'docker'), DOCKER, { mode: 0o755 });
  writeFileSync(join(commands, 'xdg-open'), XDG_OPEN, { mode: 0o755 });
  symlinkSync(join(root, 'operator/cli/kubectl-openlake.mjs'), join(commands, 'kubectl-openlake'));
  const path = [commands, dirname(toolPath('kubectl')), dirname(toolPath('helm')), join(pythonFolder, 'bin'), process.env['PATH']];
  return {
    plane,
    nodes,
    shell: (lines) =>
      runProgram('bash', {
        // Ends what is left running in this shell.
        args: [
          '--norc',
          '-euxo',
          'pipefail',
          '-c',
          `PS4='+ $SECONDS s: '\ntrap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n${lines.join('\n')}`,
        ],
        cwd: root,
        env: {
          PATH: path.join(':'),
          KUBECONFIG: plane.adminKubeconfig,
          HOME: folder,
          AWS_EC2_METADATA_DISABLED: 'true',
          REGISTRY: images,
        },
      }),
    [Symbol.asyncDispose]: dispose,
  };
}

let started: Promise<RealNodes> | undefined;

/** The first call starts this many nodes, and they end after the last test. */
export function sharedNodes(count = 4): Promise<RealNodes> {
  started ??= start(count);
  return started;
}

after(async () => {
  await (await started?.catch(() => undefined))?.[Symbol.asyncDispose]();
});
