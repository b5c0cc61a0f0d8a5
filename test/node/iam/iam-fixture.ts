/** IAM over memory: operations by name and parameters, and what they answer. */
import assert from 'node:assert/strict';
import { XMLParser } from 'fast-xml-parser';
import type { AccessTerms } from '../../../node/engine/addon.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { apis } from '../../../node/iam/operations.ts';
import { iamRouter } from '../../../node/iam/router.ts';
import { IdentityStore } from '../../../node/identity/identity-store.ts';
import { KeyUses } from '../../../node/identity/key-uses.ts';
import { Revocations } from '../../../node/identity/revocations.ts';
import { type FetchKeys, WebTokens } from '../../../node/identity/web-tokens.ts';
import { type MemoryBucket, memoryPrimitives } from '../s3/memory-primitives.ts';
import { controlRequest } from '../s3/s3-fixture.ts';

export const ACCOUNT = '123456789012';

type Words = Readonly<Record<string, string>>;
/** The principal of a request, and the policies that authorize it. */
export type Sender = { readonly principal: string; readonly terms?: AccessTerms; readonly session?: string; readonly accessKey?: string };

export type MemoryIam = {
  readonly buckets: ReadonlyMap<string, MemoryBucket>;
  readonly identities: IdentityStore;
  readonly uses: KeyUses;
  /** The elements of the result. Fails if the answer is an error. */
  readonly call: (action: string, words?: Words, sender?: Sender) => Promise<Result>;
  /** The code and the message of the error that it must answer. */
  readonly refusal: (action: string, words?: Words, sender?: Sender) => Promise<string>;
};

/** Elements by name; lists are lists of members. */
export type Result = { readonly [name: string]: string | Result | readonly (string | Result)[] };

const parser = new XMLParser({
  ignoreAttributes: true,
  parseTagValue: false,
  isArray: (name) => name === 'member',
});

export const OWNER_SECRET = 'secret of the owner';

/** `fetchKeys`: those of OpenID providers. `wrap` injects faults into the store. */
export function memoryIam(
  fetchKeys: FetchKeys = () => Promise.reject(new Error('none')),
  wrap = (memory: Primitives): Primitives => memory,
): MemoryIam {
  const buckets = new Map<string, MemoryBucket>();
  const faults: unknown[] = [];
  const primitives = wrap(memoryPrimitives(buckets));
  const identities = new IdentityStore(primitives);
  const revocations = new Revocations(primitives, identities);
  const uses = new KeyUses(memoryPrimitives(buckets));
  const answer = iamRouter(
    {
      identities,
      revocations,
      uses,
      account: ACCOUNT,
      webTokens: new WebTokens(fetchKeys),
      ownerSecretKey: () => OWNER_SECRET,
    },
    ({ fault }) => faults.push(fault),
  );
  const send = async (
    action: string,
    words: Words = {},
    sender: Sender = { principal: 'root' },
  ): Promise<{ readonly status: number; readonly document: Record<string, Result> }> => {
    const version = apis.find(({ operations }) => operations.some(({ name }) => name === action))?.version ?? '2010-05-08';
    const body = new URLSearchParams({ Action: action, Version: version, ...words }).toString();
    const headers = { 'content-type': 'application/x-www-form-urlencoded; charset=utf-8' };
    const { status, body: text } = await answer({ ...controlRequest('POST', '/', { body, headers }), ...sender });
    assert.deepEqual(faults.splice(0), [undefined]);
    return { status, document: parser.parse(text.replace(/^<\?xml.*\?>\n/, '')) };
  };
  return {
    buckets,
    identities,
    uses,
    call: async (action, words, sender) => {
      const { status, document } = await send(action, words, sender);
      assert.equal(status, 200, JSON.stringify(document));
      return (document[`${action}Response`]?.[`${action}Result`] ?? {}) as Result;
    },
    refusal: async (action, words, sender) => {
      const { status, document } = await send(action, words, sender);
      const { Code: code, Message: message, Type: type } = (document['ErrorResponse']?.['Error'] ?? {}) as Result;
      assert.equal(type, status < 500 ? 'Sender' : 'Receiver');
      return `${status} ${code}: ${message}`;
    },
  };
}
