/** Generated credentials can be passed as arguments of a command. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makeAccessKeys } from '../../../node/names/access-keys.ts';

test('a secret key has 40 characters and never begins with a hyphen', () => {
  for (let count = 0; count < 2000; count += 1) assert.match(makeAccessKeys().secretKey, /^\w[\w-]{39}$/);
});
