/**
 * Parses the ACL in a request: a canned ACL, grant headers, or an XML document.
 *
 * Validation order and messages are S3's. Grantees other than the owner and the two groups get S3's error for an unknown grantee.
 */
import type { ControlRequest } from '../../engine/requests.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { invalidArgument, S3Error, toS3Error } from '../errors.ts';
import { ACL_DOCUMENT, type AccessList, CANNED_LISTS, GROUP_PREFIX, GROUPS, type Grant, PERMISSIONS, type Permission } from './acl.ts';
import { firstDenial, s3Arn } from './authorization.ts';

const GRANT_LIMIT = 100;
const CANNED_HEADER = 'x-amz-acl';
const GRANT_HEADERS: ReadonlyMap<string, Permission> = new Map([
  ['x-amz-grant-full-control', 'FULL_CONTROL'],
  ['x-amz-grant-read', 'READ'],
  ['x-amz-grant-write', 'WRITE'],
  ['x-amz-grant-read-acp', 'READ_ACP'],
  ['x-amz-grant-write-acp', 'WRITE_ACP'],
]);
/** The headers that specify an ACL. */
export const LIST_HEADERS: readonly string[] = [CANNED_HEADER, ...GRANT_HEADERS.keys()];

type Headers = ControlRequest['headers'];
/** How a grantee is named, in a header and in a document, and what S3 calls the argument if it is wrong. */
type Name = { readonly kind: 'id' | 'uri' | 'emailAddress'; readonly value: string; readonly argument: string };

/** The ACL of a PutBucketAcl request, from its headers or its body. */
export function readRequestedAcl({ headers, body }: ControlRequest, ownerId: string): AccessList {
  if (body.length > 0) {
    const header = LIST_HEADERS.find((name) => headers.has(name));
    if (header === undefined) return readDocument(body, ownerId);
    throw new S3Error('UnexpectedContent', `The ACL is given in the header ${header} and in the body, expected one of them.`);
  }
  const list = readListHeaders(headers, ownerId);
  if (list !== undefined) return list;
  throw new S3Error('MissingSecurityHeader', undefined, {
    MissingHeaderName: CANNED_HEADER,
    Detail: `The request needs one of the headers ${LIST_HEADERS.join(', ')}, or an ACL as its body.`,
  });
}

/** The ACL in the headers, if any. */
export function readListHeaders(headers: Headers, ownerId: string): AccessList | undefined {
  const name = headers.get(CANNED_HEADER);
  const named = [...GRANT_HEADERS].filter(([header]) => headers.has(header));
  if (name === undefined) {
    if (named.length === 0) return undefined;
    return distinct(named.flatMap(([header, permission]) => readGrants(header, headers.get(header) ?? '', { permission, ownerId })));
  }
  if (named.length > 0) throw new S3Error('InvalidRequest', 'Specifying both Canned ACLs and Header Grants is not allowed.');
  if (!CANNED_LISTS.has(name)) {
    throw invalidArgument(CANNED_HEADER, name, `${CANNED_HEADER} is "${name}", expected one of ${[...CANNED_LISTS.keys()].join(', ')}.`);
  }
  const list = CANNED_LISTS.get(name);
  if (list === undefined) throw new S3Error('NotImplemented', `The ACL ${name} is not implemented here: it applies only to AWS services.`);
  return list;
}

const publicPart = (grants: AccessList = []): readonly string[] =>
  grants.flatMap(({ grantee, permission }) => (grantee === 'owner' ? [] : [`${grantee} ${permission}`])).toSorted();

/**
 * A grant to a group can be spelt as a canned ACL, as a grant header or in the body. Throws AccessDenied unless the request would also be allowed
 * with the condition keys of the spellings that it does not use.
 */
export function authorizeGrants({ terms, headers, bucket = '' }: ControlRequest, list: AccessList): void {
  if (terms === undefined || publicPart(list).length === 0) return;
  const [canned = ''] = [...CANNED_LISTS].find(([, grants]) => publicPart(grants).join() === publicPart(list).join()) ?? [];
  const granted = [...GRANT_HEADERS].map(([header, permission]) => {
    const groups = GROUPS.filter((group) => list.some((grant) => grant.grantee === group && grant.permission === permission));
    return [header, groups.map((group) => `uri=${GROUP_PREFIX}${group}`).join()] as const;
  });
  const others = [[CANNED_HEADER, canned] as const, ...granted].filter(([header, value]) => value !== '' && !headers.has(header));
  const contextEntries = others.flatMap(([header, value]) => [`s3:${header}`, value]);
  const permissions = (terms.actions ?? []).map((action) => ({ action, resource: s3Arn(bucket), contextEntries }));
  const denial = firstDenial(terms, permissions);
  if (denial !== undefined) throw denial;
}

