/**
 * An immutable map from strings to values, in key order: a weight-balanced tree. An update copies O(log n) nodes and shares the rest with
 * the original, so every request can keep a consistent snapshot while others build the next one.
 */

type Node<Value> = {
  readonly key: string;
  readonly value: Value;
  readonly left: Tree<Value>;
  readonly right: Tree<Value>;
  readonly size: number;
};
type Tree<Value> = Node<Value> | undefined;
type Entry<Value> = Pick<Node<Value>, 'key' | 'value'>;

/** The only integer parameters for which one rotation per level restores the balance (Hirai and Yamamoto, 2011). */
const DELTA = 3;
const GAMMA = 2;

export class SortedMap<Value> {
  readonly #root: Tree<Value>;

  private constructor(root: Tree<Value>) {
    this.#root = root;
  }

  static empty<Value>(): SortedMap<Value> {
    return new SortedMap<Value>(undefined);
  }

  get size(): number {
    return sizeOf(this.#root);
  }

  get(key: string): Value | undefined {
    let node = this.#root;
    while (node !== undefined && node.key !== key) node = key < node.key ? node.left : node.right;
    return node?.value;
  }

  with(key: string, value: Value): SortedMap<Value> {
    return this.get(key) === value ? this : new SortedMap(insert(this.#root, { key, value }));
  }

  without(key: string): SortedMap<Value> {
    return new SortedMap(remove(this.#root, key));
  }

  /** The values whose keys start with `prefix`, in key order, beginning at the key `prefix + from`. */
  *values(prefix = '', from = ''): Generator<Value, void> {
    const start = prefix + from;
    const path: Node<Value>[] = [];
    let next = this.#root;
    for (;;) {
      for (; next !== undefined; next = next.key < start ? next.right : next.left) if (next.key >= start) path.push(next);
      const node = path.pop();
      if (node === undefined || !node.key.startsWith(prefix)) return;
      yield node.value;
      next = node.right;
    }
  }

  /** The number of keys that start with `prefix`, in O(log n). */
  count(prefix: string): number {
    const countWhile = (holds: (key: string) => boolean): number => {
      let count = 0;
      for (let node = this.#root; node !== undefined; node = holds(node.key) ? node.right : node.left) {
        if (holds(node.key)) count += weight(node.left);
      }
      return count;
    };
    return countWhile((key) => key < prefix || key.startsWith(prefix)) - countWhile((key) => key < prefix);
  }

  /** The values that were added, replaced or removed since `older`. Shared subtrees are skipped, so the cost follows the differences. */
  *changesSince(older: SortedMap<Value>): Generator<readonly [before: Value | undefined, after: Value | undefined], void> {
    const [olds, news] = [stackOf(older.#root), stackOf(this.#root)];
    for (;;) {
      const [before, after] = [olds.at(-1), news.at(-1)];
      if (before === undefined && after === undefined) return;
      if (before !== after && Math.max(sizeOf(before), sizeOf(after)) > 1) {
        expand(sizeOf(before) > sizeOf(after) ? olds : news);
      } else if (before?.key === after?.key) {
        olds.pop();
        news.pop();
        if (before?.value !== after?.value) yield [before?.value, after?.value];
      } else if (after === undefined || (before !== undefined && before.key < after.key)) {
        yield [olds.pop()?.value, undefined];
      } else {
        yield [undefined, news.pop()?.value];
      }
    }
  }
}

function stackOf<Value>(...trees: readonly Tree<Value>[]): Node<Value>[] {
  return trees.filter((tree) => tree !== undefined);
}

/** Replaces the top of the stack by its parts, the lowest keys on top. */
function expand<Value>(stack: Node<Value>[]): void {
  const node = stack.pop();
  if (node !== undefined) stack.push(...stackOf(node.right, join(undefined, node, undefined), node.left));
}

function sizeOf<Value>(tree: Tree<Value>): number {
  return tree?.size ?? 0;
}

function weight<Value>(tree: Tree<Value>): number {
  return sizeOf(tree) + 1;
}

function join<Value>(left: Tree<Value>, { key, value }: Entry<Value>, right: Tree<Value>): Node<Value> {
  return { key, value, left, right, size: weight(left) + weight(right) - 1 };
}

function balance<Value>(left: Tree<Value>, entry: Entry<Value>, right: Tree<Value>): Node<Value> {
  if (right !== undefined && weight(right) > DELTA * weight(left)) {
    const inner = right.left;
    if (inner === undefined || weight(inner) < GAMMA * weight(right.right)) return join(join(left, entry, inner), right, right.right);
    return join(join(left, entry, inner.left), inner, join(inner.right, right, right.right));
  }
  if (left !== undefined && weight(left) > DELTA * weight(right)) {
    const inner = left.right;
    if (inner === undefined || weight(inner) < GAMMA * weight(left.left)) return join(left.left, left, join(inner, entry, right));
    return join(join(left.left, left, inner.left), inner, join(inner.right, entry, right));
  }
  return join(left, entry, right);
}

function insert<Value>(tree: Tree<Value>, entry: Entry<Value>): Node<Value> {
  if (tree === undefined || tree.key === entry.key) return join(tree?.left, entry, tree?.right);
  return entry.key < tree.key ? balance(insert(tree.left, entry), tree, tree.right) : balance(tree.left, tree, insert(tree.right, entry));
}

function remove<Value>(tree: Tree<Value>, key: string): Tree<Value> {
  if (tree === undefined) return undefined;
  if (key < tree.key) return balance(remove(tree.left, key), tree, tree.right);
  if (key > tree.key) return balance(tree.left, tree, remove(tree.right, key));
  if (tree.right === undefined) return tree.left;
  let successor = tree.right;
  while (successor.left !== undefined) successor = successor.left;
  return balance(tree.left, successor, remove(tree.right, successor.key));
}
