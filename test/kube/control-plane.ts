/**
 * A real Kubernetes control plane for tests: etcd, kube-apiserver with RBAC, kube-controller-manager and kube-scheduler.
 *
 * The API server makes its own certificate, and callers have static tokens. When it ends, the API server stops before etcd, or its shutdown
 * would hang for a minute.
 */

import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { V1CustomResourceDefinitionList } from '@kubernetes/client-node';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import { toolPath } from '../provision/kubernetes.mjs';
import { reservePort } from '../support/ports.ts';
import { waitForValue } from '../support/wait.ts';
import { type ApiClient, apiClient } from './api-client.ts';
import { type Service, startService, waitForService } from './service.ts';

export type ControlPlane = AsyncDisposable & {
  /** The folder with logs, certificates, kubeconfigs and the data of etcd. */
  readonly folder: string;
  readonly server: string;
  /** A client with the rights of a cluster administrator. */
  readonly admin: ApiClient;
  readonly adminKubeconfig: string;
  /** Makes a kubeconfig with a new token of a ServiceAccount, which must exist. */
  readonly serviceAccountKubeconfig: (namespace: string, name: string) => Promise<string>;
  /** Runs kubectl as administrator. Does not throw if it fails. */
  readonly kubectl: (...args: readonly string[]) => Promise<Finished>;
  /** Runs kubectl as administrator, and returns its output. Throws if it fails. */
  readonly kubectlMust: (...args: readonly string[]) => Promise<string>;
  /** Applies objects with `kubectl apply --server-side`, as administrator. */
  readonly apply: (...objects: readonly object[]) => Promise<string>;
  /** Waits until all CRDs are established. `kubectl wait` fails on a new one whose conditions are still null. */
  readonly waitForCrds: () => Promise<void>;
  /** Restarts the API server on the same port, with the same keys and the same etcd. */
  readonly restartApiServer: () => Promise<void>;
};

export type Reach = {
  /** The address at which other machines reach the API server. */
  readonly address: string;
  /** Further users, each with a name and a group. Their kubeconfigs are NAME.kubeconfig in the folder. */
  readonly users: Readonly<Record<string, readonly [name: string, group: string]>>;
};

const LOOPBACK = '127.0.0.1';

const TOKENS = {
  admin: ['admin', 'system:masters'],
  controllers: ['system:kube-controller-manager', ''],
  scheduler: ['system:kube-scheduler', ''],
} as const;

