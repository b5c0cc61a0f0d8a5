/** The loops over the steps of a link's operations, against scripted responses and in simulated time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AwsError } from '../../../node/client/aws-client.ts';
import {
  type LinkSession,
  putLinkRequest,
  readLink,
  retryingSend,
  runOperation,
  waitForImport,
} from '../../../node/client/link-requests.ts';
import { buildXml, type XmlContent } from '../../../node/xml/writer.ts';

const failure = (status: number, code: string): AwsError => new AwsError({ status, code, message: `${code}: the reason` });
const UNAVAILABLE = failure(503, 'ServiceUnavailable');
const step = (token?: string, Status?: XmlContent): string =>
  buildXml('RemoteOperationResult', { IsTruncated: token !== undefined, NextContinuationToken: token, Objects: 3, Status });
const linked = (Status: XmlContent): string => buildXml('RemoteConfiguration', { Remote: 'a', Bucket: 'corp', Mode: 'ReadOnly', Status });
const ignore = (): void => undefined;

/** Each request takes a second. The last response repeats. */
function scripted(...responses: readonly (string | Error)[]): LinkSession & { readonly queries: string[] } {
  let nowMs = 0;
  const queries: string[] = [];
  return {
    queries,
    nowMs: () => nowMs,
    sleep: async (milliseconds) => void (nowMs += milliseconds),
    async send({ query = '' }) {
      const response = responses[Math.min(queries.push(query), responses.length) - 1] ?? '';
      nowMs += 1000;
      if (response instanceof Error) throw response;
      return { body: response };
    },
  };
}

test('a failed step is repeated with its token', async () => {
  const session = scripted(step('t1'), UNAVAILABLE, new Error('ECONNRESET'), step());
  const { objects } = await runOperation(session, { bucket: 'b', operation: 'warm', prefix: 'a b&(c)' }, ignore);
  const query = 'remote-warm&prefix=a%20b%26%28c%29';
  assert.deepEqual([objects, session.queries], [3, [query, ...Array(3).fill(`${query}&continuation-token=t1`)]]);
});

test('retries end after a minute, or early for a refusal or an endpoint that never responded', async () => {
  for (const [error, leastMs, mostMs] of [
    [UNAVAILABLE, 60_000, 65_000],
    [new Error('ECONNREFUSED'), 3000, 6000],
    [failure(403, 'AccessDenied'), 1000, 1000],
  ] as const) {
    const session = scripted(error);
    await assert.rejects(runOperation(session, { bucket: 'b', operation: 'sync' }, ignore), error);
    assert.ok(session.nowMs() >= leastMs && session.nowMs() <= mostMs, `${error.message} after ${session.nowMs()} ms`);
  }
});

const warmed = (Bytes: number): string =>
  buildXml('RemoteOperationResult', { IsTruncated: true, NextContinuationToken: 't', Phase: 'warm', Bytes });

test('steps that achieve nothing do not prolong the retries, except those of a flush', async () => {
  const session = (bytesOf: (index: number) => number): LinkSession =>
    scripted(...Array.from({ length: 100 }, (_, index) => [warmed(bytesOf(index)), UNAVAILABLE]).flat(), step());
  const [advancing, stalled] = [(index: number) => index, (index: number) => index % 2];
  await runOperation(session(advancing), { bucket: 'b', operation: 'warm' }, ignore);
  await runOperation(session(stalled), { bucket: 'b', operation: 'flush' }, ignore);
  await assert.rejects(runOperation(session(stalled), { bucket: 'b', operation: 'warm' }, ignore), UNAVAILABLE);
});

test('a request that links is repeated for 15 seconds', async () => {
  const request = putLinkRequest('b', {});
  await retryingSend(scripted(new Error('ECONNRESET'), UNAVAILABLE, ''))(request);
  const session = scripted(UNAVAILABLE);
  await assert.rejects(retryingSend(session)(request), UNAVAILABLE);
  assert.ok(session.nowMs() >= 15_000 && session.nowMs() <= 20_000, `after ${session.nowMs()} ms`);
});

test('an unlink sends no DELETE to a store that shows no link', async () => {
  const session = scripted(buildXml('ListBucketResult', { Name: 'b' }));
  await assert.rejects(runOperation(session, { bucket: 'b', operation: 'unlink', isForced: true }, ignore), /bucket b is not linked/);
  assert.deepEqual(session.queries, ['remote']);
});

