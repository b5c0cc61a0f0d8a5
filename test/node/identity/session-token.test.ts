/** Tokens of temporary keys are the ones that the data plane reads: native/http/src/auth/session_token.rs has the same example. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { issueTemporaryCredentials, signSession } from '../../../node/identity/session-token.ts';

const limits = 'allow\naction s3:getobject\nresource *\n';

test('a token says whose rights it has, until when and how much', () => {
  const keys = signSession({ record: 'role.ci', untilSeconds: 2000, limits }, 'ASIAX', 'new');
  const text = 'cmVjb3JkIHJvbGUuY2kKa2V5IEFTSUFYCnVudGlsIDIwMDAKbGltaXRlZAphbGxvdwphY3Rpb24gczM6Z2V0b2JqZWN0CnJlc291cmNlICoK';
  assert.equal(keys.token, `${text}.090a2bd6b9c8507b2594371a331501a3a435ab383f9d75569540dcdbefdabf41`);
  assert.equal(keys.secretKey, 'b0fbf66d49ad0c14cf695607ffb47dffd40637a4');
});

test('each session has keys of its own', () => {
  const session = { record: 'role.ci', untilSeconds: 2000 };
  const [one, two] = [issueTemporaryCredentials(session, 'secret'), issueTemporaryCredentials(session, 'secret')];
  assert.match(one.accessKey, /^ASIA[A-Z2-7]{16}$/);
  assert.notEqual(one.accessKey, two.accessKey);
  assert.notEqual(one.secretKey, two.secretKey);
});
