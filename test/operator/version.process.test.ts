/** Package, crates, charts, images, examples and every program's `--version` name the same release. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { readSource, root, sourceFiles } from '../architecture/sources.ts';

const { version } = JSON.parse(readSource('package.json')) as { readonly version: string };

/** Files, and the pattern that captures the release in each. */
const PLACES: readonly (readonly [files: RegExp, release: RegExp])[] = [
  [/^package-lock\.json$/, /"name": "openlake",\s+"version": "(.+)"/g],
  [/^native\/Cargo\.toml$/, /^version = "(.+)"/gm],
  [/^native\/Cargo\.lock$/, /^name = "openlake-.+"\nversion = "(.+)"/gm],
  [/^helm\/\w+\/Chart\.yaml$/, /^(?:version|appVersion): (.+)/gm],
  [/^Dockerfile\./, /(?:^ARG VERSION=|openlake\/\w+:)(\S+)/gm],
  [/^helm\/manifests\/operator\.yaml$/, /(?:kubernetes\.io\/version: "|chart: openlake-operator-|openlake\/operator:)([\d.]+)/g],
  [/^(helm\/examples\/[\w-]+|crds\/examples\/(?!team)[\w-]+)\.yaml$/, /^ {2}version: "(.+)"/gm],
  [/^docs\/start\.md$/, /openlake\/(?:node|operator):([\d.]+\d)/g],
];

test('all files name the version of package.json', () => {
  for (const [files, release] of PLACES) {
    const paths = sourceFiles(files);
    assert.notEqual(paths.length, 0, `no file matches ${files}`);
    for (const path of paths) {
      const found = new Set([...readSource(path).matchAll(release)].map((match) => match[1]));
      assert.deepEqual([...found], [version], path);
    }
  }
});

for (const [program = '', ...args] of [
  ['operator/cli/openlake.mjs'],
  ['operator/cli/openlake.mjs', 'node'],
  ['operator/cli/openlake.mjs', 'operator'],
  ['operator/cli/kubectl-openlake.mjs'],
  ['operator/main.ts'],
  ['node/main.ts'],
  ['node/cli/openlake.ts'],
]) {
  test(`${[program, ...args].join(' ')} --version prints it`, () => {
    assert.equal(execFileSync(process.execPath, [join(root, program), ...args, '--version'], { encoding: 'utf8' }), `${version}\n`);
  });
}
