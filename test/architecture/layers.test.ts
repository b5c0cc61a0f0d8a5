/** Imports point down the table in imports.txt, in TypeScript and in Rust. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { IMPORT_TABLE, importTable, readSource, repositoryImports, sourceFiles } from './sources.ts';

/** What the operator may take from the node. */
const operatorMayTake = [/^node\/(layout|text|names|runtime|xml|tls|client|config|policy|benchmark)\//, /^node\/admin\/schemas\.ts$/];

/** The layer of a file: its folder within the tree, or `main` for the tree's entry. */
function layerOf(path: string): string {
  const [, second] = path.split('/');
  return (second ?? '').replace(/\.ts$/, '');
}

function forbidden(path: string, target: string): string | undefined {
  const [tree] = path.split('/') as ['node' | 'operator'];
  const [targetTree] = target.split('/');
  if (target === 'package.json') return undefined;
  if (targetTree !== tree) {
    const allowed = tree === 'operator' && operatorMayTake.some((pattern) => pattern.test(target));
    return allowed ? undefined : `${path} imports ${target} across trees`;
  }
  const [from, to] = [layerOf(path), layerOf(target)];
  if (from === to || importTable(tree).get(from)?.has(to) === true) return undefined;
  return `${path} (${from}) imports ${target} (${to}), which does not stand below it`;
}

test('TypeScript imports point down the import table', () => {
  const files = sourceFiles(/^(node|operator)\/.*\.tsx?$/);
  assert.ok(files.length > 20, `expected to find the sources, found ${files.length} files`);
  const wrong = files.flatMap((path) => repositoryImports(path).flatMap((target) => forbidden(path, target) ?? []));
  assert.deepEqual(wrong, []);
});

/** Folders of TypeScript whose own files and folders have an order in imports.txt. */
const orderedFolders = new Set(Array.from(readSource(IMPORT_TABLE).matchAll(/^((?:node|operator)\/\w+): /gm), ([, name]) => name ?? ''));

for (const folder of orderedFolders) {
  const roomOf = (path: string): string => (path.slice(folder.length + 1).split('/')[0] ?? '').replace(/\.ts$/, '');

  test(`${folder}: every file and folder imports only from those below it`, () => {
    const table = importTable(folder);
    const files = sourceFiles(new RegExp(`^${folder}/.*\\.ts$`));
    assert.deepEqual([...new Set(files.map(roomOf))].toSorted(), [...table.keys()].toSorted());
    const wrong = files.flatMap((path) =>
      repositoryImports(path)
        .filter(
          (target) =>
            target.startsWith(`${folder}/`) && roomOf(target) !== roomOf(path) && table.get(roomOf(path))?.has(roomOf(target)) !== true,
        )
        .map((target) => `${path} imports ${target}`),
    );
    assert.deepEqual(wrong, []);
  });
}

test('every name of the import table is a folder or a file', () => {
  const files = sourceFiles(/^(node|operator|native)\//);
  const missing = (['node', 'operator', 'native'] as const).flatMap((tree) =>
    [...importTable(tree).keys()]
      .map((name) => `${tree}/${name}`)
      .filter((path) => !files.some((file) => file === `${path}.ts` || file.startsWith(`${path}/`))),
  );
  assert.deepEqual(missing, []);
});

test('the layers in ARCHITECTURE.md follow from the import table', () => {
  const lines = [...readSource('ARCHITECTURE.md').matchAll(/^ {4}([\w/]+): (.* <- .*)$/gm)];
  assert.ok(lines.length > 0);
  const wrong = lines.flatMap(([, tree = '', order = '']) => {
    const table = importTable(tree);
    const layers = order.split(' <- ').map((layer) => layer.split(', '));
    return layers.flatMap((layer, index) =>
      layer.filter((name) => layers[index - 1]?.some((lower) => table.get(name)?.has(lower) !== true)),
    );
  });
  assert.deepEqual(wrong, []);
});

test('the layer check itself refuses an upward import', () => {
  assert.match(forbidden('node/engine/addon.ts', 'node/s3/router.ts') ?? '', /does not stand below/);
  assert.match(forbidden('node/main.ts', 'operator/api/cluster.ts') ?? '', /across trees/);
  assert.equal(forbidden('node/s3/router.ts', 'node/engine/addon.ts'), undefined);
});

test('TypeScript files form no import cycle', () => {
  const files = sourceFiles(/^(node|operator|helm|test)\/.*\.tsx?$/);
  const state = new Map<string, 'open' | 'done'>();
  const visit = (path: string, trail: readonly string[]): void => {
    if (state.get(path) === 'done') return;
    assert.notEqual(state.get(path), 'open', `import cycle: ${[...trail, path].join(' -> ')}`);
    state.set(path, 'open');
    for (const target of repositoryImports(path)) if (/\.tsx?$/.test(target)) visit(target, [...trail, path]);
    state.set(path, 'done');
  };
  for (const path of files) visit(path, []);
});

test('Rust crates depend only on crates below them', () => {
  const table = importTable('native');
  const manifests = sourceFiles(/^native\/[a-z]+\/Cargo\.toml$/);
  assert.ok(manifests.length >= 9, `expected the workspace's crates, found ${manifests.length}`);
  const wrong = manifests.flatMap((path) => {
    const crate = path.split('/')[1] as string;
    const dependencies = [...readSource(path).matchAll(/^openlake-([a-z]+)\s*=/gm)].map((match) => match[1] as string);
    // A crate may name itself: its tests want a feature of it.
    const others = dependencies.filter((name) => name !== crate);
    return others.filter((name) => table.get(crate)?.has(name) !== true).map((name) => `${crate} depends on ${name}`);
  });
  assert.deepEqual(wrong, []);
});
