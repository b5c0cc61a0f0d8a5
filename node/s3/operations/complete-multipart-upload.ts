/** CompleteMultipartUpload: assembles the listed parts, in order, into the object. */
import { EngineError, unless } from '../../engine/errors.ts';
import { CHECKSUM_ALGORITHMS, type ChecksumKind, type ChecksumType } from '../../engine/list-page.ts';
import { ALL_PARTS, type Checksum, type Condition, type ObjectHead, type PartList, type UploadPlace } from '../../engine/primitives.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { replaceUnprintable } from '../../xml/writer.ts';
import { S3Error } from '../errors.ts';
import { objectSize } from '../objects/outcomes.ts';
import { uploadOf } from '../objects/upload.ts';
import { locationOf } from '../objects/url.ts';
import type { Operation } from '../operation.ts';
import { checksumElements, readCompletionChecksum, readPartChecksum } from '../request/checksum.ts';
import { lacksCustomerKey } from '../request/notes.ts';
import { versionHeader } from '../request/version-id.ts';
import { TEXT, texts, xmlDocument } from '../request/xml-schema.ts';
import { type S3Service, xmlReply } from '../service.ts';
import { cacheWriteHeader } from '../settings/cache.ts';
import { encryptionHeaders } from '../settings/encryption.ts';

/** Repeatable, because several checksums in one part have an error of their own. */
const CHECKSUMS = Object.fromEntries(CHECKSUM_ALGORITHMS.map((name) => [`Checksum${name}`, [TEXT] as const]));
/** Some clients send back the parts as ListParts returned them, with size and time. */
const DOCUMENT = xmlDocument('CompleteMultipartUpload', {
  Part: [{ ...texts('PartNumber', 'ETag', 'Size', 'LastModified'), ...CHECKSUMS }],
});
const PART_LIMIT = 10_000;

export const completeMultipartUpload = {
  name: 'CompleteMultipartUpload',
  method: 'POST',
  target: 'object',
  selector: { name: 'uploadId' },
  parameters: [],
  handler: async (request, service) => {
    const { bucket, key } = request;
    const place = { bucket, key, upload: uploadOf(request) };
    const condition = readCondition(request.headers);
    const elements = DOCUMENT.parse(request.body).all('Part');
    if (elements.length === 0 || elements.length > PART_LIMIT) throw new S3Error('MalformedXML');
    // Without the customer's key no checksum is shown, or compared, which would confirm a guess. S3 ignores them in such an upload too.
    const isSecret = lacksCustomerKey(request);
    const parts = elements.map(readPart).map((part) => (isSecret ? { ...part, checksum: undefined } : part));
    if (parts.some((part, index) => part.number <= (parts[index - 1]?.number ?? 0))) throw new S3Error('InvalidPartOrder');
    const checksums = { ...readCompletionChecksum(request.headers), ...(isSecret ? { checksum: undefined } : {}) };
    const { checksumType } = checksums;
    await checkParts(place, { parts, service, checksumType, expectedSize: readObjectSize(request.headers) });
    const head = await complete(place, { parts, condition, ...checksums, service });
    const content = {
      Location: locationOf(request),
      Bucket: bucket,
      Key: replaceUnprintable(key),
      ETag: `"${head.etag}"`,
      ...(isSecret ? {} : checksumElements(head.metadata)),
    };
    return xmlReply('CompleteMultipartUploadResult', content, {
      ...versionHeader(head),
      ...cacheWriteHeader(head),
      ...encryptionHeaders(head.metadata),
      ...objectSize(head.size),
    });
  },
} as const satisfies Operation;

type Terms = Parameters<S3Service['primitives']['completeUpload']>[1] & { readonly service: S3Service };

async function complete(place: UploadPlace, { service, ...terms }: Terms): Promise<ObjectHead> {
  const { condition } = terms;
  try {
    return await service.primitives.completeUpload(place, terms);
  } catch (error) {
    const failed = error instanceof EngineError && error.code === 'PreconditionFailed';
    // S3 distinguishes a missing key (404) from a different ETag (412).
    if (failed && (condition.kind === 'matches' || condition.kind === 'exists'))
      await service.primitives.headObject(place.bucket, place.key);
    throw error;
  }
}

/** `checksum`: the value that the client claims. */
type Part = { readonly number: number; readonly etag: string; readonly checksum: Checksum | undefined };

function readPart(element: XmlElement): Part {
  const [text, tag] = [element.text('PartNumber')?.trim() ?? '', element.text('ETag')];
  if (!/^-?\d{1,10}$/.test(text) || tag === undefined) throw new S3Error('MalformedXML', 'Each Part needs a PartNumber and an ETag.');
  // The suffix of a CRC64 ETag only keeps clients from comparing it with an MD5.
  const [number, etag] = [Number(text), unquoted(tag).toLowerCase().replace(/-1$/, '')];
  if (number < 1) throw new S3Error('InvalidArgument', 'PartNumber must be >= 1', { ArgumentName: 'PartNumber', ArgumentValue: text });
  if (number > PART_LIMIT || !/^[0-9a-f]{32}$/.test(etag)) {
    throw new S3Error('InvalidPart', undefined, { PartNumber: text, ETag: tag });
  }
  return { number, etag, checksum: readPartChecksum(element) };
}

