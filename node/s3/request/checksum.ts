/**
 * S3's checksums as names: the algorithm (`CRC32`), the header (`x-amz-checksum-crc32`), the XML element (`ChecksumCRC32`).
 * The data plane computes and compares them; see "Checking object integrity" in the S3 User Guide for the two types.
 */
import { CHECKSUM_ALGORITHMS as ALGORITHMS, type ChecksumAlgorithm, type ChecksumKind, type ChecksumType } from '../../engine/list-page.ts';
import type { Checksum } from '../../engine/primitives.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { S3Error } from '../errors.ts';

/** The length of a value, and the checksum types that S3 allows for multipart uploads; the first is the default. */
const ALGORITHM_RULES: Readonly<Record<ChecksumAlgorithm, { readonly bytes: number; readonly types: readonly ChecksumType[] }>> = {
  CRC32: { bytes: 4, types: ['COMPOSITE', 'FULL_OBJECT'] },
  CRC32C: { bytes: 4, types: ['COMPOSITE', 'FULL_OBJECT'] },
  CRC64NVME: { bytes: 8, types: ['FULL_OBJECT'] },
  MD5: { bytes: 16, types: ['COMPOSITE'] },
  SHA1: { bytes: 20, types: ['COMPOSITE'] },
  SHA256: { bytes: 32, types: ['COMPOSITE'] },
  SHA512: { bytes: 64, types: ['COMPOSITE'] },
  XXHASH128: { bytes: 16, types: ['COMPOSITE'] },
  XXHASH3: { bytes: 8, types: ['COMPOSITE'] },
  XXHASH64: { bytes: 8, types: ['COMPOSITE'] },
};

const ALGORITHM_OF_ELEMENT: ReadonlyMap<string, ChecksumAlgorithm> = new Map(ALGORITHMS.map((name) => [`Checksum${name}`, name]));

/** Whether a text is a value of the algorithm: base64 of its length, and no other bits. */
function isValue(algorithm: ChecksumAlgorithm, text: string): boolean {
  const bytes = Buffer.from(text, 'base64');
  return bytes.length === ALGORITHM_RULES[algorithm].bytes && bytes.toString('base64') === text;
}

/** What an upload asks for, with S3's default type for its algorithm. Throws InvalidRequest for what S3 does not know. */
export function readUploadChecksum(headers: ReadonlyMap<string, string>): ChecksumKind | undefined {
  const name = headers.get('x-amz-checksum-algorithm')?.toUpperCase();
  const type = readType(headers);
  if (name === undefined) {
    if (type === undefined) return undefined;
    throw new S3Error('InvalidRequest', 'The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.');
  }
  const algorithm = ALGORITHMS.find((known) => known === name);
  if (algorithm === undefined) {
    const known = ALGORITHMS.join(', ');
    throw new S3Error(
      'InvalidRequest',
      `Checksum algorithm provided is unsupported. Please try again with any of the valid types: [${known}]`,
    );
  }
  const { types } = ALGORITHM_RULES[algorithm];
  const found = types.find((known) => type === undefined || known === type);
  if (found !== undefined) return { algorithm, type: found };
  throw new S3Error('InvalidRequest', `The ${type} checksum type cannot be used with the ${algorithm.toLowerCase()} checksum algorithm.`);
}

function readType(headers: ReadonlyMap<string, string>): ChecksumType | undefined {
  const type = headers.get('x-amz-checksum-type')?.toUpperCase();
  if (type === undefined || type === 'COMPOSITE' || type === 'FULL_OBJECT') return type;
  throw new S3Error('InvalidRequest', 'Value for x-amz-checksum-type header is invalid.');
}

/** The checksum that an element `Part` names; undefined for none. Throws InvalidArgument for several, and for what is no value. */
export function readPartChecksum(part: XmlElement): Checksum | undefined {
  const [element, ...more] = part.children.filter(({ name }) => name.startsWith('Checksum'));
  if (element === undefined) return undefined;
  const algorithm = ALGORITHM_OF_ELEMENT.get(element.name);
  const value = element.ownText().trim();
  if (algorithm === undefined || more.length > 0 || !isValue(algorithm, value)) {
    throw new S3Error('InvalidArgument', 'Invalid Base64 or multiple checksums present in request', { ArgumentName: element.name });
  }
  return { header: headerOf(algorithm), value };
}

/** What an upload is completed with. Throws InvalidRequest for what S3 does not know. */
export function readCompletionChecksum(headers: ReadonlyMap<string, string>): {
  readonly checksum: Checksum | undefined;
  readonly checksumType: ChecksumType | undefined;
} {
  const checksum = readChecksumHeader(headers);
  const algorithm = ALGORITHMS.find((known) => headerOf(known) === checksum?.header);
  // Those of a composite checksum may have the number of parts behind them.
  if (checksum !== undefined && algorithm !== undefined && !isValue(algorithm, checksum.value.replace(/-\d{1,5}$/, ''))) {
    throw new S3Error('InvalidRequest', `Value for ${checksum.header} header is invalid.`);
  }
  return { checksum, checksumType: readType(headers) };
}

/** Whether a header or trailer of this name carries a checksum. */
export function isChecksumHeader(name: string): boolean {
  return ALGORITHMS.some((algorithm) => headerOf(algorithm) === name);
}

function headerOf(algorithm: ChecksumAlgorithm): string {
  return `x-amz-checksum-${algorithm.toLowerCase()}`;
}

/** The one checksum value among headers, if there is one. Throws InvalidRequest for more. */
export function readChecksumHeader(headers: ReadonlyMap<string, string>): Checksum | undefined {
  const found = ALGORITHMS.flatMap((algorithm) => {
    const header = headerOf(algorithm);
    const value = headers.get(header);
    return value === undefined ? [] : [{ header, value }];
  });
  if (found.length > 1)
    throw new S3Error('InvalidRequest', 'Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.');
  return found[0];
}

/** The XML elements of an object's checksum and its type; none where it has none. */
export function checksumElements(metadata: ReadonlyMap<string, string>): Readonly<Record<string, string>> {
  const checksum = readChecksumHeader(metadata);
  if (checksum === undefined) return {};
  return { ...checksumElement(checksum), ChecksumType: metadata.get('x-amz-checksum-type') ?? 'FULL_OBJECT' };
}

/** The XML element of one checksum. */
export function checksumElement(checksum: Checksum | undefined): Readonly<Record<string, string>> {
  if (checksum === undefined) return {};
  return { [`Checksum${checksum.header.replace('x-amz-checksum-', '').toUpperCase()}`]: checksum.value };
}

/** The elements for checksum algorithm and type, without the value. */
export function checksumKindElements(kind: ChecksumKind | undefined): Readonly<Record<string, string>> {
  return kind === undefined ? {} : { ChecksumAlgorithm: kind.algorithm, ChecksumType: kind.type };
}
