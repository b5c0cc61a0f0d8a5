/**
 * Three nodes change and read identities at once, migrate a legacy document, and crash anywhere. Calls are linearizable, a
 * change is enforced when its call returns, no record goes back, an access mark outlasts only changes of the rate limit, and the records
 * converge.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { findById, type Identities, listEntities, nobody, withEntity } from '../../../node/identity/identities.ts';
import type { IdentityStore } from '../../../node/identity/identity-store.ts';
import { changeOfSigner, signerOf, signerText } from '../../../node/identity/signers.ts';
import { HiddenSettings } from '../../../node/identity/store/hidden-settings.ts';
import { Replica, type Snapshot } from '../../../node/identity/store/replica.ts';
import { memoryPrimitives } from '../s3/memory-primitives.ts';
import { anyBursts, anyLife, NodesByTurns } from './nodes-by-turns.ts';
import { anyChanges, apply, type Change, firstChanges } from './random-changes.ts';
import {
  type Buckets,
  dump,
  HIDDEN,
  maintainAWhile,
  recordNames,
  recordText,
  staleRecords,
  storeAsDocument,
  storeOver,
  withoutMark,
} from './store-fixture.ts';

/** Every edit increments this counter, so it gives the position of a snapshot in the history. */
const COUNTER = { id: 'counter', name: 'counter', path: '/', createdMs: 0, tags: [], clientIds: [], thumbprints: [] };
const positionOf = ({ providers }: Identities): number => findById(providers, COUNTER.id)?.createdMs ?? 0;

const markOf = (text: string): number => Number(/^access-mark (\d+)$/m.exec(text)?.[1] ?? changeOfSigner(text));
const accessOf = (text: string): string => text.replaceAll(/^(as-of|access-mark|requests-per-second) .*\n/gm, '');

function ignoreCrash(error: unknown): void {
  if (!(error instanceof EngineError && error.code === 'ServiceUnavailable')) throw error;
}

class World {
  readonly buckets: Buckets = new Map();
  readonly #memory = memoryPrimitives(this.buckets);
  /** What the edits returned, by position: the expected content, independent of how it is stored. */
  readonly #proposals = new Map<number, unknown[]>();
  readonly #committed = new Map<number, Identities>([[0, nobody]]);
  readonly #acknowledged = new Set<number>();
  /** The highest position that a finished call has seen. */
  #floor = 0;
  #fresh = 0;
  pageWrites = 0;

