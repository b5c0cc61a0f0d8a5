/** The users and bucket policies of a cluster in memory. node/policy compiles each document, both to accept it and to judge requests. */
import assert from 'node:assert/strict';
import { AwsError } from '../../../node/client/aws-client.ts';
import { readBucketPolicy } from '../../../node/policy/bucket-policy.ts';
import { problemOf } from '../../../node/policy/missing-principals.ts';
import { replacePrincipals } from '../../../node/policy/principals.ts';
import { isPublic } from '../../../node/policy/public.ts';
import type { Choice, Statement } from '../../../node/policy/statement.ts';
import { readUserPolicy } from '../../../node/policy/user-policy.ts';
import { fits } from '../../../node/policy/wildcards.ts';
import { type Plan, planAccess } from '../../../operator/tenants/access/plan.ts';
import type { Holder, Step, Stored, Wanted, WantedBucket, WantedUser } from '../../../operator/tenants/access/state.ts';

const ACCOUNT = '123456789012';
export const arnOf = (user: string): string => `arn:aws:iam::${ACCOUNT}:user/${user}`;
export const policyOf = (...Statement: readonly object[]): string =>
  Statement.length === 0 ? '' : JSON.stringify({ Version: '2012-10-17', Statement });

export const wantedBucket = (name: string, policy: string, namespace = 'home'): WantedBucket => ({
  name,
  namespace,
  policy,
  isOmitted: false,
  isPaused: false,
  deniesComplianceLock: false,
});
export const wantedUser = (name: string, more: Partial<WantedUser> = {}): WantedUser => ({
  name,
  namespace: name.split('.')[0] ?? '',
  standing: 'active',
  buckets: [],
  policies: [],
  ...more,
});

/** `user` is empty for an anonymous request. */
export type Request = { readonly user: string; readonly bucket: string; readonly action: string; readonly key: string };

const compiled = new Map<string, readonly Statement[]>();

/** Of a bucket, or else of a user. Every principal counts as existing. */
export function compile(document: string, bucket?: string): readonly Statement[] {
  if (document === '') return [];
  const people = { account: ACCOUNT, ownerId: 'owner', find: ({ name }: { readonly name: string }) => `user ${name}` as const };
  const key = `${bucket} ${document}`;
  const statements =
    compiled.get(key) ?? (bucket === undefined ? readUserPolicy(document) : readBucketPolicy(document, { bucket, people }));
  compiled.set(key, statements);
  return statements;
}

const matches = ({ isNot, values }: Choice, text: string): boolean => values.some((value) => fits(value, text)) !== isNot;

const verdicts = new WeakMap<Statement, Map<Request, boolean>>();

function applies(statement: Statement, request: Request): boolean {
  const known = verdicts.get(statement) ?? new Map<Request, boolean>();
  const verdict = known.get(request);
  if (verdict !== undefined) return verdict;
  const [{ who, actions, resources, conditions }, { user, bucket, action, key }] = [statement, request];
  const isMet =
    (who === undefined || matches(who, `user ${user}`)) &&
    matches(resources, `arn:aws:s3:::${bucket}/${key}`) &&
    matches(actions, action.toLowerCase()) &&
    conditions.every(
      (condition) => condition.key === 'aws:PrincipalArn' && condition.values.includes(arnOf(user)) !== condition.operator.includes('Not'),
    );
  verdicts.set(statement, known.set(request, isMet));
  return isMet;
}

export function isAllowed(statements: readonly Statement[], request: Request): boolean {
  const applying = statements.filter((statement) => applies(statement, request));
  return applying.length > 0 && applying.every(({ effect }) => effect === 'allow');
}

/** Of a bucket's policy, and of each policy of an OpenLakeUser. */
const MAX_BYTES = 20_480;

function checkSize(step: Step): AwsError | undefined {
  if (!('document' in step) || step.document.length <= MAX_BYTES) return undefined;
  if (step.kind === 'userPolicy') return new AwsError({ status: 409, code: 'LimitExceeded', message: 'too large' });
  // The plan knows this refusal by the nodes' wording.
  const message = problemOf(() => compile(step.document, step.name)) ?? assert.fail('nodes accept larger policies');
  return new AwsError({ status: 400, code: 'MalformedPolicy', message });
}

type User = { readonly id: string; readonly namespace: string; readonly policies: Map<string, string>; isActive: boolean | undefined };
type Bucket = { readonly namespace: string; source: string; ids: ReadonlyMap<string, string>; blocksPublic: boolean };

export class AccessModel {
  readonly users = new Map<string, User>();
  readonly buckets = new Map<string, Bucket>();
  #created = 0;

