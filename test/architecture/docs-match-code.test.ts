/** The reference pages match the code, in both directions. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apis } from '../../node/iam/operations.ts';
import { s3ErrorTable } from '../../node/s3/errors.ts';
import { operations } from '../../node/s3/operations.ts';
import { clientsPage } from '../clients/page.ts';
import { anchorsOf } from './anchors.ts';
import { formatPage } from './format-page.ts';
import { referencePages } from './reference-pages.ts';
import { readSource, sourceFiles } from './sources.ts';
import { drawingOf, drawnFiles, numberedMessages, wirePage } from './wire-page.ts';

/** First cells of a page's table rows, without code marks. */
function firstCells(page: string): readonly string[] {
  return readSource(page)
    .split('\n')
    .filter((line) => /^\| [^-]/.test(line))
    .map((line) => (line.split('|')[1] ?? '').trim().replaceAll('`', ''))
    .slice(1);
}

test('the reference pages on configuration and metrics are as generated', () => {
  for (const [path, text] of referencePages()) assert.equal(readSource(path), text, 'run: npm run generate');
});

test('docs/reference/errors.md lists exactly the error codes with their statuses and messages', () => {
  const listed = readSource('docs/reference/errors.md').match(/^\| `[\w.]+` \| \d.*$/gm) ?? [];
  const known = Object.entries(s3ErrorTable).map(
    ([code, { status, message, varies }]) => `| \`${code}\` | ${status} | ${message} | \`${varies === true ? 'Message' : 'Detail'}\` |`,
  );
  assert.deepEqual(listed.toSorted(), known.toSorted());
});

test('something returns each error code that the table has', () => {
  const texts = sourceFiles(/^node\/.*\.ts$|^native\/\w+\/src\/.*\.rs$/)
    .map(readSource)
    .join('\n');
  const unused = Object.keys(s3ErrorTable).filter((code) => !new RegExp(`['":]${code}\\b`).test(texts));
  assert.deepEqual(unused, []);
});

test('docs/reference/s3-compatibility.md lists exactly the operations that are answered', () => {
  const control = operations.map((operation) => operation.name);
  const hot = ['GetObject', 'HeadObject', 'PutObject', 'DeleteObject', 'UploadPart', 'CopyObject', 'UploadPartCopy'];
  const batches = ['GetObjects', 'HeadObjects'];
  const listed = firstCells('docs/reference/s3-compatibility.md').flatMap((cell) => cell.split(', '));
  assert.deepEqual(listed.toSorted(), [...control, ...hot, ...batches].toSorted());
});

test('docs/reference/iam-compatibility.md lists exactly the operations on identities', () => {
  const known = apis.flatMap(({ operations: ofApi }) => ofApi.map(({ name }) => name));
  const listed = firstCells('docs/reference/iam-compatibility.md').flatMap((cell) => cell.split(', '));
  assert.deepEqual(listed.toSorted(), known.toSorted());
});

test('docs/reference/s3-clients.md lists the clients that the tests run', () => {
  const { found, wanted } = clientsPage();
  assert.equal(found, wanted, 'run: npm run generate');
});

test('docs/internals/on-disk-format.md is what the codecs say', () => {
  assert.equal(readSource('docs/internals/on-disk-format.md'), formatPage(), 'run: npm run generate');
});

test('docs/internals/wire-protocol.md shows the drawings above the codecs', () => {
  assert.equal(readSource('docs/internals/wire-protocol.md'), wirePage(), 'run: npm run generate');
  const codecs = sourceFiles(/^native\/peer\/src\/codec\/.*\.rs$/).filter((path) => readSource(path).includes('//! ```text'));
  const missing = codecs.map((path) => path.replace('native/peer/src/', '')).filter((file) => !drawnFiles().includes(file));
  assert.deepEqual(missing, [], 'codecs whose drawing the page does not show');
});

test('every message of the wire protocol appears in the diagram of its codec, with its number', () => {
  for (const [file, least] of [
    ['codec/frame.rs', 11],
    ['codec/request.rs', 9],
    ['codec/answer.rs', 16],
    ['codec/node.rs', 5],
  ] as const) {
    const messages = numberedMessages(file);
    assert.ok(messages.length >= least, `${file}: found only ${messages.map((message) => message.name).join(', ')}`);
    const drawing = drawingOf(file);
    const missing = messages.filter(({ name, number }) => !new RegExp(`(^|[^0-9])${number} ${name}\\b`, 'm').test(drawing));
    assert.deepEqual(missing, [], `native/peer/src/${file}`);
  }
});

