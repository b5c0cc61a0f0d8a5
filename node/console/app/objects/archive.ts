/** A selection as a ZIP archive. It is handed to the browser only when it is complete, so a failure leaves no file. */
import { GetObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import { makeZip } from 'client-zip';
import { messageOf } from '../../../text/message-of.ts';
import { countOf, formatBytes } from '../ui/format.ts';
import { archivePaths } from './archive-paths.ts';
import type { Entry } from './listing.ts';
import { contentsOf } from './removal.ts';

/** A page can write to a file only in some browsers, and only over HTTPS, so the archive must fit in the browser's storage for blobs. */
const MAX_ARCHIVE_BYTES = 1024 ** 3;
const MAX_ARCHIVE_OBJECTS = 10_000;
/** Objects up to this size are read ahead, because their time goes into round trips. */
const SMALL_BYTES = 1024 ** 2;
const READ_AHEAD = 4;
/** How much the page holds before it passes it to the browser's storage. */
const PART_BYTES = 16 * 1024 ** 2;

/** `prefix`: the open folder, which the paths leave out. */
export type Selection = { readonly bucket: string; readonly prefix: string; readonly selected: readonly Entry[] };
export type Member = Entry & { readonly path: string; readonly sizeBytes: number; readonly isRenamed: boolean };
type Control = { readonly s3: S3Client; readonly bucket: string; readonly signal: AbortSignal };

const tooLarge = (limit: string): Error =>
  new Error(`The selection has more than ${limit}, the limit of an archive. Select less, or use an S3 client as on the Connect tab.`);

/** Stops at the first page of the listing that exceeds a limit. */
export async function listMembers({ s3, signal }: Control, { bucket, prefix, selected }: Selection): Promise<readonly Member[]> {
  const entries: Entry[] = [];
  let bytes = 0;
  for await (const page of contentsOf({ s3, bucket }, selected, false)) {
    signal.throwIfAborted();
    entries.push(...page);
    bytes += page.reduce((sum, { sizeBytes = 0 }) => sum + sizeBytes, 0);
    if (bytes > MAX_ARCHIVE_BYTES) throw tooLarge(formatBytes(MAX_ARCHIVE_BYTES));
    if (entries.length > MAX_ARCHIVE_OBJECTS) throw tooLarge(countOf(MAX_ARCHIVE_OBJECTS, 'object'));
  }
  if (entries.length === 0) throw new Error('The selection has no objects any more.');
  const named = entries.map(({ key, sizeBytes }) => ({ name: key.slice(prefix.length), isFolder: key.endsWith('/') && sizeBytes === 0 }));
  const paths = archivePaths(named);
  return entries.map((entry, index) => ({
    ...entry,
    sizeBytes: entry.sizeBytes ?? 0,
    path: paths[index] ?? '',
    isRenamed: paths[index] !== named[index]?.name,
  }));
}

async function* bytesOf({ s3, bucket, signal }: Control, { key, etag, sizeBytes }: Member): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  try {
    // Otherwise the browser would decompress an object that has a Content-Encoding.
    const command = new GetObjectCommand({ Bucket: bucket, Key: key, IfMatch: etag, ResponseContentEncoding: 'identity' });
    const reader = (await s3.send(command, { abortSignal: signal })).Body?.transformToWebStream().getReader();
    let received = 0;
    for (let read = await reader?.read(); read?.done === false; read = await reader?.read()) {
      const chunk = read.value as Uint8Array<ArrayBuffer>;
      received += chunk.length;
      yield chunk;
    }
    if (received !== sizeBytes) throw new Error(`Received ${countOf(received, 'byte')}, expected ${countOf(sizeBytes, 'byte')}.`);
  } catch (cause) {
    const isChanged = cause instanceof Error && cause.name === 'PreconditionFailed';
    throw new Error(`${key} could not be read: ${isChanged ? 'It has changed since it was listed.' : messageOf(cause)}`, { cause });
  }
}

async function* inputsOf(control: Control, members: readonly Member[]) {
  const ahead = new Map<Member, Promise<readonly Uint8Array[]>>();
  for (const [index, member] of members.entries()) {
    for (const next of members.slice(index, index + READ_AHEAD)) {
      if (next.sizeBytes > SMALL_BYTES || next.path.endsWith('/') || ahead.has(next)) continue;
      const read = Array.fromAsync(bytesOf(control, next));
      // It is reported in its turn.
      read.catch(() => undefined);
      ahead.set(next, read);
    }
    const entry = { name: member.path, lastModified: member.modified };
    const chunks = await ahead.get(member);
    ahead.delete(member);
    if (member.path.endsWith('/')) yield entry;
    else yield { ...entry, input: chunks === undefined ? bytesOf(control, member) : replay(chunks) };
  }
}

async function* replay(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

/** A browser that has no room for a blob tells only when it is read. */
async function stored(parts: BlobPart[]): Promise<Blob> {
  const blob = new Blob(parts, { type: 'application/zip' });
  await blob
    .slice(-1)
    .arrayBuffer()
    .catch((cause: unknown) => {
      throw new Error('The browser has no room for the archive. Select less.', { cause });
    });
  return blob;
}

/** Without compression, which would save little on tensors, images and Parquet files. */
export async function buildArchive(control: Control, members: readonly Member[], onWritten: (bytes: number) => void): Promise<Blob> {
  const reader = makeZip(inputsOf(control, members)).getReader();
  const parts: Blob[] = [];
  const chunks: Uint8Array<ArrayBuffer>[] = [];
  let written = 0;
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    chunks.push(read.value as Uint8Array<ArrayBuffer>);
    written += read.value.length;
    onWritten(written);
    if (written > (parts.length + 1) * PART_BYTES) parts.push(await stored(chunks.splice(0)));
  }
  return await stored([...parts, ...chunks]);
}
