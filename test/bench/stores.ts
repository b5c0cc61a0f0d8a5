/** Starts the stores that `npm run bench` compares, with their drives on the same filesystem and all their servers on one CPU. */
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Static } from 'typebox';
import type { SetsView } from '../../node/admin/schemas.ts';
import { httpRequest } from '../../node/client/http-request.ts';
import { makeMasterKey } from '../../node/config/master-keys.ts';
import type { RemoteConfig } from '../../node/config/remotes.ts';
import { layoutHash } from '../../node/layout/hash.ts';
import { layoutPool } from '../../node/layout/layout.ts';
import { CertificateAuthority, P256, placeCertificate } from '../certificates.ts';
import { clusterConfigs, NodeProcess } from '../node/engine/node-process.ts';
import { minioPath } from '../provision/bench-peer.mjs';
import { reservePorts } from '../support/ports.ts';
import type { Store } from './measure.ts';
import { MINIO_ADDRESS } from './network.ts';
import { DIES_WITH_PARENT, runPinned, startPinned, waitForStart } from './processes.ts';
import { CLIENT_PROCESSOR, pin, SERVER_PROCESSOR } from './processor-time.ts';
import type { Setup } from './workloads.ts';

const DRIVE_BYTES = 8 * 1024 ** 3;

/** Disposing of it kills its servers and removes its drives. */
export type RunningStore = Store &
  AsyncDisposable & {
    /** The URLs of OpenLake's admin APIs. */
    readonly admins?: readonly string[];
    readonly evictPageCache?: () => Promise<void>;
    readonly emptyTrash?: () => Promise<void>;
  };

export function clientEnvironment(accessKey: string, secretKey: string, ca: CertificateAuthority | undefined): Store['env'] {
  const bundle = ca === undefined ? {} : { AWS_CA_BUNDLE: ca.file };
  return { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey, AWS_REGION: 'us-east-1', ...bundle };
}

type Extras = {
  /** Another build of the data plane, or the `node/main.ts` of another checkout. */
  readonly addon?: string;
  readonly pythonPackage?: string | undefined;
  readonly remotes?: RemoteConfig[] | undefined;
};

export async function startOpenLake(parent: string, setup: Setup, { addon, pythonPackage, remotes }: Extras = {}): Promise<RunningStore> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(mkdtempDisposableSync(join(parent, 'openlake-'))).path;
  const { nodes: count, drivesPerNode, data, parity } = setup;
  const configs = await clusterConfigs(folder, { nodes: count, drivesPerNode, capacityBytes: DRIVE_BYTES });
  const members = configs.map(({ node }) => ({ id: node.id, zone: 'z' }));
  const sets = layoutPool({ pool: 'p0', nodes: members, drivesPerNode, data, parity, weight: 100, firstSetId: 0 }).map((set) => ({
    ...set,
    slots: [...set.slots],
  }));
  const ca = setup.tls ? new CertificateAuthority(folder, 'ca') : undefined;
  const files = ca && placeCertificate(join(folder, 'tls'), { ...ca.issue({ names: 'IP:127.0.0.1', key: P256 }), ca: ca.pem });
  const tls = files && {
    s3_tls: { mode: 'require' as const, certificate_file: files.certificate_file, key_file: files.key_file },
    peer_tls: { mode: 'require' as const, ...files },
  };
  const checkout = addon?.endsWith('.ts') ? { main: addon } : undefined;
  const variables = [
    // Another checkout loads its own data plane.
    ...(checkout ? ['-u', 'OPENLAKE_DATA_PLANE'] : []),
    ...(setup.sha ? [] : ['OPENLAKE_WITHOUT_INSTRUCTIONS=sha']),
    ...(addon && !checkout ? [`OPENLAKE_DATA_PLANE=${addon}`] : []),
  ];
  const encryption = { keys: [makeMasterKey('bench')] };
  const nodes = configs.map((config) => {
    const io = { ...config.io, memory_bytes: setup.memoryBytes / count };
    const layout = { epoch: 1, hash: layoutHash({ epoch: 1, sets }) };
    const under = [...DIES_WITH_PARENT, 'env', ...variables];
    return stack.use(
      new NodeProcess(folder, { ...config, sets, layout, io, encryption, ...tls, ...(remotes && { remotes }) }, { under, ...checkout }),
    );
  });
  for (const node of nodes) {
    await node.ready();
    await waitForStart(`node ${node.config.node.name}`, async () => {
      // With TLS required, the admin token is accepted only over HTTPS.
      const { listen, secrets } = node.config;
      const headers = { authorization: `Bearer ${secrets.admin_token}` };
      const { status, body } = await httpRequest(`${setup.tls ? 'https' : 'http'}://${listen.admin}/v1/sets`, { headers, ca: ca?.pem });
      return status === 200 && (JSON.parse(body) as Static<typeof SetsView>).sets.every(({ voting }) => voting === data + parity);
    });
  }
  for (const node of nodes) pin(node.pid, SERVER_PROCESSOR);
  const root = configs[0]?.credentials[0];
  const kept = stack.move();
  return {
    name: addon === undefined ? 'OpenLake' : 'other build',
    endpoints: configs.map(({ listen }) => `${setup.tls ? 'https' : 'http'}://${listen.s3}`),
    env: clientEnvironment(root?.access_key ?? '', root?.secret_key ?? '', ca),
    pids: nodes.map(({ pid }) => pid),
    pythonPackage,
    admins: configs.map(({ listen }) => `${setup.tls ? 'https' : 'http'}://${listen.admin}`),
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}

