/** The shape of a production cluster on loopback: eight nodes with two drives each and 12 + 4, and RDMA over libfabric's TCP provider. */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeConfig } from '../../node/config/schema.ts';
import { CertificateAuthority, placeCertificate } from '../certificates.ts';
import { waitForDrives } from '../cluster/four-nodes.ts';
import { clusterConfigs, type NodeOptions, NodeProcess, temporaryFolder } from '../node/engine/node-process.ts';
import { compile } from './programs.ts';
import { prepareLoad, type Reader, type ReferenceLoad, STRIPE_BYTES, startReader } from './reference-load.ts';

/** What the default settings give a core. */
const CORE_MEMORY_BYTES = 512 * 2 ** 20;
const FILE_BYTES = 8 * STRIPE_BYTES;
const READERS = 4;

export type Variant = {
  readonly mtls?: boolean;
  /** Of the first nodes. The others have one. */
  readonly cores?: readonly number[];
  readonly optionsOf?: (id: number) => NodeOptions;
};

export type EightNodes = AsyncDisposable & {
  readonly nodes: readonly NodeProcess[];
  readonly configs: readonly NodeConfig[];
  readonly readers: readonly Reader[];
  readonly readHot: ReferenceLoad['readHot'];
  /** A round of the reference load, in which the last node is slow. An error has the logs of all nodes. */
  readonly round: () => Promise<void>;
};

function peerTls(folder: string): Pick<NodeConfig, 'peer_tls'> {
  const ca = new CertificateAuthority(folder, 'ca');
  const files = placeCertificate(path.join(folder, 'tls'), { ...ca.issue({ names: 'IP:127.0.0.1' }), ca: ca.pem });
  return { peer_tls: { mode: 'require', ...files } };
}

export async function eightNodes({ mtls = false, cores = [], optionsOf }: Variant): Promise<EightNodes> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const tls = mtls ? peerTls(folder) : {};
  const configs = (await clusterConfigs(folder, { nodes: 8, drivesPerNode: 2, coding: { data: 12, parity: 4 } })).map(
    (config, id): NodeConfig => {
      const io = { ...config.io, cores: cores[id] ?? 1, memory_bytes: (cores[id] ?? 1) * CORE_MEMORY_BYTES };
      return { ...config, ...tls, io, network: { rdma_links: 'always' } };
    },
  );
  const nodes = configs.map((config, id) => stack.use(new NodeProcess(folder, config, optionsOf?.(id))));
  const program = compile(folder, path.join(import.meta.dirname, 'window-program.c'), ['fabric', 'pthread']);
  for (const node of nodes) await node.ready();
  for (const node of nodes) await waitForDrives(node);
  const readers = Array.from({ length: READERS }, () => stack.use(startReader(program, '127.0.0.1', FILE_BYTES)));
  const load = stack.use(await prepareLoad({ nodes: configs, fileBytes: FILE_BYTES, checkpointParts: 8 }));
  const pause = async (durationMs: number): Promise<void> => {
    nodes.at(-1)?.signal('SIGSTOP');
    await sleep(durationMs);
    nodes.at(-1)?.signal('SIGCONT');
  };
  const round = (): Promise<void> =>
    load.round(readers, pause).catch((cause: unknown) => {
      throw new Error(`a request failed:\n${nodes.map(({ config, log }) => `${config.node.name}:\n${log}`).join('')}`, { cause });
    });
  const kept = stack.move();
  return { nodes, configs, readers, readHot: load.readHot, round, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}
