/** The manual and the product use the terms that their readers search for (CONTRIBUTING.md, "Wording"). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readSource, sourceFiles } from './sources.ts';

/** Paraphrases that have no technical meaning of their own, and the term to use. */
const TERMS: Readonly<Record<string, string>> = {
  'in force': 'applied, in effect',
  'under way': 'in flight, in progress',
  'by itself|by themselves': 'automatically',
  'whoever|somebody': 'the client, the caller, the user',
  'he|his|him|himself': 'the user, they',
  'goes by': 'uses',
  'judge[sd]?|judging': 'validate, evaluate, authorize',
  'mend(?:s|ed)?': 'repair',
  anew: 'again',
  patience: 'timeout',
  'temporary keys?': 'temporary credentials',
  'beyond repair': 'unrecoverable',
  'the first release': 'the number of that release',
};

/** Names in code marks and a stored state are exempt. */
function paraphrases(line: string): readonly string[] {
  const prose = line.replaceAll(/`[\w ]+`|"in force"/g, '');
  return Object.entries(TERMS).flatMap(([pattern, term]) => {
    const found = new RegExp(`\\b(?:${pattern})\\b`, 'i').exec(prose);
    return found === null ? [] : [`"${found[0]}": write ${term}`];
  });
}

test('pages, messages and comments use no paraphrase of a standard term', () => {
  const product = /^(docs\/.*\.md|[A-Z]+\.md|(node|operator|helm|crds)\/.*|native\/(\w+\/src\/.*\.rs|[^/]+\.mjs))$/;
  const paths = sourceFiles(product).filter((path) => path !== 'CONTRIBUTING.md' && !/\/tests(\/|\.rs$)/.test(path));
  const found = paths.flatMap((path) => {
    const [text = ''] = readSource(path).split(/^#\[cfg\(test\)\]\nmod tests \{/m);
    return text.split('\n').flatMap((line, index) => paraphrases(line).map((problem) => `${path}:${index + 1}: ${problem}`));
  });
  assert.deepEqual(found, []);
});

test('the check finds whole words, and ignores quoted names', () => {
  assert.deepEqual(paraphrases('Requests under way'), ['"under way": write in flight, in progress']);
  assert.deepEqual(paraphrases('The state `in force` is recommended here'), []);
});
