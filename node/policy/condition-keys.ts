/**
 * The condition keys of AWS and S3, and which of them are implemented. A policy with any other key is rejected, because ignoring the key
 * could disable a Deny. `native/http/src/access/context.rs` supplies the values; `test/cluster/authorization/condition-keys.test.ts` checks it against
 * these tables.
 */
import type { Action } from './actions.ts';
import { PolicyError } from './policy-error.ts';

export type ConditionKey = {
  /** As AWS writes it; AWS ignores the case. */
  readonly name: string;
  readonly isOf: (action: Action) => boolean;
  /** Whether it is evaluated as on AWS for this action. */
  readonly isSupportedFor: (action: Action) => boolean;
};

/** Throws if the key applies to one of the actions and is not supported for it. */
export function requireSupported({ name, isOf, isSupportedFor }: ConditionKey, actions: readonly Action[], place: string): void {
  const unknown = actions.find((action) => isOf(action) && !isSupportedFor(action));
  if (unknown === undefined) return;
  throw new PolicyError(`The condition key ${name} is not implemented here.`, `${place} has a condition on it for ${unknown.name}.`, true);
}

/**
 * Keys that are alike, and the actions of S3 that have them; without these, all actions of all services. A name that ends with `/` is followed
 * by a tag's.
 */
type Row = readonly [names: string, actions?: string];

const LISTS = 'ListBucket ListBucketVersions';
const NEW_OBJECTS = 'PutObject BypassGovernanceRetention';
const ACLS = `${NEW_OBJECTS} PutBucketAcl PutObjectAcl PutObjectVersionAcl`;
/** All actions of IAM and of STS, which the control plane authorizes (`node/iam`, authorization.ts and trust.ts). */
const IAM = 'iam:';
const STS = 'sts:';
/** No request here replicates an object, or re-encrypts one, so these actions are never evaluated. */
const REPLICATED = `${NEW_OBJECTS} ReplicateObject`;
const ENCRYPTED = `${REPLICATED} UpdateObjectEncryption`;

const EXISTING_TAG = 's3:ExistingObjectTag/';

const SUPPLIED: readonly Row[] = [
  [
    'aws:CurrentTime aws:EpochTime aws:PrincipalAccount aws:PrincipalArn aws:PrincipalIsAWSService aws:PrincipalTag/ ' +
      'aws:PrincipalType aws:referer aws:RequestedRegion aws:ResourceAccount aws:SecureTransport aws:SourceAccount aws:SourceArn ' +
      'aws:SourceIp aws:UserAgent aws:userid aws:username aws:ViaAWSService s3:authType s3:ResourceAccount s3:signatureAge s3:signatureversion ' +
      's3:x-amz-content-sha256',
  ],
  ['s3:delimiter s3:max-keys s3:prefix', LISTS],
  [
    's3:versionid',
    'DeleteObjectVersion DeleteObjectVersionTagging GetObjectVersion GetObjectVersionAcl GetObjectVersionAttributes ' +
      'GetObjectVersionTagging GetObjectVersionTorrent PutObjectVersionAcl PutObjectVersionTagging',
  ],
  ['s3:if-match', 'PutObject DeleteObject'],
  ['s3:if-none-match', 'PutObject'],
  [
    's3:x-amz-acl s3:x-amz-grant-full-control s3:x-amz-grant-read s3:x-amz-grant-read-acp s3:x-amz-grant-write s3:x-amz-grant-write-acp',
    ACLS,
  ],
  ['s3:x-amz-copy-source s3:x-amz-metadata-directive s3:x-amz-website-redirect-location', NEW_OBJECTS],
  ['s3:x-amz-storage-class', `${NEW_OBJECTS} PutObjectAcl PutObjectVersionAcl`],
  ['s3:RequestObjectTag/ s3:RequestObjectTagKeys', NEW_OBJECTS],
  ['s3:object-lock-legal-hold s3:object-lock-mode s3:object-lock-retain-until-date', 'PutObject'],
  ['s3:x-amz-server-side-encryption s3:x-amz-server-side-encryption-aws-kms-key-id', ENCRYPTED],
  ['s3:x-amz-server-side-encryption-customer-algorithm', REPLICATED],
  ['aws:MultiFactorAuthPresent s3:TlsVersion'],
  [
    EXISTING_TAG,
    'DeleteObjectTagging DeleteObjectVersionTagging GetObject GetObjectAcl GetObjectAttributes GetObjectTagging GetObjectVersion ' +
      'GetObjectVersionAcl GetObjectVersionAttributes GetObjectVersionTagging PutObjectAcl PutObjectTagging PutObjectVersionAcl ' +
      'PutObjectVersionTagging',
  ],
  ['s3:RequestObjectTag/ s3:RequestObjectTagKeys', 'PutObjectTagging PutObjectVersionTagging'],
  ['s3:ObjectCreationOperation', 'PutObject'],
  ['s3:object-lock-legal-hold', 'PutObjectLegalHold'],
  ['s3:object-lock-mode s3:object-lock-retain-until-date', 'PutObjectRetention'],
  ['s3:object-lock-remaining-retention-days', 'PutObject PutObjectRetention'],
];

