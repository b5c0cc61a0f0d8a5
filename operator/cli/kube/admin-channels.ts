/** Authenticated requests to the admin ports of a cluster's pods, through port forwarding. */
import http from 'node:http';
import type { Duplex } from 'node:stream';
import type { V1Secret } from '@kubernetes/client-node';
import type { Channel } from '../../../node/benchmark/members.ts';
import { httpRequest } from '../../../node/client/http-request.ts';
import { messageOf } from '../../../node/text/message-of.ts';
import type { MemberStatus } from '../../api/status.ts';
import { configSecretName } from '../../desired/names.ts';
import { getObject } from '../../kube/patch.ts';
import { resources } from '../../kube/resources.ts';
import { decodeData } from '../../kube/secret-data.ts';
import { LocalError } from '../../local/local-error.ts';
import { readAppliedSecrets } from '../../observe/applied-config.ts';
import { type AdminTls, adminTlsOf, connectPinned } from '../../observe/pinned-connection.ts';
import type { ObservedPod } from '../../plan/snapshot.ts';
import type { Access } from './access.ts';
import { listStoragePods, openTunnel, TunnelDenied } from './tunnel.ts';

const HANDSHAKE_TIMEOUT_MS = 30_000;

/** Keeps tunnels open between requests, because each new one is a request to the API server. */
class TunnelAgent extends http.Agent {
  readonly #open: () => Promise<Duplex>;

  constructor(open: () => Promise<Duplex>) {
    super({ keepAlive: true });
    this.#open = open;
  }

  override createConnection(_options: unknown, done?: (error: Error | null, stream: Duplex) => void): undefined {
    this.#open().then(
      (stream) => done?.(null, stream),
      (error: unknown) => (done as (error: unknown) => void)(error),
    );
  }
}

/** An agent calls these on a connection that it keeps, and only sockets have them. */
const SOCKET_METHODS = Object.fromEntries(['setKeepAlive', 'setTimeout', 'ref', 'unref'].map((name) => [name, () => undefined]));

async function connect(access: Access, pod: ObservedPod, tls: AdminTls | undefined): Promise<Duplex> {
  const { name, adminPort } = pod;
  const tunnel = await openTunnel(access, name, adminPort);
  if (tunnel.errored !== null) throw tunnel.errored;
  if (tls === undefined) return Object.assign(tunnel, SOCKET_METHODS);
  try {
    const secured = await connectPinned({ address: name, port: adminPort, timeoutMs: HANDSHAKE_TIMEOUT_MS, tunnel }, tls);
    if (secured !== undefined) return secured.once('close', () => tunnel.destroy());
  } catch (error) {
    tunnel.destroy();
    throw error;
  }
  // TLS is being enabled, and this node does not have it yet.
  tunnel.destroy();
  return await connect(access, pod, undefined);
}

function sender(agent: http.Agent, token: string): Channel['send'] {
  return async ({ route, body, timeoutMs }) => {
    const headers = { authorization: `Bearer ${token}`, ...(body !== undefined && { 'content-type': 'application/json' }) };
    const request = { headers, connection: agent, ...(body !== undefined && { method: 'POST', body }) };
    // A request that still waits for its tunnel does not notice its signal.
    const signal = AbortSignal.timeout(timeoutMs);
    const expired = new Promise<never>((_, reject) =>
      signal.addEventListener('abort', () => reject(new Error(`no response within ${timeoutMs / 1000} s`))),
    );
    try {
      const response = await Promise.race([expired, httpRequest(`http://localhost${route}`, { ...request, signal })]);
      return { status: response.status, text: response.body };
    } catch (error) {
      if (error instanceof TunnelDenied) throw new LocalError(`Cannot forward a port: ${error.message}`);
      return { status: 0, text: messageOf(error) };
    }
  };
}

type Cluster = { readonly metadata: { readonly name: string } };

/** One channel for each member, which connects when it is first used. Throws LocalError, as does a channel that may not forward ports. */
export async function adminChannels(access: Access, cluster: Cluster, members: readonly MemberStatus[]): Promise<Channel[]> {
  const { client, namespace } = access;
  const secretName = configSecretName(cluster);
  const secret = (await getObject(client, resources.secrets, { namespace, name: secretName })) as V1Secret;
  const applied = readAppliedSecrets(decodeData(secret.data));
  if (applied === undefined) throw new LocalError(`Secret ${namespace}/${secretName} has no admin token`);
  const pods = await listStoragePods(access, cluster.metadata.name);
  const tls = adminTlsOf(applied.s3Tls);
  return members.map(({ nodeName }): Channel => {
    const pod = pods.find((candidate) => candidate.nodeName === nodeName);
    if (pod === undefined) return { label: nodeName, send: async () => ({ status: 0, text: 'its pod is not running' }) };
    return { label: nodeName, send: sender(new TunnelAgent(() => connect(access, pod, tls)), applied.adminToken) };
  });
}
