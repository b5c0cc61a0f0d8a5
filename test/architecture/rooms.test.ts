/** Inside a Rust crate: its folders are layered as imports.txt lists them, and the files of no crate form a cycle. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { methodsElsewhere, modulesOf, type Reference, referencesOf } from './rust-modules.ts';
import { IMPORT_TABLE, importTable, readSource, sourceFiles } from './sources.ts';

/** Crates whose folders have an order in imports.txt. */
const crates = [...new Set(Array.from(readSource(IMPORT_TABLE).matchAll(/^native\/(\w+): /gm), ([, crate]) => crate as string))];

/** The folder of a crate that a file stands in, or the file itself where it is loose. */
function roomOf(file: string): string {
  return (file.split('/')[3] ?? '').replace(/\.rs$/, '');
}

const show = ({ from, to, name }: Reference): string => `${from} takes ${name} from ${to}`;

/** A way through references that ends where it began, or nothing. */
function findCycle(references: readonly Reference[]): readonly string[] | undefined {
  const done = new Set<string>();
  const visit = (file: string, trail: readonly string[]): readonly string[] | undefined => {
    if (trail.includes(file)) return [...trail.slice(trail.indexOf(file)), file];
    if (done.has(file)) return undefined;
    for (const { from, to } of references) {
      const cycle = from === file ? visit(to, [...trail, file]) : undefined;
      if (cycle !== undefined) return cycle;
    }
    done.add(file);
    return undefined;
  };
  for (const { from } of references) {
    const cycle = visit(from, []);
    if (cycle !== undefined) return cycle;
  }
  return undefined;
}

for (const crate of crates) {
  const table = importTable(`native/${crate}`);

  test(`native/${crate}: every folder and loose file has its place in the order`, () => {
    const rooms = new Set(modulesOf(crate).map(({ file }) => roomOf(file)));
    rooms.delete('lib');
    assert.deepEqual([...rooms].toSorted(), [...table.keys()].toSorted());
  });

  test(`native/${crate}: a folder takes only from those below it`, () => {
    const wrong = referencesOf(crate).filter(({ from, to }) => {
      const [above, below] = [roomOf(from), roomOf(to)];
      return above !== 'lib' && above !== below && table.get(above)?.has(below) !== true;
    });
    assert.deepEqual(wrong.map(show), []);
  });

  test(`native/${crate}: a type's own methods are in the folder that defines it`, () => {
    assert.deepEqual(
      methodsElsewhere(crate)
        .filter(({ from, to }) => roomOf(from) !== roomOf(to))
        .map(show),
      [],
    );
  });
}

const LINK = 'native/object/src/link';

test(`${LINK}: a folder takes only from those below it`, () => {
  const table = importTable(LINK);
  const folderOf = (file: string) => (file.startsWith(`${LINK}/`) ? file.split('/')[4] : undefined);
  const within = referencesOf('object').filter(({ from, to }) => folderOf(from) !== undefined && folderOf(to) !== undefined);
  const across = within.filter(({ from, to }) => folderOf(from) !== folderOf(to));
  assert.ok(across.length > 0);
  assert.deepEqual(across.filter(({ from, to }) => table.get(folderOf(from) ?? '')?.has(folderOf(to) ?? '') !== true).map(show), []);
});

for (const manifest of sourceFiles(/^native\/\w+\/Cargo\.toml$/)) {
  const crate = manifest.split('/')[1] ?? '';
  test(`native/${crate}: no files form a cycle`, () => {
    assert.equal(findCycle(referencesOf(crate))?.join(' -> '), undefined);
  });
}

const line = (from: string, to: string): Reference => ({ from, to, name: 'X' });

test('the search for cycles finds one', () => {
  assert.deepEqual(findCycle([line('a', 'b'), line('b', 'c'), line('c', 'b')]), ['b', 'c', 'b']);
  assert.equal(findCycle([line('a', 'b'), line('a', 'c'), line('b', 'c')]), undefined);
});