const MINIO_ENVIRONMENT = {
  MINIO_ROOT_USER: 'benchbench',
  MINIO_ROOT_PASSWORD: 'benchbenchbench',
  // Allows drives on the root filesystem.
  MINIO_CI_CD: '1',
  MINIO_BROWSER: 'off',
  MINIO_UPDATE: 'off',
  // The scanner walks all objects continuously, and would be charged to the requests.
  MINIO_SCANNER_SPEED: 'slowest',
  // The default depends on the machine's memory, and can be below the benchmark's concurrency.
  MINIO_API_REQUESTS_MAX: '8192',
};

/** Evicts only these files, unlike drop_caches. Node has no posix_fadvise. Dirty pages cannot be evicted, so it flushes first. */
const EVICT = `
import contextlib, os, subprocess, sys
subprocess.run(['sync', '--file-system', sys.argv[1]], check=True)
for folder, _, names in os.walk(sys.argv[1]):
    for name in names:
        with contextlib.suppress(FileNotFoundError), open(os.path.join(folder, name), 'rb') as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
`;

/** MinIO keeps overwritten objects for five minutes, which is 20 GiB in a run. On a full disk, it answers 503 SlowDownWrite. */
const EMPTY_TRASH = 'rm -rf "$1"/server*/.minio.sys/tmp/.trash/*; sync --file-system "$1"';

/** Several servers need the benchmark's network namespace. Each is pinned from its start, so that Go sizes its scheduler for one CPU. */
export async function startMinio(parent: string, setup: Setup, settings: Readonly<Record<string, string>> = {}): Promise<RunningStore> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(mkdtempDisposableSync(join(parent, 'minio-'))).path;
  const host = setup.nodes === 1 ? '127.0.0.1' : MINIO_ADDRESS;
  const certificates = join(folder, 'certificates');
  mkdirSync(join(certificates, 'CAs'), { recursive: true });
  const ca = setup.tls ? new CertificateAuthority(folder, 'ca') : undefined;
  if (ca !== undefined) {
    const { certificate, key } = ca.issue({ names: `IP:${host}`, key: P256 });
    const texts = { 'public.crt': certificate, 'private.key': key, 'CAs/ca.crt': ca.pem };
    for (const [name, text] of Object.entries(texts)) writeFileSync(join(certificates, name), text);
  }
  const addresses = (await reservePorts(setup.nodes)).map((port) => `${host}:${port}`);
  const endpoints = addresses.map((address) => `${setup.tls ? 'https' : 'http'}://${address}`);
  const drives = endpoints.flatMap((endpoint, server) =>
    Array.from({ length: setup.drivesPerNode }, (_, drive) => {
      const path = join(folder, `server${server}-d${drive}`);
      mkdirSync(path);
      return setup.nodes === 1 ? path : `${endpoint}${path}`;
    }),
  );
  const env = {
    ...MINIO_ENVIRONMENT,
    ...settings,
    PATH: process.env['PATH'],
    HOME: folder,
    MINIO_STORAGE_CLASS_STANDARD: `EC:${setup.parity}`,
    ...(setup.sha ? {} : { GODEBUG: 'cpu.sha=off' }),
  };
  const servers = addresses.map((address) => {
    const command = [minioPath, 'server', '--quiet', '--address', address, '--certs-dir', certificates, ...drives];
    return stack.use(startPinned(SERVER_PROCESSOR, command, env));
  });
  // `maintenance` asks whether the others would keep a write quorum without this server, which needs all of them.
  const probe = `/minio/health/cluster${setup.nodes === 1 ? '' : '?maintenance=true'}`;
  for (const endpoint of endpoints) {
    await waitForStart(`MinIO at ${endpoint}`, async () => {
      const ended = servers.find((server) => server.hasEnded());
      if (ended !== undefined) throw new Error(`MinIO exited: ${ended.output.stderr}${ended.output.stdout}`);
      const reply = await httpRequest(`${endpoint}${probe}`, { ca: ca?.pem, signal: AbortSignal.timeout(2000) }).catch(() => undefined);
      return reply?.status === 200;
    });
  }
  const kept = stack.move();
  return {
    name: 'MinIO',
    endpoints,
    env: clientEnvironment(env.MINIO_ROOT_USER, env.MINIO_ROOT_PASSWORD, ca),
    pids: servers.map(({ pid }) => pid),
    evictPageCache: async () => {
      await runPinned(CLIENT_PROCESSOR, ['python3', '-c', EVICT, folder], { env: process.env, limitSeconds: 60 });
    },
    emptyTrash: async () => {
      await runPinned(CLIENT_PROCESSOR, ['sh', '-c', EMPTY_TRASH, 'sh', folder], { env: process.env, limitSeconds: 60 });
    },
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}
