/**
 * The identities as they are stored: one text in the setting of a hidden bucket. One for all of them, so that a change is made whole or not at
 * all, whatever it touches: nobody can get a policy that is being deleted.
 */
import { isDeepStrictEqual } from 'node:util';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { type EntityOf, type Identities, KINDS, type Kind, nobody, withEntity } from './identities.ts';
import { recordsOf, type Signer, signerOf } from './signers.ts';

export type IdentityDocument = Identities & {
  /** Counts the changes. */
  readonly change: number;
  /** Records that still have to follow from the last change (signers.ts). */
  readonly pending: readonly string[];
  /**
   * The last change by a node that writes records as they are today. An older one leaves the number behind, and then all records have to
   * be written again.
   */
  readonly recorded?: number;
};

export const noDocument: IdentityDocument = { ...nobody, change: 0, pending: [] };

/** Names of the records that do not follow from the document yet. */
export function pendingRecords(document: IdentityDocument): readonly string[] {
  const { change, pending, recorded } = document;
  return recorded === change ? pending : [...new Set([...pending, ...signersOf(document).keys()])];
}

/** Compressed: a setting has 1 MiB, and names and policies repeat themselves. */
export function encodeDocument(document: IdentityDocument): string {
  const { change, pending, recorded } = document;
  const lists = Object.fromEntries(KINDS.map((kind) => [kind, [...document[kind].byId.values()]]));
  return deflateRawSync(JSON.stringify({ ...lists, change, pending, recorded })).toString('base64');
}

export function decodeDocument(text: string): IdentityDocument {
  type Stored = Omit<IdentityDocument, keyof Identities> & { readonly [K in Kind]?: readonly EntityOf<K>[] };
  const stored = JSON.parse(inflateRawSync(Buffer.from(text, 'base64')).toString()) as Stored;
  let identities = nobody;
  for (const kind of KINDS) for (const entity of stored[kind] ?? []) identities = withEntity(identities, kind, entity);
  return { ...stored, ...identities };
}

export type Signers = ReadonlyMap<string, Signer>;

export function signersOf(identities: Identities): Signers {
  const names = [...identities.users.byId.values(), ...identities.roles.byId.values()].flatMap(recordsOf);
  return new Map(names.map((name) => [name, signerOf(identities, name) ?? []]));
}

/** The records that say something else after a change, or are new or gone. */
export function changedSigners(before: Signers, after: Signers): readonly string[] {
  return [...new Set([...before.keys(), ...after.keys()])].filter((name) => !isDeepStrictEqual(before.get(name), after.get(name)));
}
