/** The primitives of a creation that takes several writes (protocol.md, "Creating a bucket"). */
import type { NativeEngine, RawCache } from './addon.ts';
import { type Calls, present } from './calls.ts';

export type PendingCreation = { readonly bucket: string; readonly token: string };

export type CreationPrimitives = {
  /** As `createBucket`, but the bucket has the token until `endCreation`. */
  beginCreation(creation: PendingCreation, cache: RawCache | undefined): Promise<void>;
  hasCreationToken(creation: PendingCreation): Promise<boolean>;
  /** Gives the bucket a setting, unless it has that already. False: the bucket does not have the token. */
  addCreationSetting(creation: PendingCreation, name: string, text: string): Promise<boolean>;
  /** Removes the token, or any if none is given. */
  endCreation(creation: { readonly bucket: string; readonly token?: string }): Promise<void>;
};

export function creationPrimitives(native: NativeEngine, calls: Calls): CreationPrimitives {
  return {
    async beginCreation({ bucket, token }, cache) {
      await calls.run((id) => native.beginCreation(id, bucket, cache, token));
    },
    async hasCreationToken({ bucket, token }) {
      return present((await calls.run((id) => native.hasCreationToken(id, bucket, token))).flag, 'flag');
    },
    async addCreationSetting({ bucket, token }, name, text) {
      return present((await calls.run((id) => native.addCreationSetting(id, bucket, token, name, text))).flag, 'flag');
    },
    async endCreation({ bucket, token }) {
      await calls.run((id) => native.endCreation(id, bucket, token));
    },
  };
}
