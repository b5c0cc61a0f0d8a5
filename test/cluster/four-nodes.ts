/** Four nodes as processes of a test's own, and `openlake` against them. */
import assert from 'node:assert/strict';
import type { SetsView } from '../../node/admin/schemas.ts';
import type { NodeConfig } from '../../node/config/schema.ts';
import { type ClusterShape, clusterConfigs, type NodeOptions, NodeProcess, temporaryFolder } from '../node/engine/node-process.ts';
import { waitUntil } from '../support/wait.ts';
import { openlake } from './cluster.ts';
import { awsSettings, type Keys } from './users-page.ts';

export type FourNodes = AsyncDisposable & {
  readonly folder: string;
  readonly configs: readonly NodeConfig[];
  readonly nodes: readonly NodeProcess[];
  /** That of the first node. */
  readonly config: NodeConfig;
  readonly root: Keys;
  /** What a program exports to use the first node with these keys. */
  readonly envOf: (keys: Keys) => Readonly<Record<string, string>>;
  /** Exit code and output of `openlake WORDS`, run as the root user. */
  readonly run: (...words: readonly string[]) => Promise<string>;
};

/** `more`: keys for the configuration of each. */
export async function fourNodes(more: Partial<NodeConfig> = {}, options: Partial<ClusterShape> & NodeOptions = {}): Promise<FourNodes> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(temporaryFolder()).path;
  const configs = (await clusterConfigs(folder, { nodes: 4, drivesPerNode: 1, ...options })).map((config) => ({ ...config, ...more }));
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder, config, options)));
  await Promise.all(nodes.map((node) => node.ready()));
  for (const node of nodes) await waitForDrives(node);
  const [config] = configs;
  const [root] = config?.credentials ?? [];
  assert.ok(config !== undefined && root !== undefined);
  const envOf = (keys: Keys): Record<string, string> => ({
    ...awsSettings(config),
    AWS_REGION: config.cluster.region,
    AWS_ACCESS_KEY_ID: keys.access_key,
    AWS_SECRET_ACCESS_KEY: keys.secret_key,
  });
  const run = async (...words: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await openlake(words, envOf(root));
    return `${code} ${stdout}${stderr}`.trim();
  };
  const kept = stack.move();
  return { folder, configs, nodes, config, root, envOf, run, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}

/** A ready node serves its own drives, but may still lack the connection to another node. */
export async function waitForDrives(node: NodeProcess): Promise<void> {
  await waitUntil(`${node.config.node.name} to use every drive`, async () => {
    const { sets } = (await node.admin('/v1/sets')) as SetsView;
    return sets.every(({ slots, voting }) => voting === slots.length);
  });
}

/** The keys that a command has printed for a shell. */
export function exportedKeys(output: string): Keys {
  const [, access = '', secret = ''] = /^0 export AWS_ACCESS_KEY_ID=(.*)\nexport AWS_SECRET_ACCESS_KEY=(.*)(\n#.*)?$/.exec(output) ?? [];
  assert.notEqual(secret, '', output);
  return { access_key: access, secret_key: secret };
}