test('a flush outlasts an outage and a short block, and reports a long block', async () => {
  const steps = (count: number, State: string): string[] => Array<string>(count).fill(step('t', { State, Reason: 'the key was refused' }));
  const flush = { bucket: 'b', operation: 'flush' } as const;
  await runOperation(scripted(...steps(20, 'Stuck'), ...steps(100, 'Unavailable'), ...steps(20, 'Denied'), step()), flush, ignore);
  await assert.rejects(runOperation(scripted(...steps(40, 'Stuck'), step()), flush, ignore), /the link is Stuck: the key was refused/);
});

test('an unlink whose last response was lost has succeeded', async () => {
  const [refused, absent] = [failure(409, 'InvalidBucketState'), failure(404, 'NoSuchConfiguration')];
  const unlink = { bucket: 'b', operation: 'unlink' } as const;
  await runOperation(scripted(linked({}), UNAVAILABLE, refused, absent), unlink, ignore);
  await assert.rejects(runOperation(scripted(linked({}), UNAVAILABLE, refused, linked({})), unlink, ignore), refused);
  await assert.rejects(runOperation(scripted(linked({}), refused, absent), unlink, ignore), refused);
});

test('the wait for an import reports its progress, and gives up on a remote that stays down', async () => {
  const seen: number[] = [];
  const session = scripted(linked({ RemoteObjects: 1000 }), UNAVAILABLE, linked({ Imported: true }));
  await waitForImport(session, 'b', ({ remoteObjects }) => seen.push(remoteObjects));
  assert.deepEqual(seen, [1000]);
  await assert.rejects(waitForImport(scripted(linked({ State: 'Unavailable', Reason: 'refused' })), 'b', ignore), /Unavailable: refused/);
});

test('the listing with which another server responds is no link', async () => {
  assert.equal(await readLink(scripted(buildXml('ListBucketResult', { Name: 'b' })).send, 'b'), undefined);
});

test('the wait for an import ends after 15 seconds of failures without progress, also if the state alternates', async () => {
  const failing = linked({ State: 'Unavailable', Reason: 'out of order' });
  const attempts = (objectsOf: (index: number) => number): string[] =>
    Array.from({ length: 200 }, (_, index) => [linked({ State: 'Importing', RemoteObjects: objectsOf(index) }), failing]).flat();
  const session = scripted(...attempts(() => 1000));
  await assert.rejects(waitForImport(session, 'b', ignore), /Unavailable: out of order/);
  assert.ok(session.nowMs() >= 15_000 && session.nowMs() <= 21_000, `after ${session.nowMs()} ms`);
  await waitForImport(scripted(...attempts((index) => index), linked({ Imported: true })), 'b', ignore);
  await assert.rejects(waitForImport(scripted(linked({ State: 'Diverged', Reason: 'held' })), 'b', ignore), /Diverged: held/);
  await assert.rejects(waitForImport(scripted(linked({ State: 'Importing' })), 'b', ignore), /no progress for 120 seconds/);
});

test('no other response passes for a verification', async () => {
  const verify = { bucket: 'b', operation: 'verify' } as const;
  const listing = buildXml('ListBucketResult', { IsTruncated: false });
  for (const body of ['', listing, step(), buildXml('RemoteOperationResult', { IsTruncated: false, Phase: 'flush' })]) {
    const session = scripted(body);
    await assert.rejects(runOperation(session, verify, ignore), /does not support verify/);
    assert.deepEqual(session.queries, ['remote-verify']);
  }
});

const flushing = (State: string, IsTruncated = true): string =>
  buildXml('RemoteOperationResult', { IsTruncated, NextContinuationToken: 't', Phase: 'flush', Status: { State, Reason: 'why' } });

test('the flush of a repair outlasts an outage, and reports a long block', async () => {
  const repair = { bucket: 'b', operation: 'verify', repairs: true, downloads: true } as const;
  const session = scripted(
    ...Array.from({ length: 100 }, () => [flushing('Unavailable'), UNAVAILABLE]).flat(),
    flushing('Diverged', false),
  );
  await runOperation(session, repair, ignore);
  assert.equal(session.queries[1], 'remote-verify&repair=true&download=true&continuation-token=t');
  await assert.rejects(runOperation(scripted(flushing('Stuck')), repair, ignore), /the link is Stuck: why/);
});
