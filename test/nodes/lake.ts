/** The cluster of docs/start.md on real nodes, made once by the commands of the page, for all tests of a process. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { V1Secret, V1Service } from '@kubernetes/client-node';
import type { OpenLakeCluster } from '../../operator/api/cluster.ts';
import type { ClusterStatus, MemberStatus } from '../../operator/api/status.ts';
import { condition } from '../kube/kube-cluster.ts';
import { inNetworkOf } from '../kube/kubelet/pod-network.ts';
import { untilParentEnds } from '../kube/service.ts';
import { WAIT_TIMEOUT_MS, waitUntil } from '../support/wait.ts';
import type { Said } from './client.ts';
import { startFromRelease } from './page.ts';
import type { RealNode } from './real-node.ts';
import { type RealNodes, sharedNodes } from './real-nodes.ts';

export type Client = AsyncDisposable & {
  /** Requests so far that failed, or that returned wrong bytes. */
  readonly said: (kind: 'failed' | 'wrong') => readonly string[];
  /** Resolves after this many more requests. */
  readonly goOn: (requests: number) => Promise<void>;
  /** Checks everything that it stored, ends it, and returns how many requests it made. */
  readonly end: () => Promise<number>;
};

export type Lake = RealNodes & {
  /** What a client exports to use the Service as the root user. */
  readonly env: Readonly<Record<string, string>>;
  readonly kubectl: (...words: readonly string[]) => Promise<string>;
  readonly get: () => Promise<OpenLakeCluster>;
  /** Changes `spec` of the resource. A null removes a field. */
  readonly change: (spec: object) => Promise<void>;
  /** Waits until the resource has a state, and returns how many seconds that took. The error contains the last status. */
  readonly waitFor: (what: string, wanted: (status: ClusterStatus, object: OpenLakeCluster) => boolean) => Promise<number>;
  /** Starts a client on a node, which sends its requests to the Service. */
  readonly startClient: (node: RealNode) => Promise<Client>;
};

/** `spec.tls` as a merge patch. */
export const WITHOUT_TLS = { peer: { mode: 'Disabled', secretRef: null }, s3: { mode: 'Disabled', secretRef: null } } as const;

/** The status of the member on a node. */
export function memberOn({ members = [] }: ClusterStatus, node: RealNode): Partial<MemberStatus> {
  return members.find(({ nodeName }) => nodeName === node.name) ?? {};
}

/** Whether all members serve, no drive lacks anything, and no work is in progress. */
export function isWhole(status: ClusterStatus, { metadata }: OpenLakeCluster): boolean {
  const { members = [] } = status;
  return (
    status.observedGeneration === metadata.generation &&
    condition(status, 'Ready').status === 'True' &&
    condition(status, 'Reconciling').status === 'False' &&
    members.length === 4 &&
    members.every(({ state }) => state === 'Serving')
  );
}

async function make(count: number): Promise<Lake> {
  const nodes = await sharedNodes(count);
  const page = startFromRelease();
  const ready = page.findIndex((line) => line.includes('wait --for=condition=Ready'));
  const made = await nodes.shell(page.slice(0, ready + 1));
  assert.equal(made.code, 0, `${made.stdout}\n${made.stderr}`);
  const lake = await lakeOn(nodes);
  // The clients of these tests use the Service's address, which no certificate covers. start-page.test.ts keeps the default.
  await lake.change({ tls: WITHOUT_TLS });
  await lake.waitFor('TLS to be gone', (status, object) => isWhole(status, object) && status.certificates === undefined);
  return lake;
}

/** The cluster `trial`, which must be Ready. */
export async function lakeOn(nodes: RealNodes): Promise<Lake> {
  const { plane } = nodes;
  const namespace = '/api/v1/namespaces/openlake';
  const { data = {} } = await plane.admin.must<V1Secret>('GET', `${namespace}/secrets/trial-root`);
  const { spec } = await plane.admin.must<V1Service>('GET', `${namespace}/services/trial`);
  const key = (name: string): string => Buffer.from(data[name] ?? '', 'base64').toString();
  const env = {
    AWS_ACCESS_KEY_ID: key('accessKey'),
    AWS_SECRET_ACCESS_KEY: key('secretKey'),
    AWS_REGION: 'us-east-1',
    AWS_ENDPOINT_URL: `http://${spec?.clusterIP}:9000`,
  };
  const kubectl: Lake['kubectl'] = (...words) => plane.kubectlMust('-n', 'openlake', ...words);
  const get = (): Promise<OpenLakeCluster> =>
    plane.admin.must('GET', '/apis/openlake.dev/v1alpha1/namespaces/openlake/openlakeclusters/trial');
  let clients = 0;
  return {
    ...nodes,
    env,
    kubectl,
    get,
    change: async (change) => {
      await kubectl('patch', 'openlakecluster', 'trial', '--type=merge', '-p', JSON.stringify({ spec: change }));
    },
    waitFor: async (what, wanted) => {
      const startedMs = performance.now();
      for (;;) {
        const object = await get();
        const tookMs = performance.now() - startedMs;
        if (object.status !== undefined && wanted(object.status, object)) return Math.round(tookMs / 100) / 10;
        if (tookMs > WAIT_TIMEOUT_MS) {
          const pods = await kubectl('get', 'pods', '-o', 'wide');
          throw new Error(`waited for ${what} in vain: ${JSON.stringify(object.status, null, 1)}\n${pods}`);
        }
        await sleep(100);
      }
    },
    startClient: async (node) => {
      const bucket = `bucket-${(clients += 1)}`;
      const command = untilParentEnds(
        inNetworkOf(node.holder(), { file: process.execPath, args: [join(import.meta.dirname, 'client.ts'), bucket] }),
      );
      const child = spawn(command.file, command.args, { stdio: ['pipe', 'pipe', 'inherit'], env: { ...process.env, ...env } });
      const all: Said[] = [];
      const lines = createInterface(child.stdout).on('line', (line) => all.push(JSON.parse(line) as Said));
      await Promise.race([once(lines, 'line'), once(child, 'exit')]);
      assert.equal(all[0]?.kind, 'begun', 'the client did not begin');
      const requests = (): number => all.reduce((most, one) => (one.kind === 'made' ? one.requests : most), 0);
      return {
        goOn: async (further) => {
          const wanted = requests() + further;
          await waitUntil(`${further} more requests`, async () => requests() >= wanted);
        },
        said: (kind) => all.flatMap((one) => (one.kind === kind ? [`${new Date(one.atMs).toISOString()} ${one.message}`] : [])),
        end: async () => {
          child.stdin.end();
          await once(child, 'close');
          const last = all.at(-1);
          assert.ok(last?.kind === 'done', 'the client ended early');
          return last.requests;
        },
        [Symbol.asyncDispose]: async () => void child.kill('SIGKILL'),
      };
    },
  };
}

let made: Promise<Lake> | undefined;

/** The first call makes the cluster, on the first four of `count` nodes. Each call waits until it is healthy. */
export async function sharedLake(count = 4): Promise<Lake> {
  made ??= make(count);
  const lake = await made;
  await lake.waitFor('the cluster to be whole', isWhole);
  return lake;
}
