/**
 * Polyfills for Node 20. An installed package loads them first (operator/cli/compile.mjs); checkouts and images run Node 26. The `types`
 * test stage finds other APIs that Node 20 lacks, because operator/cli/package.tsconfig.json compiles against its types.
 */
import { X509Certificate } from 'node:crypto';

function withResolvers(): PromiseWithResolvers<unknown> {
  const made = {} as PromiseWithResolvers<unknown>;
  made.promise = new Promise((resolve, reject) => Object.assign(made, { resolve, reject }));
  return made;
}

function groupBy(items: Iterable<unknown>, keyOf: (item: unknown, index: number) => unknown): Map<unknown, unknown[]> {
  const groups = new Map<unknown, unknown[]>();
  let index = 0;
  for (const item of items) {
    const key = keyOf(item, index++);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}

if (!('withResolvers' in Promise)) Object.assign(Promise, { withResolvers });
if (!('groupBy' in Map)) Object.assign(Map, { groupBy });
for (const [date, text] of [
  ['validFromDate', 'validFrom'],
  ['validToDate', 'validTo'],
] as const) {
  if (date in X509Certificate.prototype) continue;
  Object.defineProperty(X509Certificate.prototype, date, {
    get(this: X509Certificate) {
      return new Date(this[text]);
    },
  });
}
