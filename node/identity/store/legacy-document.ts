/** The format of cluster version 2: one document with all identities. It is read until a node has migrated it (checkpoints.ts). */
import { isDeepStrictEqual } from 'node:util';
import { type EntityOf, entitiesOf, findById, type Identities, KINDS, type Kind, withEntity, withoutEntity } from '../identities.ts';
import { recordsOf } from '../signers.ts';
import { unpack } from './hidden-settings.ts';
import type { Task } from './tasks.ts';

/** The subject of the only task of a document. */
export const WHOLE_DOCUMENT = 'document';

type Stored = { readonly [K in Kind]?: readonly EntityOf<K>[] } & {
  readonly change: number;
  /** Signer records that have yet to be written. */
  readonly pending: readonly string[];
  /** If it differs from `change`, the records of all existing keys and roles are pending too. */
  readonly recorded?: number;
};

/** The committed state, in either format. */
export type State = {
  /** Counts the changes. */
  readonly change: number;
  readonly identities: Identities;
  readonly tasks: readonly Task[];
};

/** `known`: an earlier snapshot, whose indexes are reused. */
export function decodeDocument(text: string, known: Identities): State {
  const { change, pending, recorded, ...lists } = unpack(text) as Stored;
  let identities = known;
  for (const kind of KINDS) {
    const entities: readonly EntityOf<Kind>[] = lists[kind] ?? [];
    const [old, ids] = [entitiesOf(known, kind), new Set(entities.map(({ id }) => id))];
    for (const entity of old.byId.values()) if (!ids.has(entity.id)) identities = withoutEntity(identities, kind, entity);
    for (const entity of entities)
      if (!isDeepStrictEqual(findById(old, entity.id), entity)) identities = withEntity(identities, kind, entity);
  }
  const records = recorded === change ? pending : [...pending, ...[...(lists.users ?? []), ...(lists.roles ?? [])].flatMap(recordsOf)];
  return { change, identities, tasks: records.length === 0 ? [] : [{ subject: WHOLE_DOCUMENT, change, records }] };
}
