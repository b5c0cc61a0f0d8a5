/** The text that is printed when the cluster is ready: its address and keys, and commands to try. */
import type { OpenLakeCluster } from '../api/cluster.ts';
import type { ClusterSecrets } from '../desired/config.ts';
import type { LocalState } from './directory/local-state.ts';
import type { DataPaths } from './directory/paths.ts';
import { openlakeCommand, shellWord, typedFolder } from './terminal-text.ts';

export type ReadyTextInput = {
  readonly cluster: OpenLakeCluster;
  readonly secrets: ClusterSecrets;
  readonly endpoint: string;
  readonly consoleUrl?: string | undefined;
  readonly state: LocalState;
  readonly paths: DataPaths;
  readonly background: boolean;
  readonly tookMs: number;
};

export function readyText(input: ReadyTextInput): string {
  const { state, secrets, endpoint, paths } = input;
  const root = secrets.credentials[0];
  const pools = (state.layout?.pools ?? []).map((pool) => {
    return `${pool.setSize - pool.parity}+${pool.parity}: writes tolerate the loss of ${countNodes(pool.writesLose.nodes)}, reads of ${countNodes(pool.readsLose.nodes)}`;
  });
  const folder = typedFolder(paths.root);
  const environment = folder.startsWith('/') ? `${folder}/env` : `./${folder}/env`;
  const ready = state.pods.filter((pod) => pod.ready).length;
  const nodes = `${countNodes(state.members.length)}, ${[...new Set(pools)].join('; ')}`;
  const { name } = input.cluster.metadata;
  return [
    '',
    ready === state.members.length
      ? `Cluster ${name} is ready after ${(input.tookMs / 1000).toFixed(1)} s: ${nodes}`
      : `Cluster ${name} is running, but only ${ready} of its nodes are ready: ${nodes}`,
    '',
    `  endpoint    ${endpoint}`,
    ...(input.consoleUrl === undefined ? [] : [`  console     ${input.consoleUrl}`]),
    `  access key  ${root?.accessKey}`,
    `  secret key  ${root?.secretKey}`,
    `  data        ${folder} (credentials in ${folder}/env)`,
    '',
    'Try it:',
    '',
    `  . ${shellWord(environment)}`,
    '  aws s3 mb s3://demo',
    '  aws s3 cp /etc/hosts s3://demo/',
    '  aws s3 ls s3://demo/',
    '',
    input.background
      ? `It runs in the background; \`${openlakeCommand('down', paths.root)}\` stops it.`
      : 'Ctrl-C stops it; the data is retained.',
    '',
  ].join('\n');
}

function countNodes(count: number): string {
  return count === 1 ? '1 node' : `${count} nodes`;
}
