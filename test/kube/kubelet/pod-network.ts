/**
 * The network of nodes and pods. Each address has a network namespace with a loopback of its own, as on real machines. A bridge connects
 * them with the network of the test, where control plane and clients run.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import net from 'node:net';
import { runProgram } from '../../cluster/cluster.ts';
import { requireOwnNetwork } from '../../support/own-network.ts';
import { untilParentEnds } from '../service.ts';
import { connectSockets } from './connect-sockets.ts';

export type CommandLine = { readonly file: string; readonly args: readonly string[] };

export type PodNetwork = AsyncDisposable & {
  /** The first three numbers of all addresses. Nodes begin at .1, pods at .100. */
  readonly block: string;
  /** The address of the API server's Service, by which pods reach it. */
  readonly apiServer: { readonly host: string; readonly port: number };
  /** The process that holds the namespace of an address. The first call makes the namespace. */
  readonly holder: (address: string) => Promise<number>;
};

/** The first address for Services, which the API server's certificate names. */
const API_SERVICE = '10.0.0.1';
const GATEWAY = 254;
/**
 * A bridge without a MAC address of its own takes the lowest one of its ports. A new port could then leave the ARP entries of running pods
 * stale, for long enough that the operator loses its Lease.
 */
export const GATEWAY_MAC_ADDRESS = '02:00:00:00:00:fe';

let networks = 0;

/** Makes a network. `server` is the API server's address in the network of the test. */
export async function startPodNetwork(server: URL): Promise<PodNetwork> {
  requireOwnNetwork();
  networks += 1;
  const number = networks;
  const [block, bridge] = [`198.18.${number}`, `pods${number}`];
  await ip(`link add ${bridge} address ${GATEWAY_MAC_ADDRESS} type bridge`);
  await ip(`address add ${block}.${GATEWAY}/24 dev ${bridge}`, `link set ${bridge} up`);
  await ip(`address replace ${API_SERVICE}/32 dev lo`);
  const relay = net.createServer((client) => connectSockets(client, net.connect(Number(server.port), server.hostname)));
  relay.listen({ host: API_SERVICE, port: 0 });
  await once(relay, 'listening');

  const holders = new Map<string, Promise<ChildProcess>>();
  const start = async (address: string): Promise<ChildProcess> => {
    const { file, args } = untilParentEnds({ file: 'unshare', args: ['--net', 'sh', '-c', 'echo ready; exec sleep infinity'] });
    const holder = spawn(file, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    await once(holder.stdout, 'data');
    const outside = `p${number}.${address.split('.').at(-1)}`;
    await ip(`link add ${outside} type veth peer name eth0 netns ${holder.pid}`, `link set ${outside} master ${bridge} up`);
    const inside = [
      'ip link set lo up',
      `ip address add ${address}/24 dev eth0`,
      'ip link set eth0 up',
      `ip route add default via ${block}.${GATEWAY}`,
    ];
    await must('nsenter', [`--net=/proc/${holder.pid}/ns/net`, 'sh', '-ec', inside.join('\n')]);
    return holder;
  };
  return {
    block,
    apiServer: { host: API_SERVICE, port: (relay.address() as net.AddressInfo).port },
    holder: async (address) => {
      const holder = holders.get(address) ?? start(address);
      holders.set(address, holder);
      return (await holder).pid ?? 0;
    },
    [Symbol.asyncDispose]: async () => {
      relay.close();
      for (const holder of await Promise.all(holders.values())) holder.kill('SIGKILL');
      await ip(`link delete ${bridge}`);
    },
  };
}

/** The command line that runs a program in the namespace that a process holds. The process id stays the same. */
export function inNetworkOf(holder: number, { file, args }: CommandLine): CommandLine {
  return { file: 'nsenter', args: [`--net=/proc/${holder}/ns/net`, '--', file, ...args] };
}

async function ip(...commands: readonly string[]): Promise<void> {
  for (const command of commands) await must('ip', command.split(' '));
}

async function must(program: string, args: readonly string[]): Promise<void> {
  const { code, stderr } = await runProgram(program, { args });
  if (code !== 0) throw new Error(`${program} ${args.join(' ')} ended with ${code}: ${stderr}`);
}
