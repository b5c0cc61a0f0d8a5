/**
 * `npm run bench:identities [USERS...]`: the CPU time of four nodes for one call of IAM or STS, as the number of users grows. All users have one
 * access key and are members of one group. Needs `npm run build`.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Semaphore } from '../../node/engine/semaphore.ts';
import { textTable } from '../../node/text/table.ts';
import { fourNodes } from '../cluster/four-nodes.ts';
import { addEmployee, iamCaller, policyOf, textIn } from '../cluster/iam-requests.ts';
import { processorTimeUs } from './processor-time.ts';

const CALLS = 100;
const PODS = 2000;
/** Long enough for the background work that follows changes. */
const SETTLE_MS = 2500;

const sizes = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [100, 5000, 20_000];
if (!sizes.every((size) => Number.isInteger(size) && size >= CALLS)) throw new Error(`expected user counts, each at least ${CALLS}`);

await using cluster = await fourNodes();
using admin = iamCaller(cluster.config, cluster.root);
const pids = cluster.nodes.map(({ pid }) => pid);

const allow = (Action: string): string => policyOf({ Effect: 'Allow', Action: ['sts:AssumeRole', Action], Resource: '*' });
const putStaffPolicy = (action: string): Promise<string> =>
  admin.call('PutGroupPolicy', { GroupName: 'staff', PolicyName: 'all', PolicyDocument: allow(action) });
const account = textIn(await admin.call('CreateGroup', { GroupName: 'staff' }), 'Arn').split(':')[4];
await putStaffPolicy('s3:*');
const trust = policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: account } });
const RoleArn = textIn(await admin.call('CreateRole', { RoleName: 'job', AssumeRolePolicyDocument: trust }), 'Arn');
using pod = iamCaller(cluster.config, await addEmployee(admin, 'user-0'));

const assume = (): Promise<string> => pod.call('AssumeRole', { RoleArn, RoleSessionName: 'pod' });

/** Milliseconds of CPU for each of `count` units of work. */
async function measure(count: number, work: () => Promise<unknown>): Promise<number> {
  await sleep(SETTLE_MS);
  const startUs = processorTimeUs(pids);
  await work();
  return (processorTimeUs(pids) - startUs) / 1000 / count;
}

/** One call after the other, about users from all over the list. */
async function measureEach(users: number, call: (UserName: string) => Promise<unknown>, count = CALLS): Promise<number> {
  return await measure(count, async () => {
    for (let index = 0; index < count; index += 1) await call(`user-${Math.floor((index * users) / count)}`);
  });
}

let round = 0;

async function measureAll(users: number): Promise<Readonly<Record<string, number>>> {
  round += 1;
  const created = new Map<string, string>();
  const createKey = async (UserName: string): Promise<unknown> =>
    created.set(UserName, textIn(await admin.call('CreateAccessKey', { UserName }), 'AccessKeyId'));
  const policy = { PolicyName: 'own', PolicyDocument: allow(`s3:Get${round}*`) };
  return {
    CreateUser: await measureEach(users, (name) => admin.call('CreateUser', { UserName: `new-${round}-${name}` })),
    CreateAccessKey: await measureEach(users, createKey),
    DeleteAccessKey: await measureEach(users, (UserName) =>
      admin.call('DeleteAccessKey', { UserName, AccessKeyId: created.get(UserName) ?? '' }),
    ),
    PutUserPolicy: await measureEach(users, (UserName) => admin.call('PutUserPolicy', { UserName, ...policy })),
    GetUser: await measureEach(users, (UserName) => admin.call('GetUser', { UserName }), 5 * CALLS),
    'ListUsers, 100 of them': await measureEach(users, () => admin.call('ListUsers')),
    [`AssumeRole, ${PODS} at once`]: await measure(PODS, () => Promise.all(Array.from({ length: PODS }, assume))),
    'PutGroupPolicy, per member': await measure(users, () => putStaffPolicy(`s3:List${round}*`)),
  };
}

const turns = new Semaphore(64);
const columns: Readonly<Record<string, number>>[] = [];
let hired = 1;
for (const users of sizes) {
  console.error(`creating ${users} users`);
  const numbers = Array.from({ length: users - hired }, (_, index) => hired + index);
  await Promise.all(numbers.map((number) => turns.run(() => addEmployee(admin, `user-${number}`))));
  // The JavaScript compiler has to warm up, or the first size would look expensive.
  if (hired === 1) await measureAll(users);
  hired = users;
  columns.push(await measureAll(users));
}

const [base = {}] = columns;
const rows = Object.entries(base).map(([name, baseMs]) => [
  name,
  ...columns.map(({ [name]: ms = 0 }) => `${ms.toFixed(2)} (${(ms / baseMs).toFixed(2)} x)`),
]);
console.log(textTable([['CPU MS OF ALL NODES', ...sizes.map((size) => `${size} USERS`)], ...rows]));
