/**
 * The structure of every XML document that a request can carry, and the validation of a body against it.
 *
 * An element that is ignored changes what a document means: a lifecycle filter without its prefix matches the whole bucket. So whatever the
 * schema does not list is refused. Operations check the values, and which elements are required.
 */
import { CHECKSUM_ALGORITHMS } from '../../engine/list-page.ts';
import { parseXml, type XmlElement } from '../../xml/reader.ts';
import { S3Error } from '../errors.ts';

const TEXT = 'text';

/** What an element contains. A child in brackets may be repeated. */
type Schema = typeof TEXT | { readonly [child: string]: Schema | readonly [Schema] };

const texts = (...names: readonly string[]): Exclude<Schema, string> => Object.fromEntries(names.map((name) => [name, TEXT]));

const tag = texts('Key', 'Value');
/** Clients that derive from MinIO's repeat the attribute `xsi:type` in an element `Type`, and some add an empty `Email`. The attribute decides. */
const grants: Schema = { Grant: [{ Grantee: texts('ID', 'DisplayName', 'EmailAddress', 'URI', 'Type', 'Email'), Permission: TEXT }] };
/** Several in one part have an error of their own. */
const checksums = Object.fromEntries(CHECKSUM_ALGORITHMS.map((name) => [`Checksum${name}`, [TEXT] as const]));
const predicates = texts('Prefix', 'ObjectSizeGreaterThan', 'ObjectSizeLessThan');

const SCHEMAS = {
  AccessControlPolicy: { Owner: texts('ID', 'DisplayName'), AccessControlList: grants },
  BucketLoggingStatus: {
    LoggingEnabled: {
      ...texts('TargetBucket', 'TargetPrefix'),
      TargetGrants: grants,
      TargetObjectKeyFormat: { SimplePrefix: {}, PartitionedPrefix: texts('PartitionDateSource') },
    },
  },
  BucketNamespace: texts('Name', 'Create'),
  CompleteMultipartUpload: {
    // Some clients send back the parts as ListParts returned them, with size and time.
    Part: [{ ...texts('PartNumber', 'ETag', 'Size', 'LastModified'), ...checksums }],
  },
  CORSConfiguration: {
    CORSRule: [
      { ID: TEXT, AllowedHeader: [TEXT], AllowedMethod: [TEXT], AllowedOrigin: [TEXT], ExposeHeader: [TEXT], MaxAgeSeconds: TEXT },
    ],
  },
  CreateBucketConfiguration: {
    LocationConstraint: TEXT,
    Location: texts('Name', 'Type'),
    Bucket: texts('DataRedundancy', 'Type'),
    Tags: { Tag: [tag] },
  },
  Delete: { Object: [texts('Key', 'VersionId', 'ETag', 'LastModifiedTime', 'Size')], Quiet: TEXT },
  LegalHold: texts('Status'),
  LifecycleConfiguration: {
    Rule: [
      {
        ...texts('ID', 'Status'),
        Filter: { ...predicates, Tag: tag, And: { ...predicates, Tag: [tag] } },
        Prefix: TEXT,
        Expiration: texts('Days', 'Date', 'ExpiredObjectDeleteMarker'),
        NoncurrentVersionExpiration: texts('NoncurrentDays', 'NewerNoncurrentVersions'),
        AbortIncompleteMultipartUpload: texts('DaysAfterInitiation'),
        Transition: [texts('Days', 'Date', 'StorageClass')],
        NoncurrentVersionTransition: [texts('NoncurrentDays', 'NewerNoncurrentVersions', 'StorageClass')],
      },
    ],
  },
  ObjectLockConfiguration: { ObjectLockEnabled: TEXT, Rule: { DefaultRetention: texts('Mode', 'Days', 'Years') } },
  OwnershipControls: { Rule: texts('ObjectOwnership') },
  PublicAccessBlockConfiguration: texts('BlockPublicAcls', 'IgnorePublicAcls', 'BlockPublicPolicy', 'RestrictPublicBuckets'),
  QuotaConfiguration: texts('MaxBytes', 'MaxObjects'),
  Retention: texts('Mode', 'RetainUntilDate'),
  ServerSideEncryptionConfiguration: {
    Rule: {
      ApplyServerSideEncryptionByDefault: texts('SSEAlgorithm', 'KMSMasterKeyID'),
      BucketKeyEnabled: TEXT,
      BlockedEncryptionTypes: { EncryptionType: [TEXT] },
    },
  },
  Tagging: { TagSet: { Tag: [tag] } },
  // MinIO's SDKs for Python and Java write MFADelete. ExcludeFolders is an extension of MinIO.
  VersioningConfiguration: texts('Status', 'MfaDelete', 'MFADelete', 'ExcludeFolders'),
  WebsiteConfiguration: {
    RedirectAllRequestsTo: texts('HostName', 'Protocol'),
    IndexDocument: texts('Suffix'),
    ErrorDocument: texts('Key'),
    RoutingRules: {
      RoutingRule: [
        {
          Condition: texts('HttpErrorCodeReturnedEquals', 'KeyPrefixEquals'),
          Redirect: texts('HostName', 'HttpRedirectCode', 'Protocol', 'ReplaceKeyPrefixWith', 'ReplaceKeyWith'),
        },
      ],
    },
  },
} as const satisfies Record<string, Schema>;

/** Parses the body of a request. Throws MalformedXML unless it is the document `root`, with nothing in it that has no meaning. */
export function parseDocument(body: Buffer, root: keyof typeof SCHEMAS): XmlElement {
  const document = parseXml(body, root);
  validate(document, SCHEMAS[root]);
  return document;
}

function validate(element: XmlElement, schema: Schema): void {
  refuseAttributes(element);
  if (schema === TEXT) return void element.ownText();
  if (element.children.length === 0 && element.ownText().trim() !== '') {
    throw malformed(`${element.name} has the text ${JSON.stringify(element.ownText().trim())}, expected ${expectation(schema)}.`);
  }
  const seen = new Set<string>();
  for (const child of element.children) {
    const entry = Object.hasOwn(schema, child.name) ? schema[child.name] : undefined;
    if (entry === undefined) throw malformed(`${element.name} has an element ${child.name}, expected ${expectation(schema)}.`);
    if (seen.has(child.name) && !isRepeated(entry)) throw malformed(`${element.name} has several elements ${child.name}, expected one.`);
    seen.add(child.name);
    validate(child, isRepeated(entry) ? entry[0] : entry);
  }
}

/** S3's documents have namespace declarations and the type of a grantee. `<Filter Prefix="logs/"/>` would be an empty filter. */
function refuseAttributes(element: XmlElement): void {
  const other = element.attributeNames.find(
    (name) => name !== 'xmlns' && !name.includes(':') && `${element.name} ${name}` !== 'Grantee type',
  );
  if (other !== undefined) throw malformed(`${element.name} has an attribute ${other}, expected values in elements.`);
}

const isRepeated = (entry: Schema | readonly [Schema]): entry is readonly [Schema] => Array.isArray(entry);

function expectation(schema: Exclude<Schema, string>): string {
  const names = Object.keys(schema);
  return names.length === 0 ? 'nothing' : `only ${names.join(', ')}`;
}

const malformed = (message: string): S3Error => new S3Error('MalformedXML', message);
