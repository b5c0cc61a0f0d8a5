/** The format of cluster version 2: one document with all identities, which nodes of that version read and write during a rolling upgrade. */
import { isDeepStrictEqual } from 'node:util';
import { constants } from 'node:zlib';
import { type EntityOf, entitiesOf, findById, type Identities, KINDS, type Kind, withEntity, withoutEntity } from '../identities.ts';
import { recordsOf, signerOf } from '../signers.ts';
import { IdentitiesFullError } from './capacity.ts';
import { MAX_SETTING_BYTES, pack, unpack } from './hidden-settings.ts';
import { remainingRecords, type Task } from './tasks.ts';

/** The subject of the only task of a document. */
export const WHOLE_DOCUMENT = 'document';
/** Additions leave this much to changes that restrict. */
const RESERVE_BYTES = 16 << 10;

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
  return { change, identities, tasks: documentTasks(change, records) };
}

/** A document has one list of pending records, whichever changes they stem from. */
export function mergeTasks({ change, identities, tasks }: State): readonly Task[] {
  return documentTasks(change, [...new Set(tasks.flatMap((task) => remainingRecords(task, identities)))]);
}

function documentTasks(change: number, records: readonly string[]): readonly Task[] {
  return records.length === 0 ? [] : [{ subject: WHOLE_DOCUMENT, change, records }];
}

/** Throws IdentitiesFullError. */
export function encodeDocument({ change, identities, tasks }: State, { isAddition }: { readonly isAddition: boolean }): string {
  // Neighbors in the order of creation compress best.
  const lists = Object.fromEntries(
    KINDS.map((kind) => [
      kind,
      [...entitiesOf(identities, kind).byId.values()].toSorted((left, right) => left.createdMs - right.createdMs),
    ]),
  );
  const pending = tasks.flatMap((task) => remainingRecords(task, identities));
  const text = pack({ ...lists, change, recorded: change, pending });
  const limitBytes = isAddition ? MAX_SETTING_BYTES - RESERVE_BYTES : MAX_SETTING_BYTES;
  if (text.length <= limitBytes) return text;
  if (isAddition) throw new IdentitiesFullError(text.length, limitBytes);
  // Marking all records as pending takes no space, and the best compression gains some in a document that older nodes have filled.
  const deleted = pending.filter((name) => signerOf(identities, name) === undefined);
  const recorded = deleted.length === pending.length ? change : 0;
  const smallest = pack({ ...lists, change, recorded, pending: deleted }, { level: constants.Z_BEST_COMPRESSION, memLevel: 9 });
  if (smallest.length > limitBytes) throw new IdentitiesFullError(smallest.length, limitBytes);
  return smallest;
}
