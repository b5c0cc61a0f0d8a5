/** Which tokens of an OpenID provider are valid, and when the provider is asked for its keys. */
import assert from 'node:assert/strict';
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { nobody, type Provider, withEntity } from '../../../node/identity/identities.ts';
import { claimValues, WebTokenError, WebTokens } from '../../../node/identity/web-tokens.ts';

const ISSUER = 'https://id.example.com';
const MINUTE = 60_000;
const registered: Provider = {
  id: 'FIRST',
  name: 'id.example.com',
  path: '/',
  createdMs: 0,
  tags: [],
  clientIds: ['openlake'],
  thumbprints: [],
};

type Key = { readonly kid: string | undefined; readonly publicKey: KeyObject; readonly privateKey: KeyObject };

const keyOf = (kid: string, modulusLength = 2048): Key => ({ kid, ...generateKeyPairSync('rsa', { modulusLength }) });
const [first, second] = [keyOf('first'), keyOf('second')];
const keySet = (...keys: readonly Key[]): string =>
  JSON.stringify({ keys: keys.map(({ kid, publicKey }) => ({ ...publicKey.export({ format: 'jwk' }), kid })) });

/** Signed by hand, because libraries refuse to make most of these tokens. */
function tokenOf({ kid, privateKey }: Key, claims: object = {}): string {
  const payload = { iss: ISSUER, aud: 'openlake', sub: 'me', iat: 0, exp: 86_400, ...claims };
  const text = [{ alg: 'RS256', kid }, payload].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${text}.${sign('sha256', Buffer.from(text), privateKey).toString('base64url')}`;
}

class Node {
  /** What the provider returns; undefined while it is down. */
  keys: string | undefined = keySet(first);
  provider = registered;
  fetches = 0;
  readonly tokens = new WebTokens(() => {
    this.fetches += 1;
    return this.keys === undefined ? Promise.reject(new Error('refused')) : Promise.resolve(this.keys);
  });

  async outcome(token: string, nowMs = 0): Promise<string> {
    try {
      await this.tokens.read(token, withEntity(nobody, 'providers', this.provider), nowMs);
      return 'valid';
    } catch (error) {
      assert.ok(error instanceof WebTokenError, String(error));
      return error.problem;
    }
  }
}

test('a claim that identifies the caller has one value', async () => {
  const node = new Node();
  const wrong = [{ sub: ['you', 'me'] }, { sub: 7 }, { sub: '' }, { sub: {} }, { email: ['a@example.com', 'b'] }, { iss: [ISSUER] }];
  for (const claims of wrong) assert.equal(await node.outcome(tokenOf(first, claims)), 'invalid', JSON.stringify(claims));
  assert.equal(await node.outcome(tokenOf(first, { aud: ['other', 'openlake'], groups: ['a', 'b'] })), 'valid');
});

test('claim names are case-sensitive', async () => {
  const claims = { sub: 'you', Sub: 'me', team: 'a', Team: 'b', ROLE: 'admin' };
  const token = await new Node().tokens.read(tokenOf(first, claims), withEntity(nobody, 'providers', registered), 0);
  const values = ['sub', 'SUB', 'team', 'Team', 'role', 'oaud'].map((name) => claimValues(token, `ID.example.com:${name}`).join());
  assert.deepEqual(values, ['you', 'you', 'a', 'b', '', 'openlake']);
  assert.deepEqual(claimValues(token, 'other.example.com:sub'), []);
});

test('a new registration or new thumbprints drop the cached keys at once', async () => {
  for (const change of [{ id: 'SECOND' }, { thumbprints: ['a'.repeat(40)] }]) {
    const node = new Node();
    assert.equal(await node.outcome(tokenOf(first)), 'valid');
    node.keys = keySet(second);
    node.provider = { ...registered, ...change };
    assert.deepEqual([await node.outcome(tokenOf(first)), await node.outcome(tokenOf(second))], ['invalid', 'valid']);
  }
});

test('a withdrawn key is rejected after five minutes', async () => {
  const node = new Node();
  await node.outcome(tokenOf(first));
  node.keys = keySet(second);
  assert.deepEqual([await node.outcome(tokenOf(first), 4 * MINUTE), await node.outcome(tokenOf(first), 5 * MINUTE)], ['valid', 'invalid']);
});

test('keys are refreshed in the background, so no call waits for a slow provider and a withdrawn key still ends in time', async () => {
  const fetches: PromiseWithResolvers<string>[] = [];
  const tokens = new WebTokens(() => {
    const fetch = Promise.withResolvers<string>();
    fetches.push(fetch);
    return fetch.promise;
  });
  const identities = withEntity(nobody, 'providers', registered);
  const cold = tokens.read(tokenOf(first), identities, 0);
  fetches[0]?.resolve(keySet(first));
  await cold;
  for (let minute = 1; minute <= 120; minute += 1) {
    tokens.refreshAhead(identities, minute * MINUTE);
    // An idle hour, then calls while the provider has not answered.
    if (minute > 60) await tokens.read(tokenOf(first), identities, minute * MINUTE);
    fetches.at(-1)?.resolve(keySet(minute < 120 ? first : second));
    await setImmediate();
  }
  assert.equal(fetches.length, 1 + 120 / 4);
  await assert.rejects(tokens.read(tokenOf(first), identities, 120 * MINUTE), { problem: 'invalid' });
  tokens.refreshAhead(nobody, 125 * MINUTE);
  assert.equal(fetches.length, 1 + 120 / 4, 'a deleted provider was contacted');
});

test('a provider that fails is asked once in ten seconds', async () => {
  for (const keys of [undefined, '<html>', '{"keys":7}']) {
    const node = new Node();
    node.keys = keys;
    for (let ms = 0; ms < 10_000; ms += 1000) assert.equal(await node.outcome(tokenOf(first), ms), 'provider does not answer');
    assert.equal(node.fetches, 1);
    node.keys = keySet(first);
    assert.equal(await node.outcome(tokenOf(first), 10_000), 'valid');
  }
});

test('cached keys outlast an outage of the provider for an hour', async () => {
  const node = new Node();
  await node.outcome(tokenOf(first));
  node.keys = undefined;
  const crowd = await Promise.all(Array.from({ length: 10 }, () => node.outcome(tokenOf(second), MINUTE)));
  assert.deepEqual([...new Set(crowd), node.fetches], ['provider does not answer', 2]);
  assert.equal(await node.outcome(tokenOf(first), 59 * MINUTE), 'valid');
  assert.equal(await node.outcome(tokenOf(first), 60 * MINUTE), 'provider does not answer');
});

test('a weak or malformed key makes the token invalid', async () => {
  const weak = keyOf('first', 1024);
  for (const keys of [keySet(weak), '{"keys":[{"kty":"RSA","kid":"first"}]}', '{"keys":[{"kty":"RSA","kid":"first","n":"!","e":7}]}']) {
    const node = new Node();
    node.keys = keys;
    assert.equal(await node.outcome(tokenOf(weak)), 'invalid', keys);
  }
});

test('a token without a key id is tried with each key', async () => {
  const node = new Node();
  node.keys = keySet(first, second);
  const unnamed = { ...second, kid: undefined };
  assert.equal(await node.outcome(tokenOf(unnamed)), 'valid');
  assert.equal(await node.outcome(tokenOf(unnamed, { aud: 'other' })), 'wrong audience');
  assert.equal(await node.outcome(tokenOf({ ...keyOf('third'), kid: undefined })), 'invalid');
});
