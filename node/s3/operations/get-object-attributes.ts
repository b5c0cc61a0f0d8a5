/** GetObjectAttributes: the metadata of an object and its parts. */
import type { ObjectHead, ObjectParts } from '../../engine/primitives.ts';
import type { XmlValue } from '../../xml/writer.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import { DEFAULT_STORAGE_CLASS, readCountText } from '../objects/listing.ts';
import type { Operation } from '../operation.ts';
import { checksumElement, checksumElements } from '../request/checksum.ts';
import { requireCustomerKey } from '../request/notes.ts';
import { VERSION_PARAMETER, versionHeader, versionOf } from '../request/version-id.ts';
import { xmlReply } from '../service.ts';

const ATTRIBUTES = ['ETag', 'Checksum', 'ObjectParts', 'StorageClass', 'ObjectSize'] as const;
type Attribute = (typeof ATTRIBUTES)[number];
const PAGE_LIMIT = 1000;
const HIGHEST_NUMBER = 10_000;

/** Which parts are shown: at most `limit` of those behind the number `marker`. */
type PartPage = { readonly limit: number; readonly marker: number };

export const getObjectAttributes = {
  name: 'GetObjectAttributes',
  method: 'GET',
  target: 'object',
  selector: { name: 'attributes', value: '' },
  parameters: [VERSION_PARAMETER],
  handler: async (request, { primitives }) => {
    const { bucket, key, headers } = request;
    const version = versionOf(request);
    const asked = readNames(headers.get('x-amz-object-attributes') ?? '');
    const page = readPartPage(headers);
    const { head, parts, partsCount } = asked.has('ObjectParts')
      ? await primitives.objectParts({ bucket, key, version }, { after: page.marker, limit: page.limit + 1 })
      : { head: await primitives.headObject(bucket, key, version), parts: [], partsCount: 0 };
    requireCustomerKey(request, head);
    const all: Readonly<Record<Attribute, XmlValue>> = {
      ETag: head.etag,
      Checksum: checksumOf(head),
      ObjectParts: partsCount === 0 ? undefined : partsElement({ parts, partsCount }, page),
      StorageClass: head.metadata.get('x-amz-storage-class') ?? DEFAULT_STORAGE_CLASS,
      ObjectSize: head.size,
    };
    const content = ATTRIBUTES.map((name) => [name, asked.has(name) ? all[name] : undefined] as const);
    const described = { 'last-modified': new Date(head.lastModifiedMs).toUTCString(), ...versionHeader(head) };
    return xmlReply('GetObjectAttributesResponse', Object.fromEntries(content), described);
  },
} as const satisfies Operation;

function checksumOf({ metadata }: ObjectHead): XmlValue {
  const elements = checksumElements(metadata);
  return Object.keys(elements).length === 0 ? undefined : elements;
}

function partsElement({ parts, partsCount }: Omit<ObjectParts, 'head'>, { limit, marker }: PartPage): XmlValue {
  const shown = parts.slice(0, limit);
  return {
    PartsCount: partsCount,
    PartNumberMarker: marker,
    NextPartNumberMarker: shown.at(-1)?.number ?? marker,
    MaxParts: limit,
    IsTruncated: limit > 0 && parts.length > limit,
    Part: shown.map(({ number, size, checksum }) => ({ PartNumber: number, Size: size, ...checksumElement(checksum) })),
  };
}

function readPartPage(headers: ReadonlyMap<string, string>): PartPage {
  const count = (name: string, limit: number): number => readCountText(headers.get(name), { name, limit });
  const marker = headers.get('x-amz-part-number-marker') ? count('x-amz-part-number-marker', HIGHEST_NUMBER) : 0;
  return { limit: count('x-amz-max-parts', PAGE_LIMIT), marker };
}

function readNames(header: string): ReadonlySet<string> {
  const names = header
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
  if (names.length === 0) {
    throw new S3Error(
      'InvalidRequest',
      'The x-amz-object-attributes header specifying the attributes to be retrieved is either missing or empty',
    );
  }
  const known: readonly string[] = ATTRIBUTES;
  const unknown = names.find((name) => !known.includes(name));
  if (unknown === undefined) return new Set(names);
  throw invalidArgument('x-amz-object-attributes', unknown, 'Invalid attribute name specified.');
}
