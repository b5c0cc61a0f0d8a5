/**
 * Starts a real control plane with real nodes on this machine, once for all tests of a process. test/nodes/run.ts makes their
 * folder and cgroup, and removes them.
 */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after } from 'node:test';
import type { V1NodeList } from '@kubernetes/client-node';
import { CertificateAuthority } from '../certificates.ts';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import { type ControlPlane, startControlPlane } from '../kube/control-plane.ts';
import { releaseFolder } from '../kube/images.ts';
import { GATEWAY_MAC_ADDRESS } from '../kube/kubelet/pod-network.ts';
import type { Service } from '../kube/service.ts';
import { toolPath } from '../provision/kubernetes.mjs';
import { pauseImage } from '../provision/node-tools.mjs';
import { pythonFolder } from '../provision/python-clients.mjs';
import { waitUntil } from '../support/wait.ts';
import { makeCgroup } from './cgroups.ts';
import { CGROUP, LAN, REGISTRY } from './node-files.ts';
import { createNode, type RealNode } from './real-node.ts';
import { startRegistry } from './registry.ts';

export const root: string = join(import.meta.dirname, '..', '..');

export type RealNodes = AsyncDisposable & {
  readonly plane: ControlPlane;
  readonly nodes: readonly RealNode[];
  /** Runs shell commands in a release folder as a user would, with the tools that the manual uses on the path. */
  readonly shell: (lines: readonly string[]) => Promise<Finished>;
};

/** Stands in for the browser: writes the page to the file `browser` in the home directory. */
const XDG_OPEN = `#!/bin/sh
exec "${process.execPath}" -e 'fetch(process.argv[1]).then((page) => page.text()).then(console.log)' "$1" > "$HOME/browser"
`;

const addressOf = (number: number): string => `198.18.0.${10 + number}`;

/** The registry of the manual's commands, with the pause image. Its name resolves only in the mount namespace of test/nodes/run.ts. */
async function serveRegistry(folder: string, authority: CertificateAuthority): Promise<Service> {
  const must = async (program: string, ...args: readonly string[]): Promise<void> => {
    const { code, stderr } = await runProgram(program, { args, env: { SSL_CERT_FILE: authority.file } });
    assert.equal(code, 0, stderr);
  };
  writeFileSync(join(folder, 'hosts'), `127.0.0.1 localhost\n${LAN.gateway} ${REGISTRY}\n`);
  await must('mount', '--bind', join(folder, 'hosts'), '/etc/hosts');
  const issued = authority.issue({ names: `DNS:${REGISTRY}` });
  const tls = { certificate: join(folder, 'registry.pem'), key: join(folder, 'registry.key') };
  for (const part of ['certificate', 'key'] as const) writeFileSync(tls[part], issued[part]);
  const registry = await startRegistry(folder, { address: `${LAN.gateway}:443`, tls });
  await must('skopeo', 'copy', `oci:${pauseImage}:1`, `docker://${REGISTRY}/pause:1`);
  return registry;
}

async function start(count: number): Promise<RealNodes> {
  const cgroup = process.env[CGROUP];
  if (cgroup === undefined) throw new Error('Nodes need a cgroup of their own: run these tests with npm test -- NAME');
  const bridge = [`link add lan address ${GATEWAY_MAC_ADDRESS} type bridge`, `address add ${LAN.gateway}/24 dev lan`, 'link set lan up'];
  for (const words of bridge) await runProgram('ip', { args: words.split(' ') });
  await runProgram('sysctl', { args: ['-qw', 'net.ipv4.ip_forward=1'] });
  const folder = mkdtempSync(join(tmpdir(), 'nodes-'));
  const release = join(folder, 'release');
  cpSync(releaseFolder, release, { recursive: true });
  const authority = new CertificateAuthority(folder, 'registry-ca');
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
      registryCa: authority.file,
    };
    const others = numbers.filter((other) => other !== number);
    return createNode(place, { kubeconfigs: plane.folder, routes: others.map((other) => `198.18.${other}.0/24 via ${addressOf(other)}`) });
  });
  let registry: Service | undefined;
  const dispose = async (): Promise<void> => {
    await Promise.all(nodes.map((node) => node.cutPower()));
    await registry?.stop();
    await plane[Symbol.asyncDispose]();
  };
  try {
    registry = await serveRegistry(folder, authority);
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
        cwd: release,
        env: {
          PATH: path.join(':'),
          KUBECONFIG: plane.adminKubeconfig,
          HOME: folder,
          AWS_EC2_METADATA_DISABLED: 'true',
          SSL_CERT_FILE: authority.file,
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
