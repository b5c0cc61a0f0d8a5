/** Uploads, downloads and restores single objects of any size. */
import {
  AbortMultipartUploadCommand,
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateMultipartUploadCommand,
  type CreateMultipartUploadCommandInput,
  type DeleteObjectTaggingCommand,
  GetObjectTaggingCommand,
  HeadObjectCommand,
  PutObjectCommand,
  type PutObjectTaggingCommand,
  type S3Client,
  UploadPartCommand,
  UploadPartCopyCommand,
} from '@aws-sdk/client-s3';
import { uriEncode } from '../../../text/escape.ts';
import { messageOf } from '../../../text/message-of.ts';
import { type Api, objectPath } from '../api/api.ts';
import { notifyError } from '../ui/dialogs.tsx';
import { formatBytes } from '../ui/format.ts';
import { attachmentOf, keyProblem } from './keys.ts';
import { mapConcurrently, type Part, partsOf } from './parts.ts';

/** Browsers open six connections to a host. The rest stay free for the page. */
export const CONCURRENT_REQUESTS = 4;
const UPLOAD_PART_BYTES = 8 * 1024 ** 2;
/** A part is read into memory, and parts grow with the file. */
const MAX_UPLOAD_BYTES = 5 * 1024 ** 4;
const MAX_COPY_BYTES = 5 * 1024 ** 3;
const COPY_PART_BYTES = 512 * 1024 ** 2;
const DOWNLOAD_LINK_SECONDS = 60;

export type ObjectName = { readonly bucket: string; readonly key: string };
export type FileUpload = ObjectName & { readonly file: File; readonly mayReplace: boolean };

type UploadControl = {
  readonly signal: AbortSignal;
  readonly onSent: (bytes: number) => void;
  /** Runs a request when a connection is free. */
  readonly inTurn: <Result>(request: () => Promise<Result>) => Promise<Result>;
};

type Multipart = {
  readonly input: CreateMultipartUploadCommandInput;
  readonly parts: readonly Part[];
  readonly sendPart: (part: Part, uploadId: string | undefined) => Promise<Pick<CompletedPart, 'ETag' | 'ChecksumCRC32'> | undefined>;
  readonly ifNoneMatch?: string | undefined;
  readonly signal?: AbortSignal;
};

class WriteDeclined extends Error {}
/** A write that failed or was cancelled, and may still have left an object or parts. */
export class UncertainOutcome extends Error {}

const hasCode = (error: unknown, code: string): boolean => error instanceof Error && error.name === code;

/** For the request that stores an object. The SDK repeats one whose response was lost, although the node may have completed it. */
function rethrowIfRepeated(cause: Error & { readonly $metadata?: { readonly attempts?: number } }): never {
  if ((cause.$metadata?.attempts ?? 1) === 1) throw cause;
  const problem = hasCode(cause, 'PreconditionFailed') ? 'An object with this key exists.' : cause.message;
  throw new UncertainOutcome(`${problem} An earlier attempt may have stored this one.`, { cause });
}

type Write = PutObjectCommand | CompleteMultipartUploadCommand | PutObjectTaggingCommand | DeleteObjectTaggingCommand;

/** A cache bucket acknowledges a write that it does not store, and tells so only in a header, which the SDK drops. */
export function requireStored<Command extends Write>(command: Command): Command {
  (command as PutObjectCommand).middlewareStack.add(
    (next) => async (request) => {
      const result = await next(request);
      const { headers } = result.response as { readonly headers: Readonly<Record<string, string>> };
      if (headers['x-openlake-cache-write'] !== 'declined') return result;
      throw new WriteDeclined(
        'The cache did not store it, and the key is now absent. It may be too large or have no room, or its drive may be unavailable.',
      );
    },
    { step: 'initialize' },
  );
  return command;
}

async function writeInParts(s3: S3Client, { input, parts, sendPart, ifNoneMatch, signal }: Multipart): Promise<void> {
  // This request is not cancelled, because the abort needs its upload ID.
  const { UploadId } = await s3.send(
    new CreateMultipartUploadCommand({ ...input, ChecksumAlgorithm: 'CRC32', ChecksumType: 'FULL_OBJECT' }),
  );
  const upload = { Bucket: input.Bucket, Key: input.Key, UploadId };
  try {
    const Parts = await mapConcurrently(parts, CONCURRENT_REQUESTS, async (part) => {
      const sent = await sendPart(part, UploadId);
      return { PartNumber: part.number, ETag: sent?.ETag, ChecksumCRC32: sent?.ChecksumCRC32 };
    });
    signal?.throwIfAborted();
    const completion = new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts }, IfNoneMatch: ifNoneMatch });
    await s3.send(requireStored(completion)).catch(rethrowIfRepeated);
  } catch (error) {
    // A declined upload is over.
    if (error instanceof WriteDeclined) throw error;
    await s3.send(new AbortMultipartUploadCommand(upload)).catch((cause: unknown) => {
      if (hasCode(cause, 'NoSuchUpload') || hasCode(cause, 'NoSuchBucket')) return;
      const problem = signal?.aborted === true ? 'Cancelled.' : messageOf(error);
      throw new UncertainOutcome(`${problem} Its parts could not be removed, and use space until the upload is aborted.`, { cause });
    });
    throw error;
  }
}

