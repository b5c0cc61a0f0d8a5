/**
 * The default encryption of a bucket, which applies to new objects only, and the encryption headers of responses. The first line of the stored
 * text is the algorithm; `native/object/src/store/encryption.rs` reads it.
 */

import { hasLine, type Line, verbatimLines } from '../../text/lines.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { invalidArgument, S3Error } from '../errors.ts';
import { TEXT, texts, xmlDocument } from '../request/xml-schema.ts';
import { bucketSetting, deleteSetting, getSetting, putSetting } from './setting.ts';

export const ENCRYPTION_SETTING = 'encryption';
const DEFAULT = 'ApplyServerSideEncryptionByDefault';
const DOCUMENT = xmlDocument('ServerSideEncryptionConfiguration', {
  Rule: { [DEFAULT]: texts('SSEAlgorithm', 'KMSMasterKeyID'), BucketKeyEnabled: TEXT, BlockedEncryptionTypes: { EncryptionType: [TEXT] } },
});
const BUCKET_KEY = 'bucket-key';
const KMS = 'aws:kms';

export const encryption = bucketSetting('encryption', {
  GET: {
    name: 'GetBucketEncryption',
    action: 's3:GetEncryptionConfiguration',
    handler: getSetting(ENCRYPTION_SETTING, 'ServerSideEncryptionConfigurationNotFoundError', toDocument),
  },
  PUT: {
    name: 'PutBucketEncryption',
    action: 's3:PutEncryptionConfiguration',
    handler: putSetting(ENCRYPTION_SETTING, ({ body }, { hasKeyService }) => toText(DOCUMENT.parse(body), hasKeyService?.() === true)),
  },
  DELETE: { name: 'DeleteBucketEncryption', action: 's3:PutEncryptionConfiguration', handler: deleteSetting(ENCRYPTION_SETTING) },
});

function toText(configuration: XmlElement, hasKeyService: boolean): string {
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
  if (key !== undefined && !/^[!-~]{0,2048}$/.test(key)) throw invalidArgument('KMSMasterKeyID', key, 'expected a key name without spaces');
  const lines: Line[] = [[algorithm]];
  if (key !== undefined && key !== '') lines.push(['key', key]);
  if (rule.boolean('BucketKeyEnabled') === true) lines.push([BUCKET_KEY]);
  return verbatimLines.encode(...lines);
}

/** Blocking SSE-C is not implemented. */
function refuseBlocking(rule: XmlElement): void {
  const types = rule.all('BlockedEncryptionTypes').flatMap((blocked) => blocked.all('EncryptionType').map((type) => type.ownText().trim()));
  const other = types.find((type) => type !== 'NONE');
  if (other !== undefined) throw new S3Error('NotImplemented', `Blocking encryption of the type ${other} is not implemented here.`);
}

function toDocument(text: string): string {
  const byDefault = { SSEAlgorithm: text.split('\n', 1)[0], KMSMasterKeyID: verbatimLines.value(text, 'key') };
  return DOCUMENT.build({ Rule: { [DEFAULT]: byDefault, BucketKeyEnabled: hasLine(text, BUCKET_KEY) } });
}

/** The encryption headers of a completed object. */
export function encryptionHeaders(metadata: ReadonlyMap<string, string>): Readonly<Record<string, string>> {
  return Object.fromEntries([...metadata].filter(([name]) => name.startsWith('x-amz-server-side-encryption')));
}

/** The digest of the customer's key, which replies repeat. */
export function repeatedKeyDigest(headers: ReadonlyMap<string, string>): Readonly<Record<string, string>> {
  const name = 'x-amz-server-side-encryption-customer-key-md5';
  const digest = headers.get(name);
  return digest === undefined ? {} : { [name]: digest };
}
