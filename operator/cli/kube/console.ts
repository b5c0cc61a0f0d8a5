/** `kubectl openlake console`: forwards the console port and the S3 port of a cluster to 127.0.0.1, and opens a browser. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import net from 'node:net';
import type { Duplex } from 'node:stream';
import type { V1Secret } from '@kubernetes/client-node';
import { httpRequest } from '../../../node/client/http-request.ts';
import { messageOf } from '../../../node/text/message-of.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { consolePortOf } from '../../api/console.ts';
import { configSecretName, rootSecretName } from '../../desired/names.ts';
import { getObject } from '../../kube/patch.ts';
import { resources } from '../../kube/resources.ts';
import { decodeData } from '../../kube/secret-data.ts';
import { LocalError } from '../../local/local-error.ts';
import { shellWord } from '../../local/terminal-text.ts';
import { readAppliedSecrets } from '../../observe/applied-config.ts';
import { type AdminTls, adminTlsOf, connectPinned } from '../../observe/pinned-connection.ts';
import type { Access } from './access.ts';
import { findCluster } from './find-cluster.ts';
import { openTunnel, PodChooser } from './tunnel.ts';

export type ConsoleOptions = { readonly name: string | undefined; readonly opensBrowser: boolean; readonly print: (text: string) => void };

type Target = {
  readonly access: Access;
  readonly pods: PodChooser;
  readonly readTls: (() => Promise<AdminTls>) | undefined;
  readonly report: (problem: string) => void;
};

type Forward = { readonly port: number; readonly close: () => void };

/** The number of pods that are tried before a connection, or the command, fails. */
const ATTEMPTS = 3;
const TIMEOUT_MS = 30_000;

/** Runs until SIGINT or SIGTERM, and returns the exit code. Throws LocalError if the console cannot be reached. */
export async function forwardConsole(access: Access, { name, opensBrowser, print }: ConsoleOptions): Promise<number> {
  const { cluster, status } = await findCluster(access, name);
  // The S3 endpoint can use TLS before it is required.
  const requiresTls = (status?.endpoints?.admin ?? status?.endpoints?.s3)?.startsWith('https:') === true;
  const title = `cluster ${access.namespace}/${cluster.metadata.name}`;
  const port = consolePortOf(cluster.spec);
  if (port === undefined) {
    const fix = cluster.spec.console.enabled ? 'spec.console.port to a free port' : 'spec.console.enabled to true';
    throw new LocalError(`The console of ${title} is disabled: set ${fix}`);
  }
  const target: Target = {
    access,
    pods: new PodChooser(access, cluster.metadata.name),
    readTls: requiresTls ? () => readPinnedTls(access, cluster) : undefined,
    report: (problem) => print(`warning: ${problem}`),
  };
  const page = await forwardPort(target, port);
  const s3 = await forwardPort(target, cluster.spec.network.s3Port);
  try {
    if (!(await responds(page.port))) {
      throw new LocalError(`Cannot reach the console of ${title} on port ${port}: expected running nodes`);
    }
    const interrupted = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')]);
    const url = `http://127.0.0.1:${page.port}/?s3Port=${s3.port}`;
    const lines = ['Sign in with an access key. These commands print the root credentials:', '', ...credentialCommands(cluster)];
    print([`Console of ${title}: ${url}`, '', ...lines, '', 'Ctrl-C stops forwarding.'].join('\n'));
    if (opensBrowser) openBrowser(url, print);
    await interrupted;
    return 0;
  } finally {
    page.close();
    s3.close();
  }
}

/** The certificate that the operator gave the nodes. It is read for each connection, because it may be renewed meanwhile. */
async function readPinnedTls({ client, namespace }: Access, cluster: OpenLakeCluster): Promise<AdminTls> {
  const name = configSecretName(cluster);
  const secret = (await getObject(client, resources.secrets, { namespace, name })) as V1Secret;
  const tls = adminTlsOf(readAppliedSecrets(decodeData(secret.data))?.s3Tls);
  if (tls === undefined) throw new Error(`Secret ${namespace}/${name} has no S3 certificate to verify the node with`);
  return { ...tls, isRequired: true };
}

