/**
 * Creates the OpenLakeBuckets in the resource file, with the same code as the operator on Kubernetes.
 *
 * They are created once the cluster is ready, and only by a start with that file. Afterwards, buckets are managed with S3 tools.
 */
import { messageOf } from '../../node/text/message-of.ts';
import type { OpenLakeCluster } from '../api/cluster.ts';
import type { ClusterSecrets } from '../desired/config.ts';
import type { AdminTls } from '../observe/pinned-connection.ts';
import { bucketKind, bucketNameOf } from '../tenants/bucket/bucket.ts';
import { createStorageClient } from '../tenants/storage-client.ts';
import type { LocalBucket } from './resource/other-documents.ts';

/** The namespace that they belong to, as that of a resource which names none. */
const NAMESPACE = 'default';

export async function makeBuckets(
  buckets: readonly LocalBucket[],
  place: {
    readonly cluster: OpenLakeCluster;
    readonly secrets: ClusterSecrets;
    readonly nodes: readonly string[];
    readonly port: number;
    readonly endpoint: string;
    readonly tls: AdminTls | undefined;
    readonly print: (line: string) => void;
  },
): Promise<void> {
  const { cluster, secrets, nodes, port, endpoint, tls, print } = place;
  const { region } = cluster.spec;
  const [keys] = secrets.credentials;
  if (keys === undefined) return;
  const storage = createStorageClient({ nodes, port, signer: { ...keys, region }, tls, nowMs: Date.now });
  const kind = bucketKind({ findRival: () => undefined });
  for (const { metadata, spec } of buckets) {
    // Nodes deliver the access log into no bucket of another namespace than the cluster's.
    const isLogTarget = bucketNameOf({ name: metadata.name, spec }) === cluster.spec.service.accessLogBucket?.split('/')[0];
    const namespace = isLogTarget ? cluster.metadata.namespace : NAMESPACE;
    const bucket = { namespace, name: metadata.name, uid: '', resourceVersion: '', finalizers: [], spec, status: {} };
    try {
      const { ready } = await kind.apply(bucket, { storage, isHome: true, endpoint, region, caBundle: undefined });
      print(ready.message);
    } catch (error) {
      print(`bucket ${metadata.name} could not be applied: ${messageOf(error)}`);
    }
  }
}
