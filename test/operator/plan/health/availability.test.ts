/**
 * Restarts and drains on 64 nodes of 8 drives: no erasure set loses more slots than it can spare, and a broken node holds back only nodes
 * that share a set with it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { quorums } from '../../../../node/layout/quorum.ts';
import { LargeFleet, NODES } from '../large-fleet.ts';

const codings = [
  { setSize: 16, parity: 2 },
  { setSize: 16, parity: 4 },
  { setSize: 8, parity: 3 },
  { setSize: 8, parity: 4 },
];

/** Fails when a set has more unavailable slots than its write quorum tolerates. */
function assertSpared(fleet: LargeFleet, away: ReadonlySet<number>, doing: string): void {
  for (const set of fleet.layout.sets) {
    const left = set.slots.filter((slot) => !away.has(Number(slot.split('/')[0]))).length;
    assert.ok(left >= quorums(set).write, `${doing}: set ${set.id} keeps ${left} of ${set.slots.length} slots`);
  }
}

test('one dead node of 64 stops neither rollout nor drain of those that share no set with it', () => {
  for (const coding of codings) {
    const fleet = new LargeFleet(coding);
    const dead = 63;
    fleet.kill(dead);
    const near = fleet.neighbours(dead);
    for (let id = 0; id < NODES; id += 1) {
      if (id !== dead) assert.equal(fleet.mayDrain(id), !near.has(id), `${JSON.stringify(coding)}: drain of node ${id}`);
    }
    assert.equal(fleet.mayDrain(dead), true);
    fleet.settle();
    // If a set can spare two nodes, others of it may restart too.
    const { size, write } = quorums({ data: coding.setSize - coding.parity, parity: coding.parity });
    const expected = Array.from({ length: NODES }, (_, id) => id).filter((id) => id !== dead && (size - write > 1 || !near.has(id)));
    assert.deepEqual(fleet.updated(), expected, JSON.stringify(coding));
  }
});

for (const [availability, restartsAll] of [
  ['Readable', true],
  ['KeepReadable', true],
  ['Writable', false],
] as const) {
  test(`with availability ${availability}, neighbors of a dead node ${restartsAll ? 'are' : 'are not'} restarted`, () => {
    const fleet = new LargeFleet({ setSize: 16, parity: 2 }, { availability });
    fleet.kill(63);
    fleet.settle();
    assert.equal(fleet.updated().length === NODES - 1, restartsAll);
  });
}

const anyMember = fc.nat(NODES - 1);
const anyStep = fc.oneof(
  { weight: 12, arbitrary: fc.constant({ kind: 'roll out' } as const) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('drain' as const), id: anyMember }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('uncordon' as const), id: anyMember }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('kill' as const), id: anyMember }) },
  { weight: 4, arbitrary: fc.constant({ kind: 'come up' } as const) },
  { weight: 4, arbitrary: fc.constant({ kind: 'heal' } as const) },
  { weight: 4, arbitrary: fc.constant({ kind: 'time' } as const) },
);

test('whatever breaks, heals or is drained: no restart takes a set below its write quorum, and no drain does so besides', async () => {
  let [restarts, drains] = [0, 0];
  await fc.assert(
    fc.property(fc.constantFrom(...codings), fc.array(anyStep, { minLength: 20, maxLength: 60 }), (coding, steps) => {
      const fleet = new LargeFleet(coding);
      for (const step of steps) {
        const before = fleet.away();
        switch (step.kind) {
          case 'roll out': {
            const batch = fleet.rollOut();
            restarts += batch.length;
            // Other sets may have lost more slots by accidents.
            for (const id of batch) {
              const near = fleet.neighbours(id);
              assertSpared(fleet, new Set([...before, ...batch].filter((other) => near.has(other))), `restart of member ${id}`);
            }
            break;
          }
          case 'drain':
            if (before.has(step.id) || !fleet.mayDrain(step.id)) break;
            drains += 1;
            assertSpared(
              fleet,
              new Set([...before, step.id].filter((other) => fleet.neighbours(step.id).has(other))),
              `drain of ${step.id}`,
            );
            fleet.cordon(step.id, true);
            break;
          case 'uncordon':
            fleet.cordon(step.id, false);
            break;
          case 'kill':
            fleet.kill(step.id);
            break;
          case 'come up':
            fleet.comeUp();
            break;
          case 'heal':
            fleet.heal();
            break;
          case 'time':
            fleet.pass(61);
            break;
        }
      }
    }),
    { numRuns: 40 },
  );
  assert.ok(restarts > 50 && drains > 50, `only ${restarts} restarts and ${drains} drains were tried`);
});
