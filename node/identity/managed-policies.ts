/** The AWS managed policies that are relevant here, and one for the cluster API. They are immutable. */
import { encodeStatements } from '../policy/statement.ts';
import { readUserPolicy } from '../policy/user-policy.ts';
import type { Policy, PolicyText } from './identities.ts';

export const managedPolicies: readonly Policy[] = [
  managed('AdministratorAccess', { id: 'ANPAIWMBCKSKIEE64ZLYK', what: 'full access to buckets and users', actions: '*' }),
  managed('AmazonS3FullAccess', {
    id: 'ANPAIFIR6V6BVTRAHWINE',
    what: 'full access to all buckets',
    actions: ['s3:*', 's3-object-lambda:*'],
  }),
  managed('AmazonS3ReadOnlyAccess', {
    id: 'ANPAIZTJ4DXE7G6AGAE6M',
    what: 'read-only access to all buckets',
    actions: ['s3:Get*', 's3:List*', 's3:Describe*', 's3-object-lambda:Get*', 's3-object-lambda:List*'],
  }),
  managed('IAMReadOnlyAccess', {
    id: 'ANPAJKSO7NDY4T57MWDSQ',
    what: 'read-only access to users, groups, roles and policies',
    actions: ['iam:Generate*', 'iam:Get*', 'iam:List*', 'iam:Simulate*'],
  }),
  managed('OpenLakeClusterReadOnlyAccess', {
    id: 'ANPAOPENLAKECLUSTERRO',
    what: 'read-only access to the status of the cluster, and to the names and sizes of all buckets',
    actions: 'openlake:GetClusterStatus',
  }),
];

type Definition = { readonly id: string; readonly what: string; readonly actions: string | readonly string[] };

function managed(name: string, { id, what, actions }: Definition): Policy {
  const statement = { Effect: 'Allow', Action: actions, Resource: '*' };
  const text = policyText(JSON.stringify({ Version: '2012-10-17', Statement: [statement] }));
  const createdMs = Date.parse('2015-02-06T18:40:58Z');
  const versions = [{ ...text, number: 1, createdMs }];
  return { id, name, path: '/', createdMs, tags: [], description: `Gives ${what}.`, versions, newest: 1, current: 1 };
}

/** Throws PolicyError for a document that is not valid. */
export function policyText(document: string): PolicyText {
  return { document, statements: encodeStatements(readUserPolicy(document)) };
}
