/**
 * Access control lists (ACLs). The only grantees are the bucket owner and the groups AllUsers and AuthenticatedUsers.
 *
 * Only bucket ACLs can grant access to others. Objects are always private to the bucket owner.
 */

import type { XmlValue } from '../../xml/writer.ts';
import { type Schema, TEXT, texts, xmlDocument } from '../request/xml-schema.ts';
import type { S3Service } from '../service.ts';

/** Clients that derive from MinIO's repeat the attribute `xsi:type` in an element `Type`, and some add an empty `Email`. The attribute decides. */
export const GRANTS_SCHEMA: Schema = {
  Grant: [{ Grantee: texts('ID', 'DisplayName', 'EmailAddress', 'URI', 'Type', 'Email'), Permission: TEXT }],
};
export const ACL_DOCUMENT = xmlDocument('AccessControlPolicy', { Owner: texts('ID', 'DisplayName'), AccessControlList: GRANTS_SCHEMA });

type Owner = S3Service['owner'];

export const PERMISSIONS = ['FULL_CONTROL', 'READ', 'WRITE', 'READ_ACP', 'WRITE_ACP'] as const;
export type Permission = (typeof PERMISSIONS)[number];
/** All clients, and all authenticated clients. */
export const GROUPS = ['AllUsers', 'AuthenticatedUsers'] as const;
export type Group = (typeof GROUPS)[number];
export type Grant = { readonly grantee: 'owner' | Group; readonly permission: Permission };
export type AccessList = readonly Grant[];

/** The prefix of a group's URI. */
export const GROUP_PREFIX = 'http://acs.amazonaws.com/groups/global/';

/** The ACL of every object, and the default ACL of a bucket. */
export const PRIVATE_LIST: AccessList = [{ grantee: 'owner', permission: 'FULL_CONTROL' }];

const granting = (grantee: Group, ...permissions: readonly Permission[]): AccessList => [
  ...PRIVATE_LIST,
  ...permissions.map((permission) => ({ grantee, permission })),
];

/** The canned ACLs as they apply to a bucket; undefined for those of AWS services. */
export const CANNED_LISTS: ReadonlyMap<string, AccessList | undefined> = new Map([
  ['private', PRIVATE_LIST],
  ['public-read', granting('AllUsers', 'READ')],
  ['public-read-write', granting('AllUsers', 'READ', 'WRITE')],
  ['authenticated-read', granting('AuthenticatedUsers', 'READ')],
  // These two are about objects. S3 ignores them for buckets.
  ['bucket-owner-read', PRIVATE_LIST],
  ['bucket-owner-full-control', PRIVATE_LIST],
  ['aws-exec-read', undefined],
  ['log-delivery-write', undefined],
]);

/** Completes the message for a rejected object ACL. */
export const NO_OBJECT_ACLS = 'would set an object ACL, which is not supported; use a bucket policy instead.';

/** Whether the ACL has a grantee other than the owner. S3 considers both groups public. */
export function isPublic(list: AccessList): boolean {
  return list.some(({ grantee }) => grantee !== 'owner');
}

/** The content of the document `AccessControlPolicy`. */
export function accessControlPolicy(owner: Owner, list: AccessList): { readonly [name: string]: XmlValue } {
  const person = { ID: owner.id, DisplayName: owner.displayName };
  const grants = list.map(({ grantee, permission }) => {
    const [type, who] = grantee === 'owner' ? ['CanonicalUser', person] : ['Group', { URI: GROUP_PREFIX + grantee }];
    const attributes = { '@xmlns:xsi': 'http://www.w3.org/2001/XMLSchema-instance', '@xsi:type': type };
    return { Grantee: { ...attributes, ...who }, Permission: permission };
  });
  return { Owner: person, AccessControlList: { Grant: grants } };
}