/** The SDK adds a CRC32 to each request. Without `mayReplace`, an existing key fails with PreconditionFailed. */
export async function uploadFile(
  s3: S3Client,
  { bucket, key, file, mayReplace }: FileUpload,
  { signal, onSent, inTurn }: UploadControl,
): Promise<void> {
  const problem = keyProblem(key);
  if (problem !== undefined) throw new Error(problem);
  if (file.size > MAX_UPLOAD_BYTES)
    throw new Error(`The file has ${formatBytes(file.size)}, but the console uploads at most ${formatBytes(MAX_UPLOAD_BYTES)}.`);
  const target = { Bucket: bucket, Key: key };
  const input = { ...target, ContentType: file.type || 'application/octet-stream' };
  const ifNoneMatch = mayReplace ? undefined : '*';
  const options = { abortSignal: signal };
  const send = <Result>(blob: Blob, request: (body: Uint8Array) => Promise<Result>): Promise<Result> =>
    inTurn(async () => {
      signal.throwIfAborted();
      const result = await request(new Uint8Array(await blob.arrayBuffer()));
      onSent(blob.size);
      return result;
    });
  if (file.size <= UPLOAD_PART_BYTES) {
    await send(file, async (Body) => {
      signal.throwIfAborted();
      const command = new PutObjectCommand({ ...input, Body, ChecksumAlgorithm: 'CRC32', IfNoneMatch: ifNoneMatch });
      await s3.send(requireStored(command), options).catch((cause: Error) => {
        if (!signal.aborted) rethrowIfRepeated(cause);
        throw new UncertainOutcome('Cancelled while it was being sent. It may have been stored.', { cause });
      });
    });
    return;
  }
  const sendPart: Multipart['sendPart'] = ({ number, start, end }, UploadId) =>
    send(file.slice(start, end), (Body) =>
      s3.send(new UploadPartCommand({ ...target, UploadId, PartNumber: number, Body, ChecksumAlgorithm: 'CRC32' }), options),
    );
  await writeInParts(s3, { input, parts: partsOf(file.size, UPLOAD_PART_BYTES), sendPart, ifNoneMatch, signal });
}

/** Copies a version over the current one, with its metadata, tags and encryption. */
export async function restoreVersion(s3: S3Client, { bucket, key }: ObjectName, versionId: string): Promise<void> {
  const target = { Bucket: bucket, Key: key };
  const source = { ...target, VersionId: versionId };
  const CopySource = `${objectPath(bucket, key)}?versionId=${uriEncode(versionId)}`;
  const head = await s3.send(new HeadObjectCommand(source));
  const { ContentLength: sizeBytes = 0, ServerSideEncryption, SSEKMSKeyId, StorageClass, WebsiteRedirectLocation } = head;
  const notCopied = { ...target, ServerSideEncryption, SSEKMSKeyId, StorageClass, WebsiteRedirectLocation };
  if (sizeBytes <= MAX_COPY_BYTES) {
    await s3.send(new CopyObjectCommand({ ...notCopied, CopySource }));
    return;
  }
  const { TagSet: tags = [] } = (head.TagCount ?? 0) > 0 ? await s3.send(new GetObjectTaggingCommand(source)) : {};
  const Tagging = tags.map(({ Key = '', Value = '' }) => `${uriEncode(Key)}=${uriEncode(Value)}`).join('&') || undefined;
  const { ContentType, ContentEncoding, ContentDisposition, ContentLanguage, CacheControl, Expires, Metadata } = head;
  await writeInParts(s3, {
    input: { ...notCopied, ContentType, ContentEncoding, ContentDisposition, ContentLanguage, CacheControl, Expires, Metadata, Tagging },
    parts: partsOf(sizeBytes, COPY_PART_BYTES),
    sendPart: async ({ number, start, end }, UploadId) => {
      const input = { ...target, UploadId, PartNumber: number, CopySource, CopySourceRange: `bytes=${start}-${end - 1}` };
      return (await s3.send(new UploadPartCopyCommand(input))).CopyPartResult;
    },
  });
}

export function downloadUrl(api: Api, { bucket, key }: ObjectName, seconds: number, versionId?: string): string {
  const version = versionId === undefined ? [] : [['versionId', versionId] as const];
  return api.presign(bucket, key, seconds, [['response-content-disposition', attachmentOf(key)], ...version]);
}

/** In a new tab, so that neither an error response nor the navigation can end the page and its uploads. */
export function download(api: Api, name: ObjectName, versionId?: string): void {
  try {
    const href = downloadUrl(api, name, DOWNLOAD_LINK_SECONDS, versionId);
    Object.assign(document.createElement('a'), { href, target: '_blank', rel: 'noreferrer' }).click();
  } catch (error) {
    notifyError('Nothing was downloaded', error);
  }
}
