/** What the plan of a cluster's access is made from, and the steps that it consists of. */
import type { AwsError } from '../../../node/client/aws-client.ts';
import type { JsonStatement } from '../../../node/policy/json-statements.ts';
import type { RateLimits } from '../../../node/text/rate-limit.ts';
import type { BucketAccess } from '../user/access-policy.ts';

export type WantedBucket = {
  readonly name: string;
  readonly namespace: string;
  /** Undefined leaves the stored policy, and an empty one deletes it. */
  readonly policy: string | undefined;
  /** Whether the spec omits the policy, as a namespace does to leave it to an administrator. */
  readonly isOmitted: boolean;
  /** Whether the resource cannot be applied. Its bucket is then left as it is, and no grant to it grows. */
  readonly isPaused: boolean;
  /** Whether a change of its policy applies only as far as it takes access away. No grant to it grows. */
  readonly onlyRevokes?: boolean;
  readonly deniesComplianceLock: boolean;
  /** Those of the policies that the resource has written (bucket/marks.ts). */
  readonly marks?: readonly string[];
  /** Whether an undefined `policy` deletes the stored one if that is the resource's. */
  readonly reverts?: boolean;
  /** Applies if `policy` is undefined. */
  readonly ending?: Ending | undefined;
  /** The ARNs of users whom a Deny names, and who have existed. */
  readonly deniedUsers?: readonly string[] | undefined;
};

/** How the Allow statements of a bucket's deleted resources are known: by the marks of their policies, or by the policy of the spec. */
export type Ending = { readonly marks: readonly string[]; readonly declared: string; readonly onlyPublic: boolean };

export type WantedUser = {
  readonly name: string;
  readonly namespace: string;
  /** `paused` users gain nothing. `closed` ones are locked out. `orphan` ones have no resource. `unknown` ones are left as they are. */
  readonly standing: 'active' | 'paused' | 'closed' | 'deleted' | 'orphan' | 'unknown';
  readonly buckets: readonly BucketAccess[];
  readonly policies: readonly string[];
  /** The previous access key, once its grace period is over. */
  readonly expiredKey?: string | undefined;
};

/** `home`: the namespace of the cluster. */
export type Wanted = { readonly home: string; readonly buckets: readonly WantedBucket[]; readonly users: readonly WantedUser[] };

export type StoredUser = {
  readonly arn: string;
  /** Undefined for a user whom no resource has created. */
  readonly namespace: string | undefined;
  /** The inline policies that the operator writes, by name. */
  readonly policies: ReadonlyMap<string, string>;
  readonly keys: readonly { readonly id: string; readonly isActive: boolean }[];
  readonly rateLimits?: RateLimits;
};

export type Identities = {
  readonly account: string;
  readonly users: ReadonlyMap<string, StoredUser>;
  readonly roles?: ReadonlyMap<string, Pick<StoredUser, 'rateLimits'>>;
  /** ARNs and unique IDs of users and roles, the names of roles after `role/`, and the operator's access key. */
  readonly principals: ReadonlySet<string>;
};

/** `namespace` is undefined if it has none, or does not exist. */
export type StoredBucket = { readonly namespace: string | undefined; readonly policy: string };

/** The holder of a policy. */
export type Holder = `${'bucket' | 'user'}/${string}`;

/** The errors with which nodes have rejected documents, by document. */
export type Refusals = ReadonlyMap<string, AwsError>;

export type Stored = Identities & {
  /** A bucket that could not be read is missing. */
  readonly buckets: ReadonlyMap<string, StoredBucket>;
  /** The documents that nodes have rejected, for reasons that validation cannot see, such as Block Public Access. */
  readonly refusals: ReadonlyMap<Holder, Refusals>;
  /** The errors of this pass. These holders get no more steps in it. */
  readonly failures: ReadonlyMap<Holder, unknown>;
};

/** A policy whose stored document is not its goal. */
export type ChangingPolicy = {
  readonly holder: Holder;
  /** Of the bucket or user. */
  readonly name: string;
  /** Empty for the policy of a bucket. */
  readonly policyName: string;
  /** Undefined for the policy of a bucket. */
  readonly userArn: string | undefined;
  /** The stored document, and its statements. */
  readonly present: string;
  readonly stored: readonly JsonStatement[];
  /** The document that it is to have, and its statements. */
  readonly document: string;
  readonly goal: readonly JsonStatement[];
  /** Whether a step of its holder has failed in this pass. */
  readonly hasFailed: boolean;
  /** Of a bucket: whether its next document counts as applied by the resource. */
  readonly isOwn?: boolean;
};

export type Step = { readonly holder: Holder; readonly name: string; readonly phase: 'revoke' | 'deny' | 'allow' } & (
  | { readonly kind: 'deleteKeys' | 'deactivateKeys'; readonly keys: readonly string[] }
  | { readonly kind: 'createUser' | 'deleteUser'; readonly namespace: string }
  /** An empty document deletes the policy. */
  | {
      readonly kind: 'userPolicy' | 'bucketPolicy';
      readonly policyName: string;
      readonly document: string;
      readonly previous?: string;
      readonly isOwn?: boolean;
    }
);
