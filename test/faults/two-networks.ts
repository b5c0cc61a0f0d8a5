/** Machines in network namespaces, each with an interface on a management and on a storage network. The test's own namespace is on both. */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { requireOwnNetwork } from '../support/own-network.ts';

export const STORAGE = { IPv4: '10.82.0.0/24', IPv6: 'fd82::/64' } as const;
const OWN_HOST = 254;

export type Network = 'manage' | 'storage';

export type Machine = {
  readonly address: string;
  readonly storage: { readonly IPv4: string; readonly IPv6: string };
  /** The words in front of a command that is to run there. */
  readonly under: readonly string[];
  /** Runs `ip` there. */
  readonly ip: (words: string) => void;
  /** Plugs its storage interface into the switch or into nothing. It keeps its carrier. */
  readonly patch: (to: 'switch' | 'nothing') => void;
  /** Limits its management interface in both directions to a rate of tc(8), such as `6mbit`, until the result is disposed. */
  readonly limit: (rate: string) => Disposable;
  /** Silently drops the packets above 1,500 bytes from this address or range, or from none. The storage network's MTU is 9,000. */
  readonly dropLarge: (source: string | undefined) => void;
};

export type TwoNetworks = Disposable & {
  readonly machines: readonly Machine[];
  /** What all machines have sent and received so far. */
  readonly bytes: () => Readonly<Record<Network, number>>;
};

type Link = { readonly ifname: string; readonly stats64: Readonly<Record<'rx' | 'tx', { readonly bytes: number }>> };

function ip(words: string): string {
  return execFileSync('ip', words.split(' '), { encoding: 'utf8' });
}

function configure(run: (words: string) => void, host: number): void {
  run(`address add 10.81.0.${host}/24 dev manage`);
  run(`address add 10.82.0.${host}/24 dev storage`);
  run(`address add fd82::${host}/64 dev storage nodad`);
  for (const name of ['lo', 'manage', 'storage']) run(`link set dev ${name} up`);
}

/** A queue limits only what is sent, so each end of the cable gets one. */
function limit(namespace: string, { port, rate }: { readonly port: string; readonly rate: string }): Disposable {
  const onBothEnds = (verb: string, queue: string): void => {
    for (const end of [`qdisc ${verb} dev ${port}`, `-n ${namespace} qdisc ${verb} dev manage`])
      execFileSync('tc', `${end} ${queue}`.split(' '));
  };
  onBothEnds('add', `root tbf rate ${rate} burst 16kb latency 100ms`);
  return { [Symbol.dispose]: () => onBothEnds('del', 'root') };
}

export function startTwoNetworks(count: number): TwoNetworks {
  requireOwnNetwork();
  for (const network of ['manage', 'storage']) ip(`link add name ${network} type bridge`);
  configure(ip, OWN_HOST);
  // All jobs share /run/netns.
  const namespaces = Array.from({ length: count }, () => `openlake-${randomUUID()}`);
  const machines = namespaces.map((namespace, index): Machine => {
    const host = index + 1;
    ip(`netns add ${namespace}`);
    for (const network of ['manage', 'storage']) {
      const mtu = `mtu ${network === 'storage' ? 9000 : 1500}`;
      ip(`link add name ${network}${host} ${mtu} type veth peer name ${network} ${mtu} netns ${namespace}`);
      ip(`link set dev ${network}${host} master ${network} up`);
    }
    const there = (words: string): void => void ip(`-n ${namespace} ${words}`);
    const iptables = (words: string): void => void ip(`netns exec ${namespace} iptables --table mangle ${words}`);
    configure(there, host);
    // The gateway forwards nothing, so what a machine cannot reach itself is dropped silently.
    there(`route add default via 10.81.0.${OWN_HOST}`);
    return {
      address: `10.81.0.${host}`,
      storage: { IPv4: `10.82.0.${host}`, IPv6: `fd82::${host}` },
      under: ['ip', 'netns', 'exec', namespace],
      ip: there,
      patch: (to) => void ip(`link set dev storage${host} ${to === 'switch' ? 'master storage' : 'nomaster'}`),
      limit: (rate) => limit(namespace, { port: `manage${host}`, rate }),
      dropLarge: (source) => {
        iptables('--flush');
        if (source !== undefined) iptables(`--append PREROUTING --source ${source} --match length --length 1501:65535 --jump DROP`);
      },
    };
  });
  const bytes: TwoNetworks['bytes'] = () => {
    const links = JSON.parse(ip('-json -statistics link show type veth')) as readonly Link[];
    const sum = (network: Network): number =>
      links.reduce((total, { ifname, stats64: { rx, tx } }) => total + (ifname.startsWith(network) ? rx.bytes + tx.bytes : 0), 0);
    return { manage: sum('manage'), storage: sum('storage') };
  };
  const dispose = (): void => {
    // A namespace takes its interfaces with it only later, when the next machines may need their names.
    for (const network of ['manage', 'storage']) {
      for (const host of [...namespaces.map((_, index) => index + 1), '']) ip(`link del dev ${network}${host}`);
    }
    for (const namespace of namespaces) ip(`netns del ${namespace}`);
  };
  return { machines, bytes, [Symbol.dispose]: dispose };
}
