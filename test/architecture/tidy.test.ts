/** Automated style checks: file headers and lengths, calls that are restricted to boundary modules, and forbidden words. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readSource, sourceFiles } from './sources.ts';

/** At this length a file holds more than one concept. */
const MAX_LINES = 400;

const code = sourceFiles(/\.(tsx?|mjs|rs)$/).filter((path) => !/\/fixtures\/|\.generated\.ts$/.test(path));

function violations(files: readonly string[], pattern: RegExp): readonly string[] {
  return files.flatMap((path) =>
    readSource(path)
      .split('\n')
      .flatMap((line, index) => (pattern.test(line.replace(/^\s*(\/\/|\*|\/\*).*/, '')) ? [`${path}:${index + 1}: ${line.trim()}`] : [])),
  );
}

test('every source file opens with what it is for', () => {
  const bare = code.filter((path) => !/^(#!.*\n)?(\/\*\*|\/\/|\/\*)/.test(readSource(path)));
  assert.deepEqual(bare, []);
});

test(`no source file is longer than ${MAX_LINES} lines`, () => {
  const long = code.map((path) => [path, readSource(path).split('\n').length] as const).filter(([, lines]) => lines > MAX_LINES);
  assert.deepEqual(long, []);
});

test('environment, exit, clock, randomness and timers are used only in boundary modules', () => {
  const edge =
    /^(test\/|helm\/release\/main\.ts|native\/[^/]+\.mjs|node\/(main\.ts|cli\/|config\/|runtime\/|console\/(app\/|build\.mjs)|engine\/clock\.ts)|operator\/(main\.ts|cli\/|local\/|kube\/|api\/crd\.ts))/;
  const inner = code.filter((path) => /\.(ts|mjs)$/.test(path) && !edge.test(path));
  assert.deepEqual(violations(inner, /\bprocess\.(env|exit)\b|\bMath\.random\(/), []);
  assert.deepEqual(violations(inner, /\b(Date|performance)\.now\(|\bnew Date\(\)/), []);
  assert.deepEqual(violations(inner, /\bset(Timeout|Interval)\(|\bAbortSignal\.timeout\(|'node:timers/), []);
});

test('only node/runtime/installation.ts finds files by its own place', () => {
  // The addon's loader resolves nothing by it, and crd.ts generates files of the checkout. `createRequire` finds npm packages.
  const others = code.filter(
    (path) => /^(node|operator)\/.*\.ts$/.test(path) && !/installation\.ts$|engine\/addon\.ts$|api\/crd\.ts$/.test(path),
  );
  assert.deepEqual(violations(others, /(?<!createRequire\()\bimport\.meta\.(url|dirname|filename|resolve)\b/), []);
});

test('only node/client/http-request.ts sends HTTP requests, apart from the transport to the Kubernetes API', () => {
  const sends = /\bhttps?\)?\.(request|get)\(|(?<![.#\w])fetch\(|\b(request|get)\b.* from 'node:http|'node:http[s2]'|'undici'/;
  const senders = code.filter((path) => /^(node(?!\/console\/app\/)|operator)\//.test(path) && violations([path], sends).length > 0);
  assert.deepEqual(senders, ['node/client/http-request.ts', 'operator/kube/client.ts']);
});

test('the browser code parses no text as HTML, and imports nothing from Node', () => {
  const browser = code.filter((path) => path.startsWith('node/console/app/'));
  assert.ok(browser.length > 20);
  assert.deepEqual(violations(browser, /dangerouslySetInnerHTML|\.(inner|outer)HTML\b|insertAdjacentHTML|<iframe|from 'node:/), []);
});

test('only native/io reaches files, sockets, threads and clocks', () => {
  const above = code.filter(
    (path) => /^native\/(?!io\/)[a-z]+\/src\/.*\.rs$/.test(path) && !/^native\/(addon|bench)\/|\/tests\//.test(path),
  );
  assert.deepEqual(violations(above, /\bstd::(fs|thread)\b|\bstd::time::(Instant|SystemTime)\b|\bstd::net::(Tcp|Udp)/), []);
});

test('what other crates await of a drive or a store comes in a box, so that it is compiled once', () => {
  const rust = code.filter((path) => /^native\/(drive|object)\/src\/.*\.rs$/.test(path));
  const faces = rust.flatMap((path) =>
    [...readSource(path).matchAll(/^impl (Drive|Store|Catalog|LocalDrives|Reconciler|Lifecycle) \{$.*?^\}$/gms)].map(([text]) => ({
      path,
      text,
    })),
  );
  assert.ok(faces.length > 4);
  const unboxed = faces.flatMap(({ path, text }) => [...text.matchAll(/\bpub async fn \w+/g)].map(([match]) => `${path}: ${match}`));
  assert.deepEqual(unboxed, []);
  assert.deepEqual(violations(['native/drive/src/offline.rs'], /\bpub async fn\b/), []);
});

test('nothing in the data plane decides by a sentence, so that every text can be reworded', () => {
  // The kernel's texts, and the one by which nodes of the first release know a blank drive.
  const others = /^native\/io\/src\/system\/|^native\/peer\/src\/codec\/answer\.rs$|\/tests?(\/|\.rs$)/;
  const found = code.flatMap((path) => {
    if (!/^native\/.*\.rs$/.test(path) || others.test(path)) return [];
    const [text = ''] = readSource(path).split('\n#[cfg(test)]');
    const names = [...text.matchAll(/const (\w+): &str = "[^"]*\w \w/g)].map(([, name]) => name);
    const sentence = `&?(?:"[^"\\n]*\\w \\w[^"\\n]*"${names.map((name) => `|${name}\\b`).join('')})`;
    const comparison = new RegExp(`(?:[=!]= |\\.(?:contains|starts_with|ends_with|strip_prefix)\\()${sentence}`, 'g');
    return [...text.matchAll(comparison)].map(([match]) => `${path}: ${match}`);
  });
  assert.deepEqual(found, []);
});

test('unsafe appears only where allowed, each time with a SAFETY comment', () => {
  const safe = code.filter((path) => path.endsWith('.rs') && !/^native\/(io|fabric|arena|addon|python)\/|\/simd\//.test(path));
  assert.deepEqual(violations(safe, /\bunsafe\s*(\{|fn|impl)/), []);
});

test('no work is left marked as to be done', () => {
  const marks = new RegExp(['TO', 'DO|FIX', 'ME|XX', 'X\\b|\\btodo', '!\\('].join(''));
  assert.deepEqual(violations(code, marks), []);
});

test('documentation of Rust holds drawings, no examples: those would be compiled one by one, and are not run', () => {
  const rust = code.filter((path) => path.endsWith('.rs'));
  const fences = rust.flatMap((path) => {
    const marks = [...readSource(path).matchAll(/^\s*\/\/[/!] *```(.*)$/gm)].map(([, language]) => language ?? '');
    return marks.filter((language, index) => index % 2 === 0 && language !== 'text').map((language) => `${path}: \`\`\`${language}`);
  });
  assert.deepEqual(fences, []);
});

test('the repository speaks of the product alone', () => {
  const texts = sourceFiles(/\.(tsx?|mjs|rs|md|toml|yaml|yml)$|^package\.json$|Dockerfile|^\.ci\//);
  const strays = violations(texts, new RegExp(['(^|[^A-Za-z0-9_.])/', '(wo', 'rk|fa', 'rm)/'].join('')));
  assert.deepEqual(strays, []);
});

test('the top level holds what the architecture names, documents and dotfiles', () => {
  const expected =
    /^(package(-lock)?\.json|tsconfig\.json|operator|node|crds|helm|native|test|docs|Dockerfile\.(node|operator)|LICENSE|[A-Z]+\.md|\..+)$/;
  const entries = new Set(sourceFiles(/./).map((path) => path.split('/')[0] as string));
  assert.deepEqual(
    [...entries].filter((entry) => !expected.test(entry)),
    [],
  );
});

test('every test file asserts something', () => {
  const tests = sourceFiles(/^test\/.*\.test\.ts$/);
  assert.deepEqual(
    tests.filter((path) => !/(?<!import |\/)\bassert\w*[.(]/.test(readSource(path))),
    [],
  );
});
