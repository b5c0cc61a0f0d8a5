/** The primitives with which an access key is revoked while an erasure set is down (protocol.md, "Revocation during an outage"). */
import type { NativeEngine, RawRevocation } from './addon.ts';
import { type Calls, present } from './calls.ts';

export type RevocationPrimitives = {
  /** Stores an intent, and makes every reachable node refuse the signer whose record is `bucket`. False: nothing was stored. */
  revokeSigner(bucket: string, options: { readonly isDeletion: boolean }): Promise<boolean>;
  /** The intents in the sets that answer. Without `isForced`, the drives are asked only if this node expects one. */
  listRevocations(options: { readonly isForced: boolean }): Promise<readonly RawRevocation[]>;
  /** Removes an intent. From then on only the signer's record refuses it, so the ordinary change must be enforced before. */
  completeRevocation(token: string): Promise<void>;
};

export function revocationPrimitives(native: NativeEngine, calls: Calls): RevocationPrimitives {
  return {
    async revokeSigner(bucket, { isDeletion }) {
      return present((await calls.run((id) => native.revokeSigner(id, bucket, isDeletion))).flag, 'flag');
    },
    async listRevocations({ isForced }) {
      return present((await calls.run((id) => native.listRevocations(id, isForced))).revocations, 'revocations');
    },
    async completeRevocation(token) {
      await calls.run((id) => native.completeRevocation(id, token));
    },
  };
}
