/**
 * Every operation, way to sign and kind of credentials, allowed and denied, against an independent evaluator. And: however a request is
 * spelled or batched, it gets the decision of its plain form.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { apis } from '../../../node/iam/operations.ts';
import { operations } from '../../../node/s3/operations.ts';
import { readSource } from '../../architecture/sources.ts';
import { random, seed } from '../../support/random.ts';
import type { Reply } from '../signed-request.ts';
import { isAllowed, type Principal } from './evaluator.ts';
import { queryRequest } from './iam-cases.ts';
import { Dice, fixedPolicies, randomPolicies } from './policies.ts';
import { type Case, deleteObjects, OBJECT, SOURCE, UPLOADED, withBody, xml } from './s3-cases.ts';
import { Account, type Caller, element, OPEN_ROLE, type Scenario } from './scenario.ts';
import { encodePath, type Request, SIGNINGS, type Signing, type Spelling, V2_SUBRESOURCES } from './signing.ts';

const RANDOM_SCENARIOS = 8;
const SPELLING_SCENARIOS = 4;

const LOG_DELIVERY: Principal = { type: 'AssumedRole', identityPolicy: [], context: {} };

const account = new Account();
let stsCases: readonly Case[] = [];

const stsCase = (name: string, parameters = {}): Case => ({ name, request: queryRequest(name, parameters), permissions: [] });

before(async () => {
  await account.start();
  const assume = { RoleArn: account.arn(`role/${OPEN_ROLE}`), RoleSessionName: 'job' };
  stsCases = [
    stsCase('GetCallerIdentity'),
    stsCase('GetSessionToken'),
    { ...stsCase('AssumeRole', assume), permissions: [{ action: 'sts:AssumeRole', resource: assume.RoleArn }] },
    stsCase('AssumeRoleWithWebIdentity', { ...assume, WebIdentityToken: await account.webToken() }),
  ];
});
after(() => account[Symbol.asyncDispose]());

const isCovered = (parameter: string): boolean => V2_SUBRESOURCES.includes(parameter) || /^(prefix|max-|list-type)/.test(parameter);

/** The ways in which a caller can send a request. */
function signingsOf({ name, request }: Case, { credentials }: Caller): readonly Signing[] {
  if (name.startsWith('PostObject')) return credentials === undefined ? ['unsigned form'] : ['form V4', 'form V2'];
  if (credentials === undefined) return ['unsigned'];
  if (request.service !== undefined) return ['header', 'presigned V4'];
  return [
    'header',
    'presigned V4',
    ...(request.body === undefined ? [] : (['streaming'] as const)),
    ...(Object.keys(request.query ?? {}).every(isCovered) ? (['presigned V2'] as const) : []),
  ];
}

function expected({ name, request, permissions, excludes }: Case, caller: Caller, signing: Signing, { policies }: Scenario): string {
  const isTemporary = caller.credentials?.token !== undefined;
  if (name === 'AssumeRoleWithWebIdentity') return 'allowed';
  // STS API reference, "Compare AWS STS credentials".
  const isExcluded = [
    caller.type === 'Anonymous' && (excludes !== undefined || request.service !== undefined),
    caller.type !== 'Account' && excludes === 'all but root',
    request.service === 'iam' && isTemporary && caller.type !== 'AssumedRole',
    name === 'GetSessionToken' && isTemporary,
    name === 'AssumeRole' && caller.type === 'Account',
  ].includes(true);
  const principal = { ...caller, context: { ...caller.context, ...SIGNINGS[signing] } };
  const bucketPolicy = request.bucket === undefined ? [] : policies.bucket;
  return !isExcluded && permissions.every((permission) => isAllowed(principal, permission, bucketPolicy)) ? 'allowed' : 'denied';
}

/** `allowed`, `denied`, or a reply that is neither, like SignatureDoesNotMatch. */
function decisionOf({ status, code, body }: Reply, { errors = [] }: Pick<Case, 'errors'> = {}): string {
  // DeleteObjects reports the error of a key in a reply with 200; HEAD has no body.
  if (['AccessDenied', 'InvalidClientTokenId', 'MissingAuthenticationToken'].includes(code) || (status === 403 && code === ''))
    return 'denied';
  // GetObjects does too, in the first line of an entry.
  const [, failedEntry] = /^([45]\d\d 0 0 \w+)\n/.exec(body.toString()) ?? [];
  if (failedEntry !== undefined) return failedEntry === '403 0 0 AccessDenied' ? 'denied' : failedEntry;
  // What S3 answers for a bucket policy outside its owner's account.
  if (status === 405) return 'denied';
  return (status < 300 && code === '') || errors.includes(status) ? 'allowed' : `${status} ${code} ${element('Message', { body })}`;
}

