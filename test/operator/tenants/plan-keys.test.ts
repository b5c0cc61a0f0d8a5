/** Access key rotation: at every step pods have working keys, and no key outlives its grace period. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { type KeysPlan, type OldKey, planKeys } from '../../../operator/tenants/user/plan-keys.ts';

const GRACE_MS = 100;

/** A cluster, a Secret and a status, with an operator that may be killed after any step. */
class World {
  nowMs = 0;
  rotation = '';
  known: string[] = [];
  secret: { readonly accessKeyId: string; readonly rotation: string } | undefined;
  last: string | undefined;
  old: OldKey | undefined;
  /** When each key left the Secret. */
  readonly leftMs = new Map<string, number>();
  #made = 0;

  plan(): KeysPlan {
    const { known, secret: held, last, old, rotation, nowMs } = this;
    return planKeys({ known, held, last, old, rotation, nowMs, gracePeriodMs: GRACE_MS });
  }

  /** A pass as in user.ts. `steps`: after how many it is killed. */
  pass(steps: number): void {
    let left = steps;
    const step = (act: () => void): void => {
      if (left > 0) act();
      left -= 1;
    };
    let plan = this.plan();
    const remove = (): void => {
      for (const key of plan.remove) step(() => (this.known = this.known.filter((other) => other !== key)));
    };
    remove();
    if (plan.isNewWanted) {
      const key = `key-${(this.#made += 1)}`;
      step(() => {
        assert.ok(this.known.length < 2, 'a third key');
        this.known = [...this.known, key];
      });
      step(() => this.write({ accessKeyId: key, rotation: this.rotation }));
      if (left > 0) plan = this.plan();
      remove();
    }
    step(() => {
      this.last = this.secret?.accessKeyId;
      this.old = plan.old;
    });
  }

  write(secret: World['secret']): void {
    if (this.secret !== undefined) this.leftMs.set(this.secret.accessKeyId, this.nowMs);
    this.secret = secret;
  }
}

const event = fc.oneof(
  { weight: 4, arbitrary: fc.record({ kind: fc.constant('pass' as const), value: fc.integer({ min: 0, max: 8 }) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('wait' as const), value: fc.integer({ min: 1, max: 150 }) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('rotate' as const), value: fc.integer({ min: 0, max: 3 }) }) },
);

function play(world: World, events: readonly { readonly kind: 'pass' | 'wait' | 'rotate'; readonly value: number }[]): void {
  for (const { kind, value } of events) {
    if (kind === 'wait') world.nowMs += value;
    else if (kind === 'rotate') world.rotation = String(value);
    else world.pass(value);
    if (world.secret !== undefined) assert.ok(world.known.includes(world.secret.accessKeyId), 'the Secret holds a key that works');
    for (const [key, leftMs] of world.leftMs)
      assert.ok(world.known.includes(key) || world.nowMs >= leftMs + GRACE_MS, `${key} ended before its time`);
  }
}

test('keys in the Secret work, also for their time after it, whenever the operator is killed', async () => {
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 40 }), (events) => {
      const world = new World();
      play(world, events);
      // Left alone, it comes to rest with the keys that were asked for.
      for (let round = 0; round < 4; round += 1) {
        world.pass(100);
        world.nowMs += GRACE_MS + 1;
      }
      world.pass(100);
      assert.deepEqual(world.known, [world.secret?.accessKeyId]);
      assert.equal(world.secret?.rotation, world.rotation);
    }),
    { numRuns: 2000 },
  );
});

test('a lost Secret gets new keys at once, and the lost ones work for their time', () => {
  const world = new World();
  world.pass(100);
  const lost = world.secret?.accessKeyId ?? '';
  world.write(undefined);
  world.pass(100);
  assert.ok(world.secret !== undefined && world.secret.accessKeyId !== lost);
  assert.deepEqual(world.known, [lost, world.secret.accessKeyId]);
  world.nowMs += GRACE_MS + 1;
  world.pass(100);
  assert.deepEqual(world.known, [world.secret.accessKeyId]);
});
