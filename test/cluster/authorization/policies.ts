/** The policies of a scenario: some fixed ones that allow or deny everything, and random ones. */
import type { Permission, Statement } from './evaluator.ts';
import { OBJECT } from './s3-cases.ts';
import { USER_AGENT } from './signing.ts';

export type Policies = {
  /** Of the user and of the role. */
  readonly identity: readonly Statement[];
  readonly bucket: readonly Statement[];
  readonly session: readonly Statement[];
};

/** What policies can name. */
export type Names = {
  readonly account: string;
  readonly bucket: string;
  readonly user: string;
  readonly role: string;
  readonly versions: readonly string[];
  /** All that any request of the scenario requires. */
  readonly permissions: readonly Permission[];
};

const ALLOW_ALL: Statement = { Effect: 'Allow', Action: ['*'], Resource: ['*'] };
/** A policy needs a statement. */
const NOTHING: Statement = { Effect: 'Allow', Action: ['sqs:SendMessage'], Resource: ['*'] };

function everything(Effect: Statement['Effect'], bucket: string): Statement {
  return { Effect, Principal: { AWS: ['*'] }, Action: ['s3:*'], Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`] };
}

export const fixedPolicies: Readonly<Record<string, (names: Names) => Policies>> = {
  'identity policies allow everything, and the bucket policy nothing': ({ bucket, account }) => ({
    identity: [ALLOW_ALL],
    bucket: [{ ...everything('Allow', bucket), Principal: { AWS: [`arn:aws:iam::${account}:root`] } }],
    session: [ALLOW_ALL],
  }),
  'only the bucket policy allows everything': ({ bucket }) => ({
    identity: [NOTHING],
    bucket: [everything('Allow', bucket)],
    session: [NOTHING],
  }),
  'the bucket policy denies everything': ({ bucket }) => ({
    identity: [ALLOW_ALL],
    bucket: [everything('Deny', bucket)],
    session: [ALLOW_ALL],
  }),
};

export class Dice {
  readonly #next: () => number;

  constructor(next: () => number) {
    this.#next = next;
  }

  chance(probability: number): boolean {
    return this.#next() < probability;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[Math.floor(this.#next() * items.length)] as Item;
  }

  /** Each with this probability, and at least one. */
  some<Item>(items: readonly Item[], probability: number): readonly Item[] {
    const chosen = items.filter(() => this.chance(probability));
    return chosen.length > 0 ? chosen : [this.pick(items)];
  }
}

type Key = readonly [key: string, operators: readonly string[], values: readonly string[]];
const EQUALS = ['StringEquals', 'StringNotEquals', 'StringEqualsIfExists'];
const LIKE = ['StringLike', 'StringNotLike'];

const SIGNATURE_KEYS: readonly Key[] = [
  ['s3:authType', EQUALS, ['REST-HEADER', 'REST-QUERY-STRING', 'POST']],
  ['s3:signatureversion', EQUALS, ['AWS', 'AWS4-HMAC-SHA256']],
];

function globalKeys({ account, user, role }: Names): readonly Key[] {
  return [
    ['aws:SourceIp', ['IpAddress', 'NotIpAddress'], ['127.0.0.0/8', '10.0.0.0/8']],
    ['aws:SecureTransport', ['Bool'], ['true', 'false']],
    ['aws:UserAgent', EQUALS, [USER_AGENT, 'other']],
    ['aws:PrincipalTag/team', EQUALS, ['users', 'roles', 'other']],
    ['aws:PrincipalTag/team', ['Null'], ['true', 'false']],
    ['aws:PrincipalType', EQUALS, ['Account', 'User', 'AssumedRole', 'Anonymous']],
    ['aws:PrincipalAccount', EQUALS, [account, 'anonymous']],
    ['aws:PrincipalArn', ['ArnLike', 'ArnNotLike'], [user, role]],
    ['aws:username', LIKE, ['user-*', 'other']],
  ];
}

/** Keys of single actions. */
function actionKeys({ bucket, versions }: Names): readonly (readonly [actions: string, key: Key])[] {
  const reads = 'GetObject GetObjectVersion GetObjectAcl GetObjectVersionAcl GetObjectTagging GetObjectVersionTagging';
  return [
    ['ListBucket ListBucketVersions', ['s3:prefix', LIKE, ['secret/*', 'data/*']]],
    ['GetObjectVersion GetObjectVersionAcl GetObjectVersionTagging DeleteObjectVersion', ['s3:VersionId', EQUALS, [...versions, 'null']]],
    ['PutObject', ['s3:x-amz-copy-source', LIKE, [`${bucket}/secret/*`, `${bucket}/data/*`]]],
    ['PutObject', ['s3:RequestObjectTag/class', EQUALS, ['gold', 'lead']]],
    [`${reads} PutObjectTagging DeleteObjectTagging`, ['s3:ExistingObjectTag/class', EQUALS, ['gold', 'lead']]],
  ];
}

/** `seesSignatures`: whether conditions may depend on how a request is signed. */
export function randomPolicies(dice: Dice, names: Names, seesSignatures: boolean): Policies {
  const { account, user, role, permissions } = names;
  const bucket = `arn:aws:s3:::${names.bucket}`;
  const actionsOn = (isOf: (resource: string) => boolean): readonly string[] => [
    ...new Set(permissions.filter(({ resource }) => isOf(resource)).map(({ action }) => action)),
  ];
  const [ofBucket, ofAll] = [actionsOn((resource) => resource.startsWith(bucket)), actionsOn(() => true)];
  const keys = [...globalKeys(names), ...(seesSignatures ? [...SIGNATURE_KEYS, ...SIGNATURE_KEYS] : [])];
  const condition = ([key, operators, values]: Key) => ({ Condition: { [dice.pick(operators)]: { [key]: dice.some(values, 0.3) } } });
  const objects = (): string => `${bucket}/${dice.pick(['*', '*', '*', 'data/*', 'secret/*', 'd?ta/*', OBJECT])}`;
  const statement = (Effect: Statement['Effect'], actions: readonly string[], share: number): Statement => ({
    Effect,
    Action: dice.some(actions, share),
    Resource: [bucket, objects()],
    ...(dice.chance(Effect === 'Deny' ? 0.8 : 0.3) ? condition(dice.pick(keys)) : {}),
  });
  const specific = (): Statement => {
    const [actions, key] = dice.pick(actionKeys(names));
    const Action = actions.split(' ').map((action) => `s3:${action}`);
    return { Effect: dice.pick(['Allow', 'Deny']), Action, Resource: [bucket, `${bucket}/*`], ...condition(key) };
  };
  const iam = dice.some(['user', 'group', 'role', 'policy', 'oidc-provider'], 0.5).map((type) => `arn:aws:iam::${account}:${type}/*`);
  const identity: readonly Statement[] = [
    { Effect: 'Allow', Action: dice.some(ofAll, 0.5), ...(dice.chance(0.5) ? { Resource: ['*'] } : { NotResource: [objects(), ...iam] }) },
    statement('Deny', ofBucket, 0.15),
    {
      Effect: 'Deny',
      Action: [dice.pick(['iam:Get*', 'iam:*Policy', 'sts:*'])],
      Resource: iam,
      ...condition(dice.pick(globalKeys(names))),
    },
    specific(),
  ];
  const named = (one: Statement): Statement => {
    // AWS evaluates NotPrincipal for the account, the role and the session one by one; only "not this user" has a plain meaning.
    if (one.Effect === 'Deny' && dice.chance(0.15)) return { ...one, NotPrincipal: { AWS: [user, `arn:aws:iam::${account}:root`] } };
    return { ...one, Principal: { AWS: dice.chance(0.6) ? ['*'] : dice.some([user, role, `arn:aws:iam::${account}:root`], 0.4) } };
  };
  const allows = [0.5, 0.4].map((share) => statement('Allow', ofBucket, share));
  const denies = [0.2, 0.2].map((share) => statement('Deny', ofBucket, share));
  return {
    identity,
    bucket: [...allows, ...denies, specific(), specific(), specific()].map(named),
    session: [{ Effect: 'Allow', NotAction: dice.some(ofAll, 0.12).slice(-24), Resource: ['*'] }, statement('Deny', ofBucket, 0.08)],
  };
}
