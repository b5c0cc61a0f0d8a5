/** Our packages are in no public registry, where their names belong to others or to nobody yet. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readSource, sourceFiles } from './sources.ts';

/** A name without a path, an address or the extension of a file. npx fetches a command that it does not find. */
const BY_NAME =
  /\b(?:pipx?3? (?:install|download)|uv (?:add|tool install)|npm (?:i|install|exec|add)|(?:pnpm|yarn) (?:add|dlx)|npx|uvx)(?: (?!--no-install|--package)-\S+)* ['"]?(?:kubectl-)?openlake(?:[-_]client)?(?![\w./*-])/;

test('the pattern tells names from files', () => {
  for (const command of ['pip install -U openlake', "pip install 'openlake-client[torch]'", 'npx openlake up', 'npm i -g openlake@0.3']) {
    assert.match(command, BY_NAME);
  }
  for (const command of ['pip install openlake_client-*.whl', 'npm install openlake-0.6.0.tgz', 'npx --no-install openlake up']) {
    assert.doesNotMatch(command, BY_NAME);
  }
});

test('no page or message suggests a command that fetches a package by our name', () => {
  const paths = sourceFiles(/\.md$|^(operator|node|helm|\.github|native\/python\/python)\/.*\.(ts|tsx|mjs|py|txt|ya?ml)$/);
  const found = paths.flatMap((path) => BY_NAME.exec(readSource(path))?.map((command) => `${path}: ${command}`) ?? []);
  assert.deepEqual(found, []);
});
