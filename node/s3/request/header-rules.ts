/**
 * Headers that request unimplemented features. Both planes reject them by this list, because ignoring one would break a guarantee that the
 * client relies on. All other headers are accepted, including unknown ones.
 */
import { accountIdOf } from '../../policy/account-id.ts';
import { CANNED_LISTS, NO_OBJECT_ACLS } from '../access/acl.ts';
import { invalidArgument, S3Error, type S3ErrorCode } from '../errors.ts';

export type HeaderRule = {
  /** In lower case. With `*` at its end it means every header that begins so. */
  readonly name: string;
  /** Values that need no unimplemented feature. A trailing `*` is a wildcard, as in names. */
  readonly harmless: readonly string[];
  readonly code: S3ErrorCode;
  /** The end of the sentence "The header NAME with the value VALUE ...". */
  readonly reason: string;
};

function missing(name: string, ...harmless: readonly string[]): HeaderRule {
  return { name, harmless, code: 'NotImplemented', reason: 'is not implemented here.' };
}

/**
 * S3's storage classes except GLACIER and DEEP_ARCHIVE: clients skip objects that a list shows as archived, for example when they download
 * a bucket.
 */
const STORAGE_CLASSES = [
  'STANDARD',
  'REDUCED_REDUNDANCY',
  'STANDARD_IA',
  'ONEZONE_IA',
  'INTELLIGENT_TIERING',
  'GLACIER_IR',
  'EXPRESS_ONEZONE',
  'OUTPOSTS',
  'SNOW',
  'FSX_OPENZFS',
  'FSX_ONTAP',
  'AWS_BACKUP_WARM',
  'AWS_BACKUP_LOW_COST_WARM',
] as const;

/** Lists for objects. Operations on buckets read these headers themselves. */
function grants(name: string, ...harmless: readonly string[]): HeaderRule {
  return { name, harmless, code: 'AccessControlListNotSupported', reason: NO_OBJECT_ACLS };
}

/** The expected bucket owner, as an account ID or a canonical user ID. */
function ownedBy(name: string, ownerId: string): HeaderRule {
  const account = accountIdOf(ownerId);
  return {
    name,
    harmless: [account, ownerId],
    code: 'AccessDenied',
    reason: `does not match the owner of all buckets, "${account}".`,
  };
}

/** The rules for a cluster whose owner has this id. */
export function headerRules(ownerId: string): readonly HeaderRule[] {
  return [
    missing('x-amz-write-offset-bytes'),
    // Dell's form of S3 over RDMA. What it uploads is not in the body, and would be stored as an empty object.
    missing('x-rdma-info'),
    // Conditions of DeleteObject and AbortMultipartUpload, which check them.
    missing('x-amz-if-match-*'),
    {
      name: 'x-amz-storage-class',
      harmless: ['', ...STORAGE_CLASSES],
      code: 'InvalidStorageClass',
      reason: `is not a supported storage class, expected ${STORAGE_CLASSES.slice(0, 6).join(', ')}.`,
    },
    {
      name: 'x-amz-website-redirect-location',
      harmless: ['', '/*', 'http://*', 'https://*'],
      code: 'InvalidRedirectLocation',
      reason: "must begin with '/', 'http://' or 'https://'.",
    },
    grants('x-amz-acl', 'private', 'bucket-owner-full-control'),
    grants('x-amz-grant-*'),
    ownedBy('x-amz-expected-bucket-owner', ownerId),
    ownedBy('x-amz-source-expected-bucket-owner', ownerId),
  ];
}

/** All values that a header can have in S3. */
const VALUES: ReadonlyMap<string, readonly string[]> = new Map([['x-amz-acl', [...CANNED_LISTS.keys()]]]);

/** Throws the error of the first rule that a header breaks. `own` are those that the operation reads itself. */
export function checkHeaders(headers: ReadonlyMap<string, string>, rules: readonly HeaderRule[], own: readonly string[] = []): void {
  for (const [header, value] of headers) {
    if (own.includes(header)) continue;
    const rule = rules.find(({ name }) => fits(name, header));
    if (rule === undefined || rule.harmless.some((known) => fits(known, value))) continue;
    if (VALUES.get(header)?.includes(value) === false) throw invalidArgument(header, value, `Invalid ${header} header: ${value}`);
    const detail = `The header ${header} with the value "${value}" ${rule.reason}`;
    throw new S3Error(rule.code, undefined, { Header: header, Detail: detail });
  }
}

/** Whether a text is what a rule names. */
function fits(known: string, text: string): boolean {
  return known.endsWith('*') ? text.startsWith(known.slice(0, -1)) : text === known;
}
