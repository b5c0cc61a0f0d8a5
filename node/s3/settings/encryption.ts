/**
 * How the new objects of a bucket are encrypted: S3's document, and the text that is stored, whose first line is the algorithm. The data plane
 * goes by it (`native/object/src/store/encryption.rs`). Also what replies about one object tell of its encryption.
 */

import type { XmlElement } from '../../xml/reader.ts';
import type { XmlValue } from '../../xml/writer.ts';
import { S3Error } from '../errors.ts';
import { invalidArgument } from '../invalid-argument.ts';

/** The name under which it is stored. */
export const ENCRYPTION_SETTING = 'encryption';
const DEFAULT = 'ApplyServerSideEncryptionByDefault';
const BUCKET_KEY = 'bucket-key';
const KMS = 'aws:kms';
const KEY_LINE = 'key ';

/** The text of a document. Throws for the first thing that is wrong, or is not there. `hasKeyService`: whether the cluster has a KMS. */
export function encryptionText(configuration: XmlElement, hasKeyService: boolean): string {
  const rule = configuration.only('Rule');
  refuseBlocking(rule);
  const byDefault = rule.only(DEFAULT);
  const algorithm = byDefault.text('SSEAlgorithm')?.trim();
  if (algorithm === 'aws:kms:dsse') throw new S3Error('NotImplemented', `SSEAlgorithm is ${algorithm}, which is not implemented here.`);
  if (algorithm === KMS && !hasKeyService) {
    throw new S3Error('NotImplemented', `SSEAlgorithm is ${algorithm}; this cluster has no key management service, only AES256.`);
  }
  if (algorithm !== 'AES256' && algorithm !== KMS) {
    throw new S3Error('MalformedXML', `SSEAlgorithm is ${JSON.stringify(algorithm ?? '')}, expected AES256.`);
  }
  const key = byDefault.text('KMSMasterKeyID')?.trim();
  if (key !== undefined && key !== '' && algorithm !== KMS) {
    const message = 'a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse';
    throw invalidArgument('KMSMasterKeyID', key, message);
  }
  if (key !== undefined && !/^[!-~]{0,2048}$/.test(key))
    throw invalidArgument('KMSMasterKeyID', key, 'expected the name of a key, without blanks');
  const lines = [
    algorithm,
    ...(key === undefined || key === '' ? [] : [KEY_LINE + key]),
    ...(rule.boolean('BucketKeyEnabled') === true ? [BUCKET_KEY] : []),
  ];
  return `${lines.join('\n')}\n`;
}

/** A bucket can't refuse customers' keys. */
function refuseBlocking(rule: XmlElement): void {
  const types = rule.all('BlockedEncryptionTypes').flatMap((blocked) => blocked.all('EncryptionType').map((type) => type.ownText().trim()));
  const other = types.find((type) => type !== 'NONE');
  if (other !== undefined) throw new S3Error('NotImplemented', `Blocking encryption of the type ${other} is not implemented here.`);
}

/** S3's document for a text. */
export function encryptionContent(text: string): { readonly [name: string]: XmlValue } {
  const [algorithm = '', ...rest] = text.split('\n');
  const key = rest.find((line) => line.startsWith(KEY_LINE))?.slice(KEY_LINE.length);
  const byDefault = { SSEAlgorithm: algorithm, ...(key === undefined ? {} : { KMSMasterKeyID: key }) };
  return { Rule: { [DEFAULT]: byDefault, BucketKeyEnabled: String(rest.includes(BUCKET_KEY)) } };
}

/** The headers of a finished object that tell how it is encrypted. */
export function encryptionHeaders(metadata: ReadonlyMap<string, string>): Readonly<Record<string, string>> {
  return Object.fromEntries([...metadata].filter(([name]) => name.startsWith('x-amz-server-side-encryption')));
}

/** The digest of the customer's key, which replies repeat. */
export function repeatedKeyDigest(headers: ReadonlyMap<string, string>): Readonly<Record<string, string>> {
  const name = 'x-amz-server-side-encryption-customer-key-md5';
  const digest = headers.get(name);
  return digest === undefined ? {} : { [name]: digest };
}
