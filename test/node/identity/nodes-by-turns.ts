/** Several nodes over one memory, whose calls into the data plane take effect in an order that a test draws, until some of them die. */
import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import { EngineError } from '../../../node/engine/errors.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';

/** The number of calls that a node makes before it crashes. The last one may take effect, but its reply is lost. */
export type Life = { readonly calls: number; readonly isLastDone: boolean };

export const anyLife: fc.Arbitrary<Life> = fc.record({
  calls: fc.oneof(fc.constant(Number.POSITIVE_INFINITY), fc.nat({ max: 100 })),
  isLastDone: fc.boolean(),
});

/** A node makes so many calls while all others stand still. */
type Burst = { readonly node: number; readonly calls: number };

export const anyBursts: fc.Arbitrary<readonly Burst[]> = fc.array(
  fc.record({ node: fc.nat({ max: 2 }), calls: fc.oneof(fc.nat({ max: 4 }), fc.nat({ max: 60 })) }),
  { maxLength: 60, size: 'max' },
);

export class NodesByTurns {
  readonly #waiting = new Map<number, (() => void)[]>();

  /** The primitives as a node has them. */
  primitivesOf(node: number, { calls, isLastDone }: Life, primitives: Primitives): Primitives {
    let made = 0;
    return new Proxy(primitives, {
      get: (target, name: keyof Primitives) => {
        const call = target[name] as (...words: readonly unknown[]) => Promise<unknown>;
        return async (...words: readonly unknown[]) => {
          made += 1;
          const number = made;
          await this.#turn(node);
          if (number > calls || (number === calls && !isLastDone)) throw new EngineError('ServiceUnavailable', 'dead');
          const result = await call(...words);
          if (number === calls) throw new EngineError('ServiceUnavailable', 'dead');
          return result;
        };
      },
    });
  }

  #turn(node: number): Promise<void> {
    return new Promise((resolve) => this.#waiting.set(node, [...(this.#waiting.get(node) ?? []), resolve]));
  }

  /** Runs the nodes in these bursts, and then one after the other, until none waits. */
  async run(bursts: readonly Burst[]): Promise<void> {
    for (const { node, calls } of bursts) await this.#letCall(node, calls);
    for (let node = 0; node < 3; node += 1) await this.#letCall(node, Number.POSITIVE_INFINITY);
  }

  async #letCall(node: number, calls: number): Promise<void> {
    for (let made = 0; made < calls; made += 1) {
      // By then whatever follows from the last call has happened.
      await setImmediate();
      const next = this.#waiting.get(node)?.shift();
      if (next === undefined) return;
      next();
    }
  }
}
