/** A Kubernetes node in namespaces of its own: containerd, kubelet and kube-proxy. Its power and its kubelet can be switched off and on. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import type { CommandLine } from '../kube/kubelet/pod-network.ts';
import { logTail, type Service, startService, waitForService } from '../kube/service.ts';
import { goToolPath } from '../provision/go-tools.mjs';
import { packagesFolder } from '../provision/node-tools.mjs';
import { CONTAINERD_SOCKET, LAN, nodeFiles, type Place } from './node-files.ts';

export type RealNode = {
  readonly name: string;
  readonly address: string;
  /** The process that holds its namespaces. */
  readonly holder: () => number;
  /** Switches it on. The first time it has empty disks, later it starts as after a power cut. */
  readonly start: () => Promise<void>;
  /** Ends all its processes and its network at once. */
  readonly cutPower: () => Promise<void>;
  readonly startKubelet: () => Promise<void>;
  /** Pods keep running. */
  readonly stopKubelet: () => Promise<void>;
  /** The last lines of its logs. */
  readonly explain: () => string;
  /** Runs a program on it, and waits for its end. */
  readonly run: (file: string, ...args: readonly string[]) => Promise<Finished>;
};

/** The child of a process such as `unshare` or `nsenter`, which starts one program and waits for it. */
function childOf(pid: number): number | undefined {
  try {
    const [child] = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ');
    return child === undefined || child === '' ? undefined : Number(child);
  } catch {
    return undefined;
  }
}

/** Ends the child of such a process, and so the process itself. */
async function endChild(service: Service, signal: NodeJS.Signals): Promise<void> {
  const child = childOf(service.pid);
  if (child !== undefined) process.kill(child, signal);
  while (service.ended() === undefined) await sleep(20);
}

async function must(file: string, ...args: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await runProgram(file, { args });
  if (code !== 0) throw new Error(`${file} ${args.join(' ')} ended with ${code}: ${stdout}${stderr}`);
}

/** Makes a node that is switched off. `routes` lead to the pods of other nodes. */
export function createNode(place: Place, options: { readonly kubeconfigs: string; readonly routes: readonly string[] }): RealNode {
  const { name, address, folder } = place;
  const files = join(folder, 'settings');
  for (const [file, text] of Object.entries(nodeFiles({ ...place, folder: files }))) {
    mkdirSync(dirname(join(files, file)), { recursive: true });
    writeFileSync(join(files, file), text);
  }
  let first: Service | undefined;
  let init = 0;
  const services = new Map<string, Service>();

  const on = ({ file, args }: CommandLine): CommandLine => ({
    file: 'nsenter',
    args: ['--target', String(init), '--net', '--mount', '--uts', '--ipc', '--pid', '--', file, ...args],
  });
  const run: RealNode['run'] = async (file, ...args) => {
    const command = on({ file, args });
    return runProgram(command.file, { args: command.args });
  };
  const serve = (program: Parameters<typeof goToolPath>[0], ...args: readonly string[]): Service => {
    const command = on({ file: goToolPath(program), args });
    const path = [dirname(goToolPath('containerd')), join(packagesFolder, 'usr/sbin'), process.env['PATH']].join(':');
    const logFile = join(folder, `${program}.log`);
    const service = startService(`${program} of ${name}`, { command: command.file, args: command.args, logFile, env: { PATH: path } });
    services.set(program, service);
    return service;
  };

  /** Connects the node to the bridge of the control plane. Both ends are made here, so they never appear in the machine's own network. */
  const connect = async (): Promise<void> => {
    await runProgram('ip', { args: ['link', 'delete', name] });
    await must('ip', 'link', 'add', name, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', String(init));
    await must('ip', 'link', 'set', name, 'master', 'lan', 'up');
    await must('ip', 'route', 'replace', `${place.podBlock}.0/24`, 'via', address);
    const script = [
      `ip address add ${address}/24 dev eth0`,
      'ip link set eth0 up',
      `ip route add default via ${LAN.gateway}`,
      ...options.routes.map((route) => `ip route add ${route}`),
      'sysctl -qw net.ipv4.ip_forward=1',
    ];
    const command = on({ file: 'sh', args: ['-ec', script.join('\n')] });
    await must(command.file, ...command.args);
  };

  const startKubelet = async (): Promise<void> => {
    const words = [`--config=${join(files, 'kubelet.json')}`, `--kubeconfig=${join(options.kubeconfigs, `${name}.kubeconfig`)}`];
    serve('kubelet', ...words, `--hostname-override=${name}`, `--node-ip=${address}`);
  };

  return {
    name,
    address,
    holder: () => init,
    run,
    explain: () => [...services.values()].map((service) => `${service.name}: ${service.ended() ?? 'runs'}\n${logTail(service)}`).join('\n'),
    start: async () => {
      const mark = join(folder, 'is-on');
      rmSync(mark, { force: true });
      const namespaces = ['--net', '--mount', '--uts', '--ipc', '--pid', '--fork', '--kill-child', '--mount-proc'];
      const started = startService(name, {
        command: 'unshare',
        args: [...namespaces, 'bash', join(import.meta.dirname, 'node.sh'), folder, name],
        logFile: join(folder, 'node.log'),
      });
      first = started;
      init = await waitForService(started, async () => (existsSync(mark) ? childOf(started.pid) : undefined));
      await connect();
      const containerd = serve('containerd', `--config=${join(files, 'containerd.toml')}`);
      const socket = `/proc/${init}/root${CONTAINERD_SOCKET}`;
      await waitForService(containerd, async () => (existsSync(socket) ? true : undefined));
      await startKubelet();
      const proxy = ['--proxy-mode=nftables', `--cluster-cidr=${LAN.pods}`, `--bind-address=${address}`, `--hostname-override=${name}`];
      // The kernel's limits for connections belong to the whole machine.
      const limits = ['--conntrack-max-per-core=0', '--conntrack-min=0'];
      serve('kube-proxy', `--kubeconfig=${join(options.kubeconfigs, 'kube-proxy.kubeconfig')}`, ...proxy, ...limits);
    },
    cutPower: async () => {
      if (first === undefined) return;
      // When the first process of the namespace ends, the kernel has already ended all others.
      await endChild(first, 'SIGKILL');
      first = undefined;
    },
    startKubelet,
    stopKubelet: async () => {
      const kubelet = services.get('kubelet');
      if (kubelet !== undefined) await endChild(kubelet, 'SIGTERM');
    },
  };
}