/** `x-amz-mp-object-size`: the expected size of the object. */
function readObjectSize(headers: ReadonlyMap<string, string>): number | undefined {
  const text = headers.get('x-amz-mp-object-size');
  if (text === undefined) return undefined;
  if (/^-\d+$/.test(text)) {
    throw new S3Error('InvalidRequest', `Value for x-amz-mp-object-size header is less than zero: '${text}'`);
  }
  if (!/^\d{1,15}$/.test(text)) throw new S3Error('InvalidRequest', `Value for x-amz-mp-object-size header is invalid: '${text}'`);
  return Number(text);
}

function readCondition(headers: ReadonlyMap<string, string>): Condition {
  const ifNoneMatch = headers.get('if-none-match');
  const ifMatch = headers.get('if-match');
  if (ifNoneMatch !== undefined && ifMatch !== undefined) {
    throw notImplemented('If-None-Match', 'If-Match and If-None-Match together are not implemented.');
  }
  if (ifNoneMatch !== undefined) {
    if (ifNoneMatch.includes(',')) throw notImplemented('If-None-Match', 'Several ETags are not implemented for writes.');
    const etag = unquoted(ifNoneMatch.replace(/^\s*W\//, ''));
    return etag === '*' ? { kind: 'absent' } : { kind: 'differs', etag };
  }
  if (ifMatch === undefined) return { kind: 'none' };
  const etag = unquoted(ifMatch);
  return etag === '*' ? { kind: 'exists' } : { kind: 'matches', etag };
}

function notImplemented(header: string, detail: string): S3Error {
  return new S3Error('NotImplemented', undefined, { Header: header, Detail: detail });
}

function unquoted(etag: string): string {
  return etag.trim().replace(/^"(.*)"$/, '$1');
}

/** Verifies the sizes and checksums that the client claims. For a completed upload, only the ETags can still be verified. */
async function checkParts(
  place: UploadPlace,
  options: {
    readonly parts: readonly Part[];
    readonly service: S3Service;
    readonly checksumType: ChecksumType | undefined;
    readonly expectedSize: number | undefined;
  },
): Promise<void> {
  const { parts, service, checksumType, expectedSize } = options;
  const upload = await findUpload(place, service);
  if (upload === undefined) return;
  // Without an algorithm of its own, an upload gets the CRC64NVME of the whole object.
  const begunWith = upload.checksum?.type ?? 'FULL_OBJECT';
  if (checksumType !== undefined && checksumType !== begunWith) {
    throw new S3Error(
      'InvalidRequest',
      `The upload was created using the ${begunWith} checksum mode. The complete request must use the same checksum mode.`,
    );
  }
  requireChecksums(parts, upload.checksum);
  const stored = new Map(upload.parts.map((part) => [part.number, part]));
  for (const { number, etag, checksum } of parts) {
    const found = stored.get(number);
    if (checksum === undefined || found === undefined) continue;
    if (checksum.header !== found.checksum?.header) {
      const algorithm = checksum.header.replace('x-amz-checksum-', '');
      throw new S3Error('BadDigest', `The ${algorithm} you specified for part ${number} did not match what we received.`);
    }
    if (checksum.value !== found.checksum.value) {
      const message = `The checksum of part ${number} is "${checksum.value}", but it was uploaded with "${found.checksum.value}".`;
      throw new S3Error('InvalidPart', message, { PartNumber: String(number), ETag: etag });
    }
  }
  const size = parts.reduce((sum, part) => sum + (stored.get(part.number)?.size ?? 0), 0);
  if (expectedSize !== undefined && size !== expectedSize) {
    throw new S3Error(
      'InvalidRequest',
      `The provided 'x-amz-mp-object-size' header value ${expectedSize} does not match what was computed: ${size}`,
    );
  }
}

/** A composite checksum is computed from those of the parts, so the request must name each of them. */
function requireChecksums(parts: readonly Part[], kind: ChecksumKind | undefined): void {
  const lacking = parts.find(({ checksum }) => checksum === undefined);
  if (kind?.type !== 'COMPOSITE' || lacking === undefined) return;
  throw new S3Error(
    'InvalidRequest',
    `The upload was created using a ${kind.algorithm.toLowerCase()} checksum. The complete request must include the checksum for each part. It was missing for part ${lacking.number} in the request.`,
  );
}

/** Undefined if the upload is no longer in progress. */
async function findUpload(place: UploadPlace, { primitives }: S3Service): Promise<PartList | undefined> {
  return await unless(['NoSuchUpload'], primitives.listParts(place, ALL_PARTS));
}
