/**
 * Two machines in network namespaces, connected by a network for requests and two NICs for RDMA. The client's memory is at an address that
 * is reachable through both NICs, as with routing on the host. Requires root.
 */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';

export const NODE_ADDRESS = '10.77.1.1';
/** Where the client offers its memory. */
export const MEMORY_ADDRESS = '10.77.9.2';

export type Machines = Disposable & {
  readonly node: Machine;
  readonly client: Machine;
};

export type Machine = {
  /** The words in front of a command that is to run there. */
  readonly under: readonly string[];
  /** Runs a command there, and returns what it prints. */
  readonly run: (command: readonly string[], env?: Readonly<Record<string, string>>) => string;
};

function machine(namespace: string): Machine {
  const under = ['ip', 'netns', 'exec', namespace];
  return {
    under,
    run: ([program = '', ...words], env = {}) =>
      execFileSync('ip', [...under.slice(1), program, ...words], { encoding: 'utf8', env: { ...process.env, ...env }, stdio: 'pipe' }),
  };
}

function ip(...words: readonly string[]): void {
  execFileSync('ip', words);
}

export function startMachines(): Machines {
  // All jobs share /run/netns, and their process IDs repeat.
  const id = randomUUID();
  const [node, client] = [`openlake-node-${id}`, `openlake-client-${id}`];
  for (const namespace of [node, client]) {
    ip('netns', 'add', namespace);
    ip('-n', namespace, 'link', 'set', 'dev', 'lo', 'up');
  }
  for (const [index, name] of ['lan', 'card1', 'card2'].entries()) {
    ip('link', 'add', 'name', name, 'netns', node, 'type', 'veth', 'peer', 'name', name, 'netns', client);
    for (const [host, namespace] of [node, client].entries()) {
      ip('-n', namespace, 'address', 'add', `10.77.${index + 1}.${host + 1}/24`, 'dev', name);
      ip('-n', namespace, 'link', 'set', 'dev', name, 'up');
    }
  }
  ip('-n', client, 'address', 'add', `${MEMORY_ADDRESS}/32`, 'dev', 'lo');
  // The kernel routes through the first NIC, except for traffic from the address of the second one.
  ip('-n', node, 'route', 'add', MEMORY_ADDRESS, 'via', '10.77.2.2', 'dev', 'card1');
  ip('-n', node, 'route', 'add', MEMORY_ADDRESS, 'via', '10.77.3.2', 'dev', 'card2', 'table', '102');
  ip('-n', node, 'rule', 'add', 'from', '10.77.3.1', 'lookup', '102');
  return {
    node: machine(node),
    client: machine(client),
    [Symbol.dispose]: () => {
      for (const namespace of [node, client]) ip('netns', 'del', namespace);
    },
  };
}
