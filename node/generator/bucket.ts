/** Creates and empties the bucket of a benchmark, as the root user on this node's own S3 port. */
import type { NodeState } from '../admin/node-state.ts';
import { AwsError, type AwsRequest, parseResponse, sendSigned } from '../client/aws-client.ts';
import type { Signer } from '../client/sign-request.ts';
import type { NodeConfig } from '../config/schema.ts';
import { wallMs } from '../engine/clock.ts';
import { uriEncode } from '../text/escape.ts';
import type { XmlElement } from '../xml/reader.ts';
import { buildXml } from '../xml/writer.ts';
import { ownEndpoint } from './profile.ts';

const TIMEOUT_MS = 60_000;

export function rootSigner({ credentials: [root], cluster }: NodeConfig): Signer {
  return { accessKey: root?.access_key ?? '', secretKey: root?.secret_key ?? '', region: cluster.region };
}

async function send(state: NodeState, request: AwsRequest): Promise<XmlElement> {
  const config = state.config();
  const origin = `${state.s3Tls() === undefined ? 'http' : 'https'}://${ownEndpoint(config)}`;
  // The address is this process's own, and its certificate need not name it.
  const transport = { rejectUnauthorized: false, idleTimeoutMs: TIMEOUT_MS };
  return parseResponse((await sendSigned(request, { origin, signer: rootSigner(config), nowMs: wallMs(), ...transport })).body);
}

async function unless(code: string, request: Promise<unknown>): Promise<void> {
  await request.catch((error: unknown) => {
    if (!(error instanceof AwsError) || error.code !== code) throw error;
  });
}

export function createBucket(state: NodeState, bucket: string): Promise<void> {
  return unless('BucketAlreadyOwnedByYou', send(state, { method: 'PUT', path: `/${bucket}` }));
}

async function abortUploads(state: NodeState, { bucket, prefix }: Place): Promise<void> {
  for (;;) {
    const uploads = (await send(state, { method: 'GET', path: `/${bucket}`, query: `prefix=${uriEncode(prefix)}&uploads=` })).all('Upload');
    if (uploads.length === 0) return;
    for (const upload of uploads) {
      const path = `/${bucket}/${(upload.text('Key') ?? '').split('/').map(uriEncode).join('/')}`;
      await unless('NoSuchUpload', send(state, { method: 'DELETE', path, query: `uploadId=${uriEncode(upload.text('UploadId') ?? '')}` }));
    }
  }
}

async function deleteObjects(state: NodeState, { bucket, prefix }: Place): Promise<void> {
  // Starting over would pass the tombstones of all earlier pages.
  for (let after = ''; ;) {
    const query = `list-type=2&prefix=${uriEncode(prefix)}${after && `&start-after=${uriEncode(after)}`}`;
    const keys = (await send(state, { method: 'GET', path: `/${bucket}`, query })).texts('Key');
    if (keys.length === 0) return;
    const body = buildXml('Delete', { Quiet: true, Object: keys.map((Key) => ({ Key })) });
    const [failure] = (await send(state, { method: 'POST', path: `/${bucket}`, query: 'delete=', body })).all('Error');
    if (failure !== undefined) throw new Error(`cannot delete ${failure.text('Key')}: ${failure.text('Message')}`);
    after = keys.at(-1) ?? '';
  }
}

type Place = { readonly bucket: string; readonly prefix: string };

/** Deletes the uploads and objects below a prefix. With the empty prefix, also the bucket. */
export function removeAll(state: NodeState, place: Place): Promise<void> {
  const remove = async (): Promise<void> => {
    await abortUploads(state, place);
    await deleteObjects(state, place);
    if (place.prefix === '') await send(state, { method: 'DELETE', path: `/${place.bucket}` });
  };
  return unless('NoSuchBucket', remove());
}
