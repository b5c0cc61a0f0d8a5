/** Runs in a worker while the main thread, which is the control plane, does nothing: sends one request and says how it ended. */
import { parentPort, workerData } from 'node:worker_threads';
import { GetObjectCommand, ListBucketsCommand, S3Client } from '@aws-sdk/client-s3';

export type SilentOrder = {
  readonly endpoint: string;
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** Whether it sends only after another request has ended. */
  readonly isLate: boolean;
  /** ready: as a kubelet asks. */
  readonly operation: 'list' | 'get' | 'ready';
  /** Two numbers: 1 once all workers are ready, and how many requests have ended, for a main thread that blocks its event loop. */
  readonly shared: SharedArrayBuffer;
};
export type SilentResult = { readonly status: number; readonly code: string | undefined; readonly retryAfter: string | undefined };

const order = workerData as SilentOrder;
const client = new S3Client({
  endpoint: order.endpoint,
  region: 'us-east-1',
  forcePathStyle: true,
  credentials: order.credentials,
  maxAttempts: 1,
});
const shared = new Int32Array(order.shared);
// oxlint-disable-next-line unicorn/require-post-message-target-origin -- a worker's port has no origin
parentPort?.postMessage('ready');
Atomics.wait(shared, 0, 0);
if (order.isLate) Atomics.wait(shared, 1, 0);
const command = order.operation === 'list' ? new ListBucketsCommand({}) : new GetObjectCommand({ Bucket: 'bucket', Key: 'key' });
let status: number;
let code: string | undefined;
let retryAfter: string | undefined;
try {
  if (order.operation === 'ready') status = (await fetch(`${order.endpoint}/-/ready`)).status;
  else {
    const reply = await client.send(command as GetObjectCommand);
    await reply.Body?.transformToByteArray();
    status = reply.$metadata.httpStatusCode ?? 0;
  }
} catch (error) {
  const { name, $response, $metadata } = error as {
    readonly name: string;
    readonly $response?: { readonly headers: Record<string, string> };
    readonly $metadata?: { readonly httpStatusCode?: number };
  };
  status = $metadata?.httpStatusCode ?? 0;
  code = name;
  retryAfter = $response?.headers['retry-after'];
}
// oxlint-disable-next-line unicorn/require-post-message-target-origin -- a worker's port has no origin
parentPort?.postMessage({ status, code, retryAfter } satisfies SilentResult);
Atomics.add(shared, 1, 1);
Atomics.notify(shared, 1);