/** `id="OWNER", uri="http://..."`, with or without quotes. */
function readGrants(
  header: string,
  value: string,
  { permission, ownerId }: { readonly permission: Permission; readonly ownerId: string },
): AccessList {
  return value.split(',').map((item) => {
    const [word = '', ...rest] = item.split('=');
    const kind = (['id', 'uri', 'emailAddress'] as const).find((known) => known === word.trim());
    if (kind === undefined) throw invalidArgument(header, value, 'Argument format not recognized');
    const name = rest.join('=').trim().replace(/^"|"$/g, '');
    return { grantee: findGrantee({ kind, value: name, argument: kind }, ownerId), permission };
  });
}

function readDocument(body: Buffer, ownerId: string): AccessList {
  try {
    const policy = ACL_DOCUMENT.parse(body);
    findGrantee({ kind: 'id', value: policy.only('Owner').only('ID').ownText(), argument: 'CanonicalUser/ID' }, ownerId);
    const grants = policy.only('AccessControlList').all('Grant');
    if (grants.length > GRANT_LIMIT)
      throw new S3Error('MalformedXML', `The ACL has ${grants.length} grants, expected at most ${GRANT_LIMIT}.`);
    return distinct(grants.map((grant) => readGrant(grant, ownerId)));
  } catch (error) {
    const known = toS3Error(error);
    throw known?.code === 'MalformedXML' ? new S3Error('MalformedACLError', known.message) : error;
  }
}

function readGrant(grant: XmlElement, ownerId: string): Grant {
  const text = grant.only('Permission').ownText();
  const permission = PERMISSIONS.find((known) => known === text);
  if (permission === undefined) throw new S3Error('MalformedXML', `Permission is "${text}", expected one of ${PERMISSIONS.join(', ')}.`);
  return { grantee: findGrantee(nameOf(grant.only('Grantee')), ownerId), permission };
}

function nameOf(grantee: XmlElement): Name {
  const type = grantee.attribute('type');
  switch (type) {
    // S3 requires a type, but released versions accept grantees without one.
    case undefined:
    case 'CanonicalUser':
      return { kind: 'id', value: grantee.only('ID').ownText(), argument: 'CanonicalUser/ID' };
    case 'Group':
      return { kind: 'uri', value: grantee.only('URI').ownText(), argument: 'Group/URI' };
    case 'AmazonCustomerByEmail':
      return { kind: 'emailAddress', value: grantee.only('EmailAddress').ownText(), argument: 'EmailAddress' };
    default:
      throw new S3Error('MalformedXML', `The type of a Grantee is "${type}", expected CanonicalUser, Group or AmazonCustomerByEmail.`);
  }
}

/** Throws for an unsupported grantee. */
function findGrantee({ kind, value, argument }: Name, ownerId: string): Grant['grantee'] {
  const group = GROUPS.find((name) => value === GROUP_PREFIX + name);
  if (kind === 'id' && value === ownerId) return 'owner';
  if (kind === 'uri' && group !== undefined) return group;
  if (kind === 'emailAddress') throw new S3Error('UnresolvableGrantByEmailAddress', `No account here has the address "${value}".`);
  if (value === 'http://acs.amazonaws.com/groups/s3/LogDelivery') {
    throw new S3Error(
      'NotImplemented',
      'Grants to the group LogDelivery are not implemented here: use a bucket policy on the target bucket.',
    );
  }
  throw new S3Error('InvalidArgument', kind === 'id' ? 'Invalid id' : 'Invalid group uri', {
    ArgumentName: argument,
    ArgumentValue: value,
    Detail: `An ACL can name only the bucket owner, whose ID is "${ownerId}", and the groups ${GROUPS.join(' and ')}.`,
  });
}

function distinct(list: AccessList): AccessList {
  return list.filter((grant, index) => {
    return index === list.findIndex(({ grantee, permission }) => grantee === grant.grantee && permission === grant.permission);
  });
}