async function decide(
  operation: Case,
  caller: Caller,
  scenario: Scenario,
  how: { signing: Signing; spelling?: Spelling },
): Promise<string> {
  const decision = decisionOf(await account.send(operation.request, caller.credentials, how), operation);
  if (decision === 'allowed') await scenario.undo(operation);
  return decision;
}

function assertNone(mismatches: readonly string[], { policies }: Scenario): void {
  const report = [`${mismatches.length} mismatches with OPENLAKE_SEED=${seed}`, ...mismatches.slice(0, 40), JSON.stringify(policies)];
  assert.ok(mismatches.length === 0, report.join('\n'));
}

/** `choose`: in which of the possible ways each request is signed. */
async function checkMatrix(scenario: Scenario, choose: (signings: readonly Signing[]) => readonly Signing[]): Promise<void> {
  const mismatches: string[] = [];
  for (const operation of [...scenario.cases, ...account.iamCases, ...stsCases]) {
    for (const caller of scenario.callers) {
      for (const signing of choose(signingsOf(operation, caller))) {
        const [wanted, got] = [expected(operation, caller, signing, scenario), await decide(operation, caller, scenario, { signing })];
        if (got !== wanted) mismatches.push(`${operation.name} / ${caller.name} / ${signing}: ${got}, expected ${wanted}`);
      }
    }
  }
  assertNone(mismatches, scenario);
}

