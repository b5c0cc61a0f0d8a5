/** What crosses to the policy evaluator (`native/policy`) and back. Policies are in their stored format, each in a field of its own. */

/** Condition keys and their values: key, value, key, value, ... */
export type Facts = readonly string[];

/** A bucket's settings of these names. A role has only `policy`, its trust policy. */
export type ResourcePolicies = {
  readonly policy?: string | undefined;
  readonly acl?: string | undefined;
  readonly publicAccess?: string | undefined;
};

/** The caller of a request and the policies that apply to them. */
export type AccessTerms = {
  /** `root`, `user NAME`, `role NAME` or `anonymous`. */
  readonly principal: string;
  /** What errors call the caller; absent if they are anonymous. */
  readonly arn?: string | undefined;
  readonly facts: Facts;
  readonly identity?: string | undefined;
  readonly session?: string | undefined;
  readonly resource?: ResourcePolicies | undefined;
  /** The actions that the request performs on the bucket or object in its URL. */
  readonly actions?: readonly string[] | undefined;
  /** A condition depends on the request's body or on the object's tags, so `actions` have to be evaluated again with those. */
  readonly isProvisional?: boolean | undefined;
};

/** One action on one ARN. `facts` add to those of the request. */
export type Permission = { readonly action: string; readonly resource: string; readonly facts?: Facts | undefined };

export type Decision = {
  readonly outcome: 'allow' | 'explicit-deny' | 'implicit-deny';
  /** The end of AWS's message, like "with an explicit deny in a session policy". Empty for `allow`. */
  readonly reason: string;
  /** A condition asked for `s3:ExistingObjectTag/`. */
  readonly readsObjectTags: boolean;
};