/** No request has these, as on AWS in an account without MFA, an organization or VPC endpoints. */
const ALWAYS_ABSENT: readonly Row[] = [
  ['aws:MultiFactorAuthAge aws:PrincipalOrgID aws:PrincipalOrgPaths aws:SourceVpc aws:SourceVpce aws:VpcSourceIp'],
];

/** The tags of the entity that a request to IAM is about, and those that it sets. */
const OF_IAM: readonly Row[] = [
  ['aws:RequestTag/ aws:ResourceTag/ aws:TagKeys iam:ResourceTag/', IAM],
  ['sts:ExternalId sts:RoleSessionName', STS],
  ['iam:PolicyARN', IAM],
  ['aws:ResourceTag/ iam:ResourceTag/', STS],
];

const UNSUPPORTED: readonly Row[] = [
  [
    'aws:AssumedRoot aws:CalledVia aws:CalledViaFirst aws:CalledViaLast aws:ChatbotSourceArn aws:Ec2InstanceSourcePrivateIPv4 ' +
      'aws:Ec2InstanceSourceVpc aws:FederatedProvider aws:IsMcpServiceAction aws:PrincipalServiceName aws:PrincipalServiceNamesList ' +
      'aws:RequestTag/ aws:ResourceOrgID aws:ResourceOrgPaths aws:ResourceTag/ aws:SignInSessionArn aws:SourceIdentity ' +
      'aws:SourceOrgID aws:SourceOrgPaths aws:SourceOwner aws:SourceVpcArn aws:TagKeys aws:TokenIssueTime aws:VpceAccount aws:VpceOrgID ' +
      'aws:VpceOrgPaths s3:AccessGrantsInstanceArn s3:AccessPointNetworkOrigin s3:AccessPointTag/ s3:BucketTag/ ' +
      's3:DataAccessPointAccount s3:DataAccessPointArn',
  ],
  ['s3:InventoryAccessibleOptionalFields', 'PutInventoryConfiguration'],
  ['s3:destinationRegion', 'PauseReplication'],
  ['s3:isReplicationPauseRequest', 'PutReplicationConfiguration'],
];

type Entry = { readonly name: string; readonly isOf: (action: Pick<Action, 'name'>) => boolean };

const supplied = SUPPLIED.flatMap(entriesOf);
const supported = [...supplied, ...[...ALWAYS_ABSENT, ...OF_IAM].flatMap(entriesOf)];
const known = [...supported, ...UNSUPPORTED.flatMap(entriesOf)];

function entriesOf([names, actions]: Row): readonly Entry[] {
  const having = new Set(actions?.split(' ').map((action) => `s3:${action.toLowerCase()}`));
  const isOf: Entry['isOf'] = ({ name }) => actions === undefined || (actions.endsWith(':') ? name.startsWith(actions) : having.has(name));
  return names.split(' ').map((name) => ({ name, isOf }));
}

/** The keys that have a value in some request to S3. */
export const suppliedKeys: readonly string[] = [...new Set(supplied.map(({ name }) => name))];

/** The keys that only requests to IAM and STS have. */
export const iamKeys: readonly string[] = [...new Set(OF_IAM.flatMap(([names]) => names.split(' ')))];

/** Whether conditions of this action can ask for the tags of the stored object. */
export function hasExistingTags(action: string): boolean {
  return supplied.some(({ name, isOf }) => name === EXISTING_TAG && isOf({ name: action.toLowerCase() }));
}

export function findKey(name: string): ConditionKey | undefined {
  const lower = name.toLowerCase();
  const isIt = (entry: Entry): boolean =>
    entry.name.endsWith('/') ? lower.startsWith(entry.name.toLowerCase()) : lower === entry.name.toLowerCase();
  const found = known.find(isIt)?.name;
  if (found === undefined) return undefined;
  const isIn = (entries: readonly Entry[]) => (action: Action) => entries.some((entry) => isIt(entry) && entry.isOf(action));
  return {
    name: found.endsWith('/') ? found + name.slice(found.length) : found,
    isOf: isIn(known),
    isSupportedFor: isIn(supported),
  };
}
