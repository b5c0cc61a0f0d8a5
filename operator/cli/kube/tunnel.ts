/** TCP connections to the pods of a cluster through the API server, as `kubectl port-forward` makes them. */
import { Duplex, PassThrough, Writable } from 'node:stream';
import { PortForward, type V1Pod } from '@kubernetes/client-node';
import { isNotFound, unless } from '../../kube/errors.ts';
import { getObject } from '../../kube/patch.ts';
import { resourcePath, resources } from '../../kube/resources.ts';
import { observePod } from '../../observe/pods.ts';
import type { ObservedPod } from '../../plan/snapshot.ts';
import type { Access } from './access.ts';

/** The part of the library's WebSocket that is used here. */
type Channel = {
  send: (data: Buffer, sent: (error?: Error) => void) => void;
  pause: () => void;
  resume: () => void;
  close: () => void;
  terminate: () => void;
  once: (event: 'close', listener: () => void) => void;
};

/** The first byte of a message selects the stream. This one carries the data of the first port. */
const DATA_STREAM = Buffer.of(0);

/** The user may not forward ports. */
export class TunnelDenied extends Error {}

/** Rejects if the API server refuses. If the pod refuses, the stream fails with the kubelet's message. */
export async function openTunnel({ config, namespace }: Access, pod: string, port: number): Promise<Duplex> {
  let channel: Channel | undefined;
  // The library ignores backpressure in both directions, so a large object would be buffered in memory.
  const tunnel = new Duplex({
    read: () => channel?.resume(),
    // Sending fails only if the channel is closing, which ends the stream. Data that has arrived must still be read.
    write: (chunk: Buffer, _encoding, done) => channel?.send(Buffer.concat([DATA_STREAM, chunk]), () => done()),
    final: (done) => {
      channel?.close();
      done();
    },
    destroy: (error, done) => {
      channel?.terminate();
      done(error);
    },
  });
  // The kubelet may report an error before the caller listens. It finds that one in `errored`.
  tunnel.on('error', () => undefined);
  const output = sink((chunk) => {
    if (!tunnel.push(chunk)) channel?.pause();
  });
  const errors = sink((chunk) => tunnel.destroy(new Error(chunk.toString())));
  try {
    channel = (await new PortForward(config).portForward(namespace, pod, [port], output, errors, new PassThrough())) as Channel;
  } catch (event) {
    // The library rejects with the WebSocket's event, which is not an Error.
    const { message } = event as { readonly message?: string };
    if (message?.endsWith('403') !== true) throw new Error(message, { cause: event });
    throw new TunnelDenied(`${message}: expected the permissions get and create on pods/portforward`, { cause: event });
  }
  if (tunnel.destroyed) channel.terminate();
  channel.once('close', () => tunnel.push(null));
  return tunnel;
}

function sink(onData: (chunk: Buffer) => void): Writable {
  return new Writable({
    write: (chunk: Buffer, _encoding, done) => {
      if (chunk.length > 0) onData(chunk);
      done();
    },
  });
}

/** Those that run and are not being deleted. */
export async function listStoragePods({ client, namespace }: Access, cluster: string): Promise<ObservedPod[]> {
  const labelSelector = `app.kubernetes.io/name=openlake,app.kubernetes.io/instance=${cluster}`;
  const list = await client.request({ method: 'GET', path: resourcePath(resources.pods, { namespace }), query: { labelSelector } });
  return (list as { readonly items: readonly V1Pod[] }).items
    .map((pod) => observePod(pod))
    .filter((pod) => pod.running && pod.deletedAtMs === undefined);
}

/** Chooses the pod for new connections: the same one until it is gone, is not ready, or fails. */
export class PodChooser {
  readonly #access: Access;
  readonly #cluster: string;
  readonly #failures = new Map<string, number>();
  #current: string | undefined;

  constructor(access: Access, cluster: string) {
    this.#access = access;
    this.#cluster = cluster;
  }

  /** If no pod is ready, one that runs: its console says what is wrong. Throws if none runs. */
  async choose(): Promise<string> {
    const current = this.#current;
    if (current !== undefined && (await this.#isReady(current))) return current;
    const { namespace } = this.#access;
    const pods = await listStoragePods(this.#access, this.#cluster);
    const failures = (name: string): number => this.#failures.get(name) ?? 0;
    const [best] = pods.toSorted((left, right) => Number(right.ready) - Number(left.ready) || failures(left.name) - failures(right.name));
    if (best === undefined) throw new Error(`no pod is running: see kubectl openlake status ${this.#cluster} -n ${namespace}`);
    this.#current = best.name;
    return best.name;
  }

  /** Makes the next choice prefer another pod. */
  reportFailure(pod: string): void {
    this.#failures.set(pod, (this.#failures.get(pod) ?? 0) + 1);
    if (this.#current === pod) this.#current = undefined;
  }

  async #isReady(name: string): Promise<boolean> {
    const { client, namespace } = this.#access;
    const found = await unless([isNotFound], getObject(client, resources.pods, { namespace, name }));
    const pod = found && observePod(found as V1Pod);
    return pod?.ready === true && pod.deletedAtMs === undefined;
  }
}