describe('the matrix', { concurrency: 4 }, () => {
  test('has a row for every operation', async () => {
    const { cases } = await account.scenario((names) => randomPolicies(new Dice(random(seed)), names, true));
    // The operations of the data plane precede `Control`.
    const [, native = ''] = /const ALL: [^=]*= \[(.*?)RequestKind::Control/s.exec(readSource('native/http/src/metrics/kind.rs')) ?? [];
    const registered = [...operations, ...apis.flatMap((api) => api.operations)].map(({ name }) => name);
    const rows = [...cases, ...account.iamCases, ...stsCases].map(({ name }) => name.replace(/,.*/, ''));
    assert.deepEqual(new Set(rows), new Set([...registered, ...(native.match(/(?<=::)\w+/g) ?? [])]));
  });

  for (const [name, policiesOf] of Object.entries(fixedPolicies)) {
    test(name, async () => await checkMatrix(await account.scenario(policiesOf), (all) => all));
  }

  for (let number = 1; number <= RANDOM_SCENARIOS; number += 1) {
    test(`random policies ${number}`, async () => {
      const dice = new Dice(random(seed + number));
      await checkMatrix(await account.scenario((names) => randomPolicies(dice, names, true)), (all) => [dice.pick(all)]);
    });
  }
});

/** The same request with another spelling of its copy source, and with a parameter that S3 ignores. */
function respell({ headers = {}, query, ...request }: Request, dice: Dice): Request {
  const [path, ...version] = headers['x-amz-copy-source']?.split('?') ?? [];
  const spellings = path === undefined ? [] : [`/${path}`, path.replaceAll('/', '%2F'), path.replace(/\/secret\//, '/%73ecret%2f')];
  const source = path === undefined ? {} : { 'x-amz-copy-source': [dice.pick(spellings), ...version].join('?') };
  const ignored = dice.chance(0.5) ? { 'x-id': dice.pick(['GetObject', 'DeleteBucket']) } : {};
  return { ...request, headers: { ...headers, ...source }, query: { ...query, ...ignored } };
}

async function checkSpellings(scenario: Scenario, caller: Caller, dice: Dice): Promise<readonly string[]> {
  const mismatches: string[] = [];
  // Most spellings concern objects.
  for (const operation of scenario.cases.filter(({ request }) => dice.chance(request.key === undefined ? 0.2 : 0.8))) {
    const signings = signingsOf(operation, caller);
    const plain = await decide(operation, caller, scenario, { signing: signings[0] ?? 'header' });
    const choices = ['isVirtualHosted', 'encodesAll', 'reordersQuery', 'hasUpperCaseHeaders', 'hoistsHeaders'] as const;
    const how = { signing: dice.pick(signings), spelling: Object.fromEntries(choices.map((choice) => [choice, dice.chance(0.5)])) };
    const request = respell(operation.request, dice);
    const got = await decide({ ...operation, request }, caller, scenario, how);
    if (got !== plain) mismatches.push(`${operation.name} / ${caller.name} / ${JSON.stringify([how, request])}: ${got}, plain: ${plain}`);
  }
  return mismatches;
}

/** Requests that do the work of others: batch deletes, direct reads, forms, multipart uploads and log delivery. */
async function checkIndirectForms(
  { bucket: { name: bucket }, policies }: Scenario,
  caller: Caller,
  dice: Dice,
): Promise<readonly string[]> {
  const { credentials } = caller;
  const send = async (request: Request, signing: Signing = 'header'): Promise<string> =>
    decisionOf(await account.send(request, credentials, { signing }));
  const pairs: (readonly [what: string, indirect: string, plain: string])[] = [];

  const keys = dice.some([`${OBJECT}2`, `${SOURCE}2`, 'data/gone', 'dota/gone', 'gone'], 0.8);
  const headers = dice.chance(0.5) ? { 'x-amz-bypass-governance-retention': 'true' } : {};
  const deletes = keys.map((key) => ({ method: 'DELETE', bucket, key, headers, query: dice.chance(0.5) ? { versionId: 'null' } : {} }));
  const { status, body } = await account.send(deleteObjects(bucket, deletes, headers), credentials);
  for (const single of deletes) {
    const [, result = `${status} ${body}`] = new RegExp(`<(Deleted|Error)><Key>${RegExp.escape(single.key)}<`).exec(body.toString()) ?? [];
    const decision = result === 'Error' || status === 403 ? 'denied' : result.replace('Deleted', 'allowed');
    pairs.push([`DeleteObjects of ${JSON.stringify(single)}`, decision, await send(single)]);
  }

  for (const key of [OBJECT, SOURCE]) {
    const direct = await send({ method: 'GET', bucket, key, headers: { 'x-openlake-direct': '1' } });
    pairs.push([`a direct read of ${key}`, direct, await send({ method: 'GET', bucket, key })]);
  }

  for (const key of [UPLOADED, 'secret/new']) {
    const put = await send(withBody({ method: 'PUT', bucket, key }, 'x'));
    const form = credentials === undefined ? 'unsigned form' : dice.pick(['form V4', 'form V2'] as const);
    pairs.push([`PostObject of ${key}`, await send({ method: 'POST', bucket, key, body: 'x' }, form), put]);
    if (credentials === undefined) continue;
    pairs.push([`CreateMultipartUpload of ${key}`, await send({ method: 'POST', bucket, key, query: { uploads: '' } }), put]);
    const logging = { method: 'PUT', bucket, query: { logging: '' } };
    const target = `<LoggingEnabled><TargetBucket>${bucket}</TargetBucket><TargetPrefix>${encodePath(key)}</TargetPrefix></LoggingEnabled>`;
    const enable = await send(withBody(logging, xml('BucketLoggingStatus', target)));
    const disable = await send(withBody(logging, xml('BucketLoggingStatus')));
    // A bucket that lets S3's log delivery write is a valid target for everyone.
    const isOpen = isAllowed(LOG_DELIVERY, { action: 's3:PutObject', resource: `arn:aws:s3:::${bucket}/${key}` }, policies.bucket);
    pairs.push([`PutBucketLogging to ${key}`, enable, disable === 'allowed' && !isOpen ? put : disable]);
  }
  return pairs
    .filter(([, indirect, plain]) => indirect !== plain)
    .map(([what, got, plain]) => `${what} / ${caller.name}: ${got}, plain: ${plain}`);
}

describe('a request gets the decision of its plain single form', { concurrency: 4 }, () => {
  for (let number = 1; number <= SPELLING_SCENARIOS; number += 1) {
    test(`random policies ${number}`, async () => {
      const dice = new Dice(random(seed - number));
      const scenario = await account.scenario((names) => randomPolicies(dice, names, false));
      const mismatches: string[] = [];
      for (const caller of scenario.callers) {
        mismatches.push(...(await checkSpellings(scenario, caller, dice)), ...(await checkIndirectForms(scenario, caller, dice)));
      }
      assertNone(mismatches, scenario);
    });
  }
});
