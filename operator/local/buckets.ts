/**
 * Creates the OpenLakeBuckets in the resource file, with the same code as the operator on Kubernetes.
 *
 * They are created once the cluster is ready, and only by a start with that file. Afterwards, buckets are managed with S3 tools.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../node/text/message-of.ts';
import type { OpenLakeCluster } from '../api/cluster.ts';
import type { ClusterSecrets } from '../desired/config.ts';
import type { AdminTls } from '../observe/pinned-connection.ts';
import { beginBucket } from '../tenants/bucket/bucket.ts';
import { bucketNameOf } from '../tenants/members.ts';
import { createStorageClient } from '../tenants/storage-client.ts';
import { BUCKET_NAMESPACE, type LocalBucket } from './resource/other-documents.ts';

/** How long a start waits for its links. They are then retried in the background, until the cluster stops. */
const LINK_WAIT_MS = 10_000;
const RETRY_MS = 2_000;

export async function makeBuckets(
  buckets: readonly LocalBucket[],
  place: {
    readonly cluster: OpenLakeCluster;
    readonly secrets: ClusterSecrets;
    readonly nodes: readonly string[];
    readonly port: number;
    readonly tls: AdminTls | undefined;
    readonly stop: AbortSignal;
    readonly print: (line: string) => void;
  },
): Promise<void> {
  const { cluster, secrets, nodes, port, tls, stop, print } = place;
  const { region } = cluster.spec;
  const [keys] = secrets.credentials;
  if (keys === undefined) return;
  const storage = createStorageClient({ nodes, port, signer: { ...keys, region }, tls, nowMs: Date.now });
  const shared = { storage, isHome: true, tokens: new Map<string, string>(), record: () => undefined };
  const apply = async ({ metadata, spec }: LocalBucket): Promise<{ readonly message: string; readonly isFinal: boolean }> => {
    const name = bucketNameOf({ name: metadata.name, spec });
    // Nodes deliver the access log into no bucket of another namespace than the cluster's.
    const isLogTarget = name === cluster.spec.service.accessLogBucket?.split('/')[0];
    const namespace = isLogTarget ? cluster.metadata.namespace : BUCKET_NAMESPACE;
    const bucket = { namespace, name: metadata.name, uid: '', spec, status: {} };
    try {
      const { ready } = await (await beginBucket({ ...shared, bucket, name, nowMs: Date.now() })).finish();
      const isFinal = ready.reason !== 'RemoteUnavailable';
      const prefix = ready.status === true ? '' : `bucket ${metadata.name}: `;
      return { message: `${prefix}${ready.message}${isFinal ? '' : '\nthe link is retried in the background'}`, isFinal };
    } catch (error) {
      return { message: `bucket ${metadata.name} could not be applied: ${messageOf(error)}`, isFinal: true };
    }
  };
  const retry = async (bucket: LocalBucket): Promise<void> => {
    while (await sleep(RETRY_MS, true, { signal: stop, ref: false }).catch(() => false)) {
      const { message, isFinal } = await apply(bucket);
      if (isFinal) return stop.aborted ? undefined : print(message);
    }
  };
  const linking: Promise<void>[] = [];
  for (const bucket of buckets) {
    const attempt = apply(bucket).then(({ message, isFinal }) => {
      print(message);
      if (!isFinal) void retry(bucket);
    });
    if (bucket.spec.remote === undefined) await attempt;
    else linking.push(attempt);
  }
  const isLate = await Promise.race([Promise.all(linking).then(() => false), sleep(LINK_WAIT_MS, true, { ref: false })]);
  if (isLate) print('a remote does not respond yet; linking continues in the background');
}