test('every test that docs/internals/verification.md names for a guarantee exists', () => {
  const tests = sourceFiles(/^native\/.*\.rs$|\.test\.ts$/)
    .map(readSource)
    .join('\n');
  const rows = sectionOf('docs/internals/verification.md', 'Consistency guarantees').matchAll(/^\|.*\| (`[^|]+`) \|$/gm);
  const named = [...rows].flatMap(([, cell]) => (cell as string).split(/, (?=`)/).map((name) => name.replaceAll('`', '')));
  assert.ok(named.length > 30, 'no promises were found');
  const missing = named.filter((name) => !tests.includes(`fn ${name}(`) && !tests.includes(`test('${name}'`));
  assert.deepEqual(missing, []);
});

test('docs/internals/verification.md has as many rows of tests as docs/concepts/consistency.md has guarantees', () => {
  const guarantees = sectionOf('docs/concepts/consistency.md', 'Guarantees').match(/^- /gm) ?? [];
  const rows = sectionOf('docs/internals/verification.md', 'Consistency guarantees').match(/^\| .+ \| `[^|]+` \|$/gm) ?? [];
  assert.equal(rows.length, guarantees.length);
});

/** The text below a heading of the second level, with its subsections. */
function sectionOf(page: string, heading: string): string {
  const sections = readSource(page).split(/^## /m);
  return sections.find((section) => section.startsWith(`${heading}\n`)) ?? '';
}

test('every relative link in a document leads to a file', () => {
  const documents = sourceFiles(/\.md$/);
  const broken = documents.flatMap((path) => {
    const folder = path.includes('/') ? path.slice(0, path.lastIndexOf('/') + 1) : '';
    const links = [...readSource(path).matchAll(/\]\((?!https?:|#)([^)#]+)[^)]*\)/g)].map((match) => match[1] as string);
    const known = new Set(sourceFiles(/./));
    const resolve = (link: string): string => new URL(link, `file:///${folder}`).pathname.slice(1);
    return links
      .filter((link) => !known.has(resolve(link)) && ![...known].some((file) => file.startsWith(resolve(link))))
      .map((link) => `${path}: ${link}`);
  });
  assert.deepEqual(broken, []);
});

test('every alert leads to a section of the troubleshooting page', () => {
  const sections = anchorsOf('docs/operating/troubleshooting.md');
  const alerts = readSource('helm/operator/files/alerts.yaml');
  const links = [...alerts.matchAll(/runbook_url: RUNBOOK_URL#(\S+)$/gm)].map(([, link = '']) => link);
  assert.equal(links.length, [...alerts.matchAll(/- alert:/g)].length);
  assert.deepEqual(
    links.filter((link) => !sections.includes(link)),
    [],
  );
});

test('every file and folder that the pages for developers name exists', () => {
  const files = sourceFiles(/./).map((path) => `/${path}/`);
  const isThere = (end: RegExp): boolean => files.some((file) => end.test(file));
  /** Made by builds and by tests that fail. */
  const made = /^(native\/target|proptest-regressions|node_modules\/.*)$/;
  const internals = ['protocol', 'tests', 'common-changes'].map((name) => `docs/internals/${name}.md`);
  const missing = ['ARCHITECTURE.md', 'CONTRIBUTING.md', ...internals].flatMap((page) => {
    const words = [...readSource(page).matchAll(/`([\w*][\w*./-]*)`/g)].map(([, word = '']) => word.replace(/\/$/, ''));
    const paths = words.filter((word) => /\/|\.(rs|ts|mjs|md|ya?ml|toml)$/.test(word) && !made.test(word));
    assert.ok(paths.length > 15, `${page}: found only ${paths.join(', ')}`);
    return paths.filter((path) => !isThere(endOfPath(path))).map((path) => `${page}: ${path}`);
  });
  assert.deepEqual(missing, []);
});

test('the maps of crates in ARCHITECTURE.md name all of their folders', () => {
  const maps = readSource('ARCHITECTURE.md')
    .split('\n\n')
    .flatMap((table) => {
      const crate = /^\| `(native\/\w+\/src)` \|/.exec(table)?.[1];
      return crate === undefined ? [] : [{ crate, table }];
    });
  assert.ok(maps.length > 3, `found only ${maps.map(({ crate }) => crate).join(', ')}`);
  const missing = maps.flatMap(({ crate, table }) => {
    const inside = sourceFiles(new RegExp(`^${crate}/\\w+/`)).map((path) => path.split('/')[3] ?? '');
    const folders = [...new Set(inside)].filter((folder) => folder !== 'tests');
    const isNamed = (folder: string): boolean => [`\`${folder}/\``, `\`${folder}.rs\``].some((name) => table.includes(name));
    return folders.filter((folder) => !isNamed(folder)).map((folder) => `${crate}/${folder}`);
  });
  assert.deepEqual(missing, []);
});

/** A path, or the end of one, between slashes; `*` stands for any name. */
function endOfPath(path: string): RegExp {
  return new RegExp(`/${path.replaceAll('.', '\\.').replaceAll('*', '[^/]*')}/`);
}

test('every link to a section of a document leads to its heading', () => {
  const documents = sourceFiles(/\.md$/);
  const anchors = new Map(documents.map((path) => [path, anchorsOf(path)]));
  const broken = documents.flatMap((path) =>
    [...readSource(path).matchAll(/\]\((?!https?:)([^)#]*)#([^)]+)\)/g)].flatMap(([, file = '', anchor = '']) => {
      const target = file === '' ? path : new URL(file, `file:///${path}`).pathname.slice(1);
      return anchors.get(target)?.includes(anchor) === false ? [`${path}: ${file}#${anchor}`] : [];
    }),
  );
  assert.deepEqual(broken, []);
});

test('every npm script that a document names exists', () => {
  const scripts = Object.keys((JSON.parse(readSource('package.json')) as { scripts: Record<string, string> }).scripts);
  const named = sourceFiles(/\.md$/).flatMap((path) =>
    [...readSource(path).matchAll(/npm run ([a-z]+(?::[a-z-]+)?)/g)].map((match) => match[1] as string),
  );
  assert.deepEqual(
    [...new Set(named)].filter((name) => !scripts.includes(name)),
    [],
  );
});
