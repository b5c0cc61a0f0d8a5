/** The pages, headings and tests that comments and the consistency protocol page cite exist. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { commentsOf } from './comments.ts';
import { readSource, sourceFiles } from './sources.ts';

/** Documents of others have numbered sections: what follows one of these names is theirs. */
const NUMBERED = /\b(?:RFC \d+|FIPS [\d-]+|Specification [\d.]+),? sections? [\d., and]+/g;

/** What is wrong with a comment's references; `pages`: headings by path. */
function faults(text: string, pages: ReadonlyMap<string, readonly string[]>): readonly string[] {
  const numbers = text.replace(NUMBERED, '').match(/\b(?:sections?|steps?) \d+/gi) ?? [];
  const cited = [...text.matchAll(/(?<![\w/.-])([\w./-]+\.md)\b(?:, ((?:"[^"]+"(?:, | and )?)+))?/g)];
  const missing = cited.flatMap(([, name = '', quoted = '']) => {
    const known = pages.get(name) ?? pages.get(`docs/internals/${name}`);
    if (known === undefined) return [`${name} does not exist`];
    const titles = [...quoted.matchAll(/"([^"]+)"/g)].map(([, title = '']) => title);
    return titles.filter((title) => !known.includes(title)).map((title) => `${name} has no heading "${title}"`);
  });
  const decisions = [...text.matchAll(/docs\/internals\/decisions\/(\d{4})\b(?!-)/g)].flatMap(([cite]) =>
    [...pages.keys()].some((path) => path.startsWith(`${cite}-`)) ? [] : [`${cite} does not exist`],
  );
  return [...decisions, ...numbers.map((number) => `"${number}" of what? Cite a heading`), ...missing];
}

function headings(path: string): readonly string[] {
  return [...readSource(path).matchAll(/^#+ (.+)$/gm)].map(([, title = '']) => title);
}

test('comments cite pages and headings that exist, and no bare numbers', () => {
  const pages = new Map(sourceFiles(/\.md$/).map((path) => [path, headings(path)]));
  const sources = sourceFiles(/\.(rs|ts|mjs|toml|ya?ml|sh)$|Dockerfile/);
  const found = sources.flatMap((path) => {
    // A folder's own README may be cited by its name.
    const nearby = new Map(pages);
    const readme = pages.get(`${path.split('/').slice(0, 2).join('/')}/README.md`);
    if (readme !== undefined) nearby.set('README.md', readme);
    return commentsOf(readSource(path)).flatMap(({ line, text }) => faults(text, nearby).map((fault) => `${path}:${line}: ${fault}`));
  });
  assert.deepEqual(found, []);
});

test('the check itself refuses what it should', () => {
  const pages = new Map([['docs/internals/protocol.md', ['Prepare', 'Accept']]]);
  const good = [
    'protocol.md, "Prepare" and "Accept"',
    'docs/internals/protocol.md, "Accept".',
    'RFC 9112 sections 6.3 and 11.2',
    'two steps',
  ];
  assert.deepEqual(
    good.flatMap((text) => faults(text, pages)),
    [],
  );
  const bad = [
    'protocol.md, "Promise"',
    'drive.md',
    'protocol.md section 5',
    'as section 6 says',
    'Step 5: look',
    'protocol.md, "Accept", "No"',
  ];
  assert.deepEqual(
    bad.filter((text) => faults(text, pages).length !== 1),
    [],
  );
  assert.deepEqual(commentsOf('//! One\n//! two.\nlet x = "1"; // three\n/** four\n * five */\nlet y;\n# six\n'), [
    { line: 1, text: 'One two.' },
    { line: 3, text: 'three' },
    { line: 4, text: 'four five' },
    { line: 7, text: 'six' },
  ]);
});

test('every test that docs/internals/protocol.md names exists', () => {
  const tests = sourceFiles(/^(native|test\/model)\/.*\.rs$/)
    .map(readSource)
    .join('\n');
  const found = readSource('docs/internals/protocol.md').matchAll(/Found by\s+((?:`\w+`,?\s*)+)/g);
  const named = [...found].flatMap(([, names = '']) => [...names.matchAll(/\w+/g)].map(([name]) => name));
  assert.ok(named.length > 15, `found only ${named.length}`);
  assert.deepEqual(
    named.filter((name) => !tests.includes(`fn ${name}(`)),
    [],
  );
});