  addBucket(name: string, namespace = 'home', blocksPublic = false): void {
    this.buckets.set(name, { namespace, source: '', ids: new Map(), blocksPublic });
  }

  /** As GetBucketPolicy returns it. */
  policy(bucket: string): string {
    const { source = '', ids } = this.buckets.get(bucket) ?? {};
    return (
      source && replacePrincipals(source, (arn) => (ids?.has(arn) === true && ids.get(arn) !== this.#idOf(arn) ? `${ids.get(arn)}` : arn))
    );
  }

  /** Judges requests by the present state. */
  judge(): (request: Request) => boolean {
    const ofBuckets = new Map([...this.buckets.keys()].map((name) => [name, compile(this.policy(name), name)]));
    const ofUsers = new Map([...this.users].map(([name, { policies }]) => [name, [...policies.values()].flatMap((text) => compile(text))]));
    return (request) =>
      (request.user === '' || this.users.get(request.user)?.isActive === true) &&
      isAllowed([...(ofUsers.get(request.user) ?? []), ...(ofBuckets.get(request.bucket) ?? [])], request);
  }

  /** One pass. It ends early, as in a crash, once `afterStep` returns false. Steps of `failing` holders fail. */
  run(wanted: Wanted, afterStep: (step?: Step) => boolean = () => true, failing: readonly Holder[] = []): Plan | undefined {
    const [refusals, failures] = [new Map<Holder, Map<string, AwsError>>(), new Map<Holder, unknown>()];
    for (let round = 0; round < 20; round += 1) {
      const plan = planAccess(wanted, { ...this.observe(), refusals, failures });
      for (const step of plan.steps) {
        if (failing.includes(step.holder)) failures.set(step.holder, new Error('failed'));
        else {
          const error = this.#tryStep(step);
          if (error !== undefined && 'document' in step)
            refusals.set(step.holder, new Map([...(refusals.get(step.holder) ?? []), [step.document, error]]));
        }
        if (!afterStep(step)) return undefined;
      }
      if (plan.steps.length > 0) continue;
      for (const { name, standing } of wanted.users) {
        const user = this.users.get(name);
        if (user !== undefined && standing === 'active' && plan.users.get(name)?.mayHaveKeys === true) user.isActive = true;
      }
      afterStep();
      return plan;
    }
    return assert.fail('the plan does not converge');
  }

  #idOf(arn: string): string | undefined {
    return this.users.get(arn.slice(arn.indexOf('/') + 1))?.id;
  }

  observe(): Omit<Stored, 'refusals' | 'failures'> {
    const users = [...this.users].map(([name, { id, namespace, policies, isActive }]) => {
      const keys = isActive === undefined ? [] : [{ id, isActive }];
      return [name, { arn: arnOf(name), namespace, policies: new Map(policies), keys }] as const;
    });
    return {
      account: ACCOUNT,
      users: new Map(users),
      principals: new Set([...this.users].flatMap(([name, { id }]) => [arnOf(name), id])),
      buckets: new Map([...this.buckets].map(([name, { namespace }]) => [name, { namespace, policy: this.policy(name) }])),
    };
  }

  /** Returns the refusal, if any. */
  #tryStep(step: Step): AwsError | undefined {
    const refusal = checkSize(step);
    if (refusal !== undefined || this.#apply(step)) return refusal;
    return new AwsError({ status: 403, code: 'AccessDenied', message: 'public policies are blocked' });
  }

  /** Returns false for a refusal. Throws for a document that validation should have found invalid. */
  #apply(step: Step): boolean {
    const [user, bucket] = [this.users.get(step.name), this.buckets.get(step.name)];
    if (step.kind === 'createUser') {
      this.#created += 1;
      this.users.set(step.name, { id: `AIDA${this.#created}`, namespace: step.namespace, policies: new Map(), isActive: undefined });
    } else if (step.kind === 'deleteUser') this.users.delete(step.name);
    else if ('keys' in step && user !== undefined) user.isActive = step.kind === 'deleteKeys' ? undefined : false;
    else if (step.kind === 'userPolicy' && compile(step.document).length === 0) user?.policies.delete(step.policyName);
    else if (step.kind === 'userPolicy') user?.policies.set(step.policyName, step.document);
    else if (step.kind === 'bucketPolicy' && bucket !== undefined) {
      const statements = compile(step.document, step.name);
      if (bucket.blocksPublic && isPublic(statements)) return false;
      const arns = statements.flatMap(({ who }) => who?.values ?? []).flatMap((who) => (who === '*' ? [] : [arnOf(who.slice(5))]));
      bucket.ids = new Map(arns.map((arn) => [arn, this.#idOf(arn) ?? assert.fail(`${arn} does not exist`)]));
      bucket.source = step.document;
    }
    return true;
  }
}