  readonly primitives: Primitives = {
    ...this.#memory,
    writeBucketSettings: async (bucket, name, text = '', condition) => {
      const replaced = recordText(this.buckets, bucket.slice(HIDDEN.length)) ?? '';
      await this.#memory.writeBucketSettings(bucket, name, text, condition);
      if (name === 'identities') await this.#observeCommit();
      if (name === 'page') this.pageWrites += 1;
      if (name !== 'signer') return;
      const [before, change] = [changeOfSigner(replaced), changeOfSigner(text)];
      assert.ok(change >= before, `${bucket} went back from change ${before} to ${change}`);
      assert.equal(withoutMark(text), signerText(change, signerOf(this.#stateAt(change), bucket.slice(HIDDEN.length))));
      const keepsAccess = accessOf(text) !== '' && accessOf(text) === accessOf(replaced);
      assert.equal(markOf(text), keepsAccess ? markOf(replaced) : change, `the access mark of ${bucket}`);
    },
  };

  /** As a node finds it that has just started. */
  load(): Promise<Snapshot> {
    return new Replica(new HiddenSettings(this.#memory)).read();
  }

  async #observeCommit(): Promise<void> {
    const { change, identities } = await this.load();
    this.#observe(identities);
    assert.deepEqual(dump(identities), dump(this.#committed.get(change) ?? identities), `change ${change} was replaced`);
    this.#committed.set(change, identities);
  }

  #stateAt(change: number): Identities {
    return this.#committed.get(change) ?? assert.fail(`change ${change} was never committed`);
  }

  /** A snapshot must be exactly what some edit returned, with intact indexes. */
  #observe(identities: Identities): void {
    const content = dump(identities);
    const proposals = this.#proposals.get(positionOf(identities)) ?? [dump(nobody)];
    assert.ok(
      proposals.some((proposal) => isDeepStrictEqual(proposal, content)),
      'no edit returned this snapshot',
    );
    assert.equal([...listEntities(identities, 'users')].length, identities.users.byId.size);
  }

  async read(store: IdentityStore): Promise<void> {
    const floor = this.#floor;
    const identities = await store.read();
    this.#observe(identities);
    assert.ok(positionOf(identities) >= floor, 'a read missed a finished call');
    this.#floor = Math.max(this.#floor, positionOf(identities));
  }

  async change(store: IdentityStore, change: Change): Promise<void> {
    this.#fresh += 1;
    const [fresh, floor] = [this.#fresh, this.#floor];
    const { before, identities: after } = await store.change((known) => {
      const position = positionOf(known) + 1;
      const identities = withEntity(apply(known, change, fresh), 'providers', { ...COUNTER, createdMs: position });
      this.#proposals.set(position, [...(this.#proposals.get(position) ?? []), dump(identities)]);
      return { before: known, identities };
    });
    const position = positionOf(after);
    assert.ok(position > floor && !this.#acknowledged.has(position), 'a change overwrote another one');
    this.#acknowledged.add(position);
    this.#floor = Math.max(this.#floor, position);
    const committed = [...this.#committed.values()].filter((state) => positionOf(state) >= position);
    for (const name of [...recordNames(before), ...recordNames(after)]) {
      if (isDeepStrictEqual(signerOf(before, name), signerOf(after, name))) continue;
      const text = withoutMark(recordText(this.buckets, name) ?? signerText(0, undefined));
      const isEnforced = committed.some((state) => text === signerText(changeOfSigner(text), signerOf(state, name)));
      assert.ok(isEnforced, `${name} is stale after its change has returned`);
    }
  }
}

const anyNode = fc.record({ life: anyLife, clients: fc.integer({ min: 1, max: 2 }) });

test('identities stay linearizable and enforced through concurrent changes, crashes and the migration', async () => {
  let [calls, pageWrites] = [0, 0];
  const scenario = fc.record({
    changes: anyChanges,
    nodes: fc.tuple(anyNode, anyNode, anyNode),
    isDocument: fc.boolean(),
    bursts: anyBursts,
  });
  const property = fc.property(scenario, async ({ changes, nodes, isDocument, bursts }) => {
    const world = new World();
    const founder = storeOver(world.primitives);
    for (const change of firstChanges) await world.change(founder, change);
    if (isDocument) await storeAsDocument(world.buckets, world.primitives);
    const turns = new NodesByTurns();
    const runs = nodes.flatMap(({ life, clients }, node) => {
      const store = storeOver(turns.primitivesOf(node, life, world.primitives));
      const write = async (_: unknown, client: number): Promise<void> => {
        for (const change of (changes[node] ?? []).filter((_change, index) => index % clients === client)) {
          await world.change(store, change);
          calls += 1;
        }
      };
      const watch = async (): Promise<void> => {
        for (let round = 0; round < 5; round += 1) {
          await world.read(store);
          await store.maintain(ignoreCrash);
        }
      };
      return [...Array.from({ length: clients }, write), watch()];
    });
    const ends = Promise.allSettled(runs);
    await turns.run(bursts);
    for (const end of await ends) if (end.status === 'rejected') ignoreCrash(end.reason);

    const survivor = storeOver(world.primitives);
    await maintainAWhile(survivor);
    await world.read(survivor);
    const { identities, tasks, paging } = await world.load();
    assert.deepEqual({ stale: staleRecords(world.buckets, identities), tasks }, { stale: [], tasks: [] });
    assert.ok(paging !== undefined, 'the document was not migrated');
    pageWrites += world.pageWrites;
  });
  await fc.assert(property, { numRuns: Number(process.env['OPENLAKE_RUNS'] ?? 300), seed: Number(process.env['OPENLAKE_SEED'] ?? 1) });
  assert.ok(calls > 500 && pageWrites > 300, `only ${calls} changes and ${pageWrites} writes of pages`);
});