async function waitForCrds(admin: ApiClient): Promise<void> {
  const pending = async (): Promise<readonly unknown[]> => {
    const { items } = await admin.must<V1CustomResourceDefinitionList>('GET', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions');
    return items
      .filter((crd) => crd.status?.conditions?.find(({ type }) => type === 'Established')?.status !== 'True')
      .map(({ metadata }) => metadata?.name);
  };
  await waitForValue('the CRDs to be established', pending, ({ length }) => length === 0);
}

/** Starts a control plane in a new folder. Dispose of it with `await using`. */
export async function startControlPlane({ address, users }: Reach = { address: LOOPBACK, users: {} }): Promise<ControlPlane> {
  const missing = (['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl'] as const).filter(
    (name) => !existsSync(toolPath(name)),
  );
  if (missing.length > 0)
    throw new Error(`Cannot start a control plane without ${missing.join(', ')}: install them with node test/provision/kubernetes.mjs`);
  const folder = mkdtempSync(join(tmpdir(), 'openlake-kube-'));
  const file = (name: string): string => join(folder, name);
  mkdirSync(file('certificates'));
  const services: { etcd?: Service; server?: Service; controllers?: Service; scheduler?: Service } = {};
  const dispose = async (): Promise<void> => {
    await Promise.all([services.controllers?.stop('SIGTERM', 3000), services.scheduler?.stop('SIGTERM', 3000)]);
    await services.server?.stop('SIGTERM', 3000);
    await services.etcd?.stop('SIGTERM', 3000);
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    const [clientPort, peerPort, securePort] = await Promise.all([reservePort(), reservePort(), reservePort()]);
    const server = `https://${address}:${securePort}`;
    const tokens: Readonly<Record<string, string>> & Record<keyof typeof TOKENS, string> = writeTokens(file('tokens.csv'), {
      ...TOKENS,
      ...users,
    });
    writeServiceAccountKeys(file('service-account.key'), file('service-account.pub'));
    services.etcd = startService('etcd', {
      command: toolPath('etcd'),
      args: etcdFlags(file('etcd'), { client: `http://127.0.0.1:${clientPort}`, peer: `http://127.0.0.1:${peerPort}` }),
      logFile: file('etcd.log'),
    });
    const startServer = async (): Promise<ApiClient> => {
      const service = startService('kube-apiserver', {
        command: toolPath('kube-apiserver'),
        args: serverFlags(file, { etcd: `http://127.0.0.1:${clientPort}`, address, securePort }),
        logFile: file('kube-apiserver.log'),
      });
      services.server = service;
      return waitForService(service, async () => {
        if (!existsSync(file('certificates/apiserver.crt'))) return undefined;
        const client = apiClient({ server, ca: readFileSync(file('certificates/apiserver.crt'), 'utf8'), token: tokens.admin });
        const ready = await client.request('GET', '/readyz').catch(() => undefined);
        return ready?.status === 200 ? client : undefined;
      });
    };
    const admin = await startServer();
    const kubeconfig = (name: string, token: string): string =>
      writeKubeconfig(file(`${name}.kubeconfig`), { server, ca: admin.ca, token });
    const adminKubeconfig = kubeconfig('admin', tokens.admin);
    for (const name of Object.keys(users)) kubeconfig(name, tokens[name] ?? '');
    services.controllers = startService('kube-controller-manager', {
      command: toolPath('kube-controller-manager'),
      args: controllerFlags(file, kubeconfig('controllers', tokens.controllers)),
      logFile: file('kube-controller-manager.log'),
    });
    services.scheduler = startService('kube-scheduler', {
      command: toolPath('kube-scheduler'),
      args: schedulerFlags(kubeconfig('scheduler', tokens.scheduler)),
      logFile: file('kube-scheduler.log'),
    });
    await waitForService(services.controllers, async () => {
      const account = await admin.request('GET', '/api/v1/namespaces/default/serviceaccounts/default').catch(() => undefined);
      return account?.status === 200 ? true : undefined;
    });
    const kubectl: ControlPlane['kubectl'] = (...args) =>
      runProgram(toolPath('kubectl'), { args, env: { KUBECONFIG: adminKubeconfig, KUBECACHEDIR: file('kubectl-cache') } });
    const kubectlMust: ControlPlane['kubectlMust'] = async (...args) => {
      const finished = await kubectl(...args);
      if (finished.code !== 0) throw new Error(`kubectl ${args.join(' ')} ended with ${finished.code}:\n${finished.stderr}`);
      return finished.stdout;
    };
    let counter = 0;
    return {
      folder,
      server,
      admin,
      adminKubeconfig,
      serviceAccountKubeconfig: async (namespace, name) => {
        const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${name}/token`;
        const request = { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: { expirationSeconds: 7200 } };
        const answer = await admin.must<{ status: { token: string } }>('POST', path, { body: request });
        counter += 1;
        return kubeconfig(`${namespace}-${name}-${counter}`, answer.status.token);
      },
      kubectl,
      kubectlMust,
      apply: async (...objects) => {
        counter += 1;
        const list = file(`apply-${counter}.json`);
        writeFileSync(list, JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects }));
        return kubectlMust('apply', '--server-side', '-f', list);
      },
      waitForCrds: () => waitForCrds(admin),
      restartApiServer: async () => {
        await services.server?.stop('SIGTERM', 2000);
        await startServer();
      },
      [Symbol.asyncDispose]: dispose,
    };
  } catch (error) {
    await dispose();
    throw error;
  }
}

function etcdFlags(data: string, urls: { readonly client: string; readonly peer: string }): string[] {
  return [
    `--data-dir=${data}`,
    `--listen-client-urls=${urls.client}`,
    `--advertise-client-urls=${urls.client}`,
    `--listen-peer-urls=${urls.peer}`,
    `--initial-advertise-peer-urls=${urls.peer}`,
    `--initial-cluster=default=${urls.peer}`,
    '--unsafe-no-fsync',
    '--logger=zap',
    '--log-level=warn',
  ];
}

function serverFlags(
  file: (name: string) => string,
  at: { readonly etcd: string; readonly address: string; readonly securePort: number },
): string[] {
  return [
    `--etcd-servers=${at.etcd}`,
    `--bind-address=${at.address}`,
    `--advertise-address=${at.address}`,
    '--kubelet-preferred-address-types=InternalIP',
    `--secure-port=${at.securePort}`,
    `--cert-dir=${file('certificates')}`,
    `--token-auth-file=${file('tokens.csv')}`,
    '--authorization-mode=Node,RBAC',
    '--enable-admission-plugins=NodeRestriction',
    '--service-account-issuer=https://kubernetes.default.svc',
    `--service-account-key-file=${file('service-account.pub')}`,
    `--service-account-signing-key-file=${file('service-account.key')}`,
    '--service-cluster-ip-range=10.0.0.0/24',
    '--allow-privileged=true',
    // Kubernetes refuses a loopback address for the endpoints of a Service.
    ...(at.address === LOOPBACK ? ['--endpoint-reconciler-type=none'] : []),
    '--profiling=false',
    // No load balancer needs time to notice a restart.
    '--shutdown-delay-duration=0s',
  ];
}

/** Higher request rates. With the defaults, the default ServiceAccount appears only after ten seconds. */
function controllerFlags(file: (name: string) => string, kubeconfig: string): string[] {
  return [
    ...componentFlags(kubeconfig),
    '--use-service-account-credentials=true',
    `--service-account-private-key-file=${file('service-account.key')}`,
    `--root-ca-file=${file('certificates/apiserver.crt')}`,
    '--controllers=*',
    '--kube-api-qps=500',
    '--kube-api-burst=1000',
  ];
}

function schedulerFlags(kubeconfig: string): string[] {
  return componentFlags(kubeconfig);
}

function componentFlags(kubeconfig: string): string[] {
  return [
    `--kubeconfig=${kubeconfig}`,
    `--authentication-kubeconfig=${kubeconfig}`,
    `--authorization-kubeconfig=${kubeconfig}`,
    '--leader-elect=false',
    '--secure-port=0',
  ];
}

function writeTokens<Names extends string>(path: string, users: Readonly<Record<Names, readonly [string, string]>>): Record<Names, string> {
  const made = Object.entries<readonly [string, string]>(users).map(([name, [user, group]]) => {
    return { name, user, group, token: randomBytes(16).toString('hex') };
  });
  const lines = made.map(({ user, group, token }) => `${token},${user},${user}${group === '' ? '' : `,"${group}"`}\n`);
  writeFileSync(path, lines.join(''), { mode: 0o600 });
  return Object.fromEntries(made.map(({ name, token }) => [name, token])) as Record<Names, string>;
}

function writeServiceAccountKeys(privateFile: string, publicFile: string): void {
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(privateFile, privateKey.export({ type: 'pkcs1', format: 'pem' }), { mode: 0o600 });
  writeFileSync(publicFile, publicKey.export({ type: 'spki', format: 'pem' }));
}

/** JSON is YAML, so a kubeconfig may be JSON. */
function writeKubeconfig(path: string, access: { readonly server: string; readonly ca: string; readonly token: string }): string {
  const cluster = { server: access.server, 'certificate-authority-data': Buffer.from(access.ca).toString('base64') };
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'test', user: { token: access.token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: 'default' } }],
    'current-context': 'test',
  };
  writeFileSync(path, JSON.stringify(config, null, 1), { mode: 0o600 });
  return path;
}