/** Listens on a free port of 127.0.0.1, and connects each client to `port` of a pod. */
async function forwardPort(target: Target, port: number): Promise<Forward> {
  const open = new Set<Duplex>();
  const server = net.createServer({ noDelay: true }, (client) => {
    open.add(client);
    client.once('close', () => open.delete(client));
    // Browsers reset connections that they no longer need.
    client.on('error', () => undefined);
    relay(client, target, port).catch((error: unknown) => {
      if (server.listening) target.report(`cannot forward port ${port}: ${messageOf(error)}`);
      client.destroy();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const close = (): void => {
    server.close();
    for (const client of open) client.destroy();
  };
  return { port: (server.address() as net.AddressInfo).port, close };
}

/** Resolves when the client's connection is closed, and rejects if the one to the pod fails. */
async function relay(client: net.Socket, target: Target, port: number): Promise<void> {
  const { pod, tunnel, remote } = await connect(target, port);
  try {
    await new Promise<void>((resolve, reject) => {
      if (client.destroyed) resolve();
      if (tunnel.errored !== null) reject(tunnel.errored);
      client.once('close', () => resolve());
      remote.on('error', (error) => (client.readableEnded ? resolve() : reject(error)));
      client.pipe(remote).pipe(client);
    });
  } catch (error) {
    target.pods.reportFailure(pod);
    throw new Error(`pod ${pod}: ${messageOf(error)}`, { cause: error });
  } finally {
    remote.destroy();
    tunnel.destroy();
  }
}

/** `remote` is the tunnel, or TLS inside it. */
async function connect({ access, pods, readTls }: Target, port: number): Promise<{ pod: string; tunnel: Duplex; remote: Duplex }> {
  const tls = await readTls?.();
  for (let attempt = 1; ; attempt += 1) {
    const pod = await pods.choose();
    let tunnel: Duplex | undefined;
    try {
      tunnel = await openTunnel(access, pod, port);
      if (tunnel.errored !== null) throw tunnel.errored;
      const secured = tls === undefined ? undefined : await connectPinned({ address: pod, port, timeoutMs: TIMEOUT_MS, tunnel }, tls);
      return { pod, tunnel, remote: secured ?? tunnel };
    } catch (error) {
      tunnel?.destroy();
      pods.reportFailure(pod);
      if (attempt === ATTEMPTS) throw new Error(`pod ${pod}: ${messageOf(error)}`, { cause: error });
    }
  }
}

async function responds(localPort: number): Promise<boolean> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const request = { signal: AbortSignal.timeout(TIMEOUT_MS), maximumBytes: 2 ** 20 };
    // The relay has printed the reason.
    const response = await httpRequest(`http://127.0.0.1:${localPort}/settings.json`, request).catch(() => undefined);
    if (response?.status === 200) return true;
  }
  return false;
}

function credentialCommands({ metadata, spec }: OpenLakeCluster): string[] {
  const generated = { name: rootSecretName(metadata), accessKeyKey: 'accessKey', secretKeyKey: 'secretKey' };
  const { name, accessKeyKey, secretKeyKey } = spec.credentials.root?.[0]?.secretRef ?? generated;
  return [accessKeyKey, secretKeyKey].map((key) => {
    const template = shellWord(`{{index .data "${key}" | base64decode | println}}`);
    return `  kubectl -n ${metadata.namespace} get secret ${shellWord(name)} -o go-template=${template}`;
  });
}

function openBrowser(url: string, print: (text: string) => void): void {
  const program = process.platform === 'darwin' ? 'open' : 'xdg-open';
  // Detached, so that Ctrl-C does not end the browser.
  const child = spawn(program, [url], { stdio: 'ignore', detached: true });
  child.once('error', () => print(`Cannot run ${program}: open the URL in a browser`));
  child.unref();
}
