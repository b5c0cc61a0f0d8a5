/** Bucket policies: which documents are taken, what the data plane reads of them, and what S3 says to all others. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ACCOUNT, outcomeOf, policyWith } from './policies.ts';

const READ = 'action s3:getobject\nresource arn:aws:s3:::b/*\n';

const accepted: readonly (readonly [name: string, document: string, lines: string])[] = [
  ['public read', policyWith({}), `allow\nwho *\n${READ}`],
  ['fields for people', policyWith({ Sid: 'any text' }).replace('{', '{"Id":"mine",'), `allow\nwho *\n${READ}`],
  ['one statement without a list', policyWith({}).replace(/\[(.*)\]/, '$1'), `allow\nwho *\n${READ}`],
  ['an effect in lower case', policyWith({ Effect: 'deny' }), `deny\nwho *\n${READ}`],
  ['everyone as an AWS principal', policyWith({ Principal: { AWS: ['*'] } }), `allow\nwho *\n${READ}`],
  ...[ACCOUNT, `arn:aws:iam::${ACCOUNT}:root`, 'owner-id', 'AKIAOWNER'].flatMap((name) => [
    [`the owner as ${name}`, policyWith({ Principal: { AWS: name } }), `allow\nwho root\n${READ}`] as const,
    [`the owner as plain ${name}`, policyWith({ Principal: [name] }), `allow\nwho root\n${READ}`] as const,
  ]),
  ['the owner by the id of lists', policyWith({ Principal: { CanonicalUser: 'owner-id' } }), `allow\nwho root\n${READ}`],
  [
    'a user and a role',
    policyWith({ Principal: { AWS: [`arn:aws:iam::${ACCOUNT}:user/team/a/Ann`, `arn:aws:iam::${ACCOUNT}:role/Trainer`] } }),
    `allow\nwho user Ann\nwho role Trainer\n${READ}`,
  ],
  [
    'all but the owner',
    policyWith({ Effect: 'Deny', Principal: undefined, NotPrincipal: { AWS: ACCOUNT } }),
    `deny\nwho-not root\n${READ}`,
  ],
  [
    'all but some actions and objects',
    policyWith({ Action: undefined, NotAction: ['s3:Delete*'], Resource: undefined, NotResource: ['arn:aws:s3:::b/secret/?*'] }),
    'allow\nwho *\naction-not s3:delete*\nresource-not arn:aws:s3:::b/secret/?*\n',
  ],
  ['every action', policyWith({ Action: '*' }), 'allow\nwho *\naction *\nresource arn:aws:s3:::b/*\n'],
  [
    'a pattern of which some actions fit the bucket',
    policyWith({ Action: ['s3:Get*', 's3:List*'], Resource: 'arn:aws:s3:::b' }),
    'allow\nwho *\naction s3:get*\naction s3:list*\nresource arn:aws:s3:::b\n',
  ],
  [
    'line ends and signs of percent',
    policyWith({ Resource: 'arn:aws:s3:::b/a\nallow\r100%0A' }),
    'allow\nwho *\naction s3:getobject\nresource arn:aws:s3:::b/a%0Aallow%0D100%250A\n',
  ],
  [
    'variables',
    policyWith({ Resource: "arn:aws:s3:::b/${AWS:UserAgent, 'none'}/${*}" }),
    "allow\nwho *\naction s3:getobject\nresource arn:aws:s3:::b/${AWS:UserAgent, 'none'}/${*}\n",
  ],
  [
    'the same text in the older version, where it is no variable',
    policyWith({ Resource: 'arn:aws:s3:::b/${aws:username}' }, '2008-10-17'),
    'allow\nwho *\naction s3:getobject\nresource arn:aws:s3:::b/${$}{aws:username}\n',
  ],
];

for (const [name, document, lines] of accepted) {
  test(`accepted: ${name}`, () => {
    assert.equal(outcomeOf(document), lines);
  });
}

const conditions: readonly (readonly [condition: object, lines: string])[] = [
  [{}, ''],
  [{ StringLike: {} }, ''],
  [{ StringLike: { 'AWS:Referer': ['http://a/*', ''] } }, 'if StringLike aws:referer\nis http://a/*\nis \n'],
  [{ Bool: { 'aws:SecureTransport': false } }, 'if Bool aws:SecureTransport\nis false\n'],
  [{ Bool: { 'aws:SecureTransport': 'False' } }, 'if Bool aws:SecureTransport\nis false\n'],
  [{ NumericLessThan: { 'aws:EpochTime': 600000 } }, 'if NumericLessThan aws:EpochTime\nis 600000\n'],
  [
    { 'ForAnyValue:StringEqualsIfExists': { 'aws:useragent': ['Ann', 5] } },
    'if ForAnyValue:StringEqualsIfExists aws:UserAgent\nis Ann\nis 5\n',
  ],
  [{ Null: { 'aws:referer': 'true' } }, 'if Null aws:referer\nis true\n'],
  [
    { IpAddress: { 'aws:SourceIp': ['192.0.2.0/24', '2001:db8::1'] }, NotIpAddress: { 'aws:SourceIp': '192.0.2.9' } },
    'if IpAddress aws:SourceIp\nis 192.0.2.0/24\nis 2001:db8::1\nif NotIpAddress aws:SourceIp\nis 192.0.2.9\n',
  ],
  ...['2030-01-31T12:00:00Z', '2030-01-31T13:00:00.000+01:00', 1896091200, '1896091200'].map(
    (date) => [{ DateLessThan: { 'aws:CurrentTime': date } }, 'if DateLessThan aws:CurrentTime\nis 2030-01-31T12:00:00.000Z\n'] as const,
  ),
  [{ DateLessThan: { 'aws:CurrentTime': '2030' } }, 'if DateLessThan aws:CurrentTime\nis 2030-01-01T00:00:00.000Z\n'],
];

for (const [condition, lines] of conditions) {
  test(`accepted: the condition ${JSON.stringify(condition)}`, () => {
    assert.equal(outcomeOf(policyWith({ Condition: condition })), `allow\nwho *\n${READ}${lines}`);
  });
}

test('a condition may be about any action that has its key, or that a pattern means', () => {
  const condition = { StringEquals: { 's3:prefix': 'a' } };
  for (const action of ['s3:ListBucket', ['s3:ListBucket', 's3:ListBucketVersions'], 's3:*', 's3:List*']) {
    assert.match(
      outcomeOf(policyWith({ Action: action, Resource: 'arn:aws:s3:::b', Condition: condition })),
      /if StringEquals s3:prefix\n/,
    );
  }
});

test('encryption can be asked for with all that may store objects', () => {
  for (const key of ['', '-aws-kms-key-id', '-customer-algorithm'].map((end) => `s3:x-amz-server-side-encryption${end}`)) {
    for (const Action of ['s3:PutObject', 's3:Put*', 's3:*', '*']) {
      const lines = outcomeOf(policyWith({ Effect: 'Deny', Action, Condition: { Null: { [key]: 'true' } } }));
      assert.ok(lines.includes(`if Null ${key}\n`), lines);
    }
  }
});

test('a condition is refused if it applies to an action for which its key is not supported', () => {
  const Condition = { StringEquals: { 's3:InventoryAccessibleOptionalFields': 'Size' } };
  const outcome = (fields: object): string => outcomeOf(policyWith({ Effect: 'Deny', Resource: 'arn:aws:s3:::b', Condition, ...fields }));
  const missing = /^missing: The condition key s3:InventoryAccessibleOptionalFields is not implemented here.*s3:putinventoryconfiguration/;
  for (const action of ['s3:PutInventoryConfiguration', 's3:Put*', '*']) assert.match(outcome({ Action: action }), missing);
  assert.match(outcome({ Action: undefined, NotAction: 's3:PutObject' }), missing);
});

const refused: readonly (readonly [document: string, message: string, detail: RegExp])[] = [
  ['', "Policies must be valid JSON and the first byte must be '{'", /begins with ""/],
  [` ${policyWith({})}`, "Policies must be valid JSON and the first byte must be '{'", /begins with " \{/],
  ['{"Statement"', 'This policy contains invalid Json', /./],
  [
    policyWith({}).replace('"Allow"', '"Allow","Effect":"Deny"'),
    'Statement/policy already has instance of Effect',
    /"Effect" appears twice/,
  ],
  [
    policyWith({ Condition: 'C' }).replace('"C"', '{"Bool":{"aws:SecureTransport":"true"},"B\\u006fol":{}}'),
    'Statement/policy already has instance of Bool',
    /twice/,
  ],
  [policyWith({ Resource: 'R' }).replace('"R"', '"arn:aws:s3:::b/\\uD83D"'), 'This policy contains invalid Json', /unpaired surrogate/],
  ['{}', 'Missing required field Statement', /no Statement/],
  ['{"Statement":[]}', 'Could not parse the policy: Statement is empty!', /empty list/],
  ['{"Statement":["a"]}', 'Invalid policy syntax.', /Statement 1 is "a", expected an object/],
  [policyWith({}, '2012-10-16'), 'The policy must contain a valid version string', /"2012-10-16", expected 2008-10-17 or 2012-10-17/],
  [policyWith({}).replace('{', '{"Id":5,'), 'Invalid policy syntax.', /Id is 5, expected text/],
  [policyWith({}).replace('{', '{"Extra":5,'), 'Unknown field Extra', /"Extra", expected Version, Id, Statement/],
  [policyWith({ condition: {} }), 'Unknown field condition', /"condition", expected Sid/],
  [policyWith({ Sid: 5 }), 'Invalid policy syntax.', /Sid is 5/],
  [policyWith({ Effect: undefined }), 'Missing required field Effect', /Statement 1/],
  [policyWith({ Effect: 'Maybe' }), 'Invalid effect: Maybe', /expected Allow or Deny/],
  [policyWith({ Effect: true }), 'Invalid effect: true', /expected Allow or Deny/],
  [policyWith({ Principal: undefined }), 'Missing required field Principal', /Statement 1/],
  [policyWith({ NotPrincipal: '*' }), 'Statement/policy already has instance of Principal', /Principal and NotPrincipal/],
  [policyWith({ Principal: undefined, NotPrincipal: ACCOUNT }), 'Allow with NotPrincipal is not allowed.', /Statement 1/],
  [policyWith({ Principal: { Group: 'a' } }), 'Invalid policy syntax.', /"Group", expected AWS/],
  ...['', [], {}, 5, 'Ann', ['*', 'grt1'], { AWS: '' }, { AWS: [] }, { AWS: [], CanonicalUser: 'owner-id' }, { AWS: '123456789012' }].map(
    (principal) =>
      [policyWith({ Principal: principal }), 'Invalid principal in policy', new RegExp(`arn:aws:iam::${ACCOUNT}:root`)] as const,
  ),
  ...[`arn:aws:iam::${ACCOUNT}:user/Bob`, `arn:aws:iam::${ACCOUNT}:user/*`, 'arn:aws:iam::123456789012:user/Ann'].map(
    (name) => [policyWith({ Principal: { AWS: name } }), 'Invalid principal in policy', /expected "\*", or a principal/] as const,
  ),
  [policyWith({ Principal: { CanonicalUser: 'other' } }), 'Invalid principal in policy', /"other"/],
  [policyWith({ Principal: { Service: 'delivery.logs.amazonaws.com' } }), 'Invalid principal in policy', /"delivery/],
  [policyWith({ Action: undefined }), 'Missing required field Action', /"s3:GetObject"/],
  [policyWith({ NotAction: 's3:*' }), 'Statement/policy already has instance of Action', /NotAction/],
  ...[
    '',
    [],
    5,
    's3',
    's3:',
    's4:GetObject',
    ':GetObject',
    's3GetObject',
    's3::GetObject',
    's3:GetObject:',
    's3:*Obj??ect*',
    's3:????',
  ].map((action) => [policyWith({ Action: action }), 'Policy has invalid action', /expected an action on buckets or objects/] as const),
  ...['*GetObject', 's3:Abort?', ['s3:GetObject', 's3:GotObject'], 's3:CreateBucket', 's3:ListAllMyBuckets', 'iam:GetUser'].map(
    (action) => [policyWith({ Action: action }), 'Policy has invalid action', /Statement 1: Action is/] as const,
  ),
  [policyWith({ Resource: undefined }), 'Statement is missing required element', /no Resource/],
  ...['', [], 5, '*', 'b/*', 'arn:aws:s3:::*', 'arn:aws:s3:::b*', 'arn:aws:s3:::/b', 'arn:aws:s3:::bb/*', 'arn:aws:iam:::b'].map(
    (resource) => [policyWith({ Resource: resource }), 'Policy has invalid resource', /expected "arn:aws:s3:::b"/] as const,
  ),
  [policyWith({ Resource: 'arn:aws:s3:::b' }), 'Action does not apply to any resource(s) in statement', /expected objects/],
  [policyWith({ Action: ['s3:GetObject', 's3:ListBucket'] }), 'Action does not apply to any resource(s) in statement', /s3:ListBucket/],
  [policyWith({ Action: 's3:GetBucket*' }), 'Action does not apply to any resource(s) in statement', /expected the bucket itself/],
  [policyWith({ Resource: 'arn:aws:s3:::b/${aws:sourcevpc}' }), 'missing: The policy variable', /b\/\$\{aws:sourcevpc\}/],
  [
    JSON.stringify({ Statement: Array.from({ length: 300 }, () => JSON.parse(policyWith({})).Statement[0]) }),
    'Normalized policy document exceeds the maximum allowed size of 20480 bytes',
    /\d+ bytes without/,
  ],
  [`{"Statement":${'['.repeat(90_000)}${']'.repeat(90_000)}}`, 'This policy contains invalid Json', /more than 10 levels/],
];

for (const [document, message, detail] of refused) {
  test(`refused as "${message}": ${document.slice(0, 200)}`, () => {
    const outcome = outcomeOf(document);
    assert.equal(outcome.slice(0, message.length), message);
    assert.match(outcome, detail);
  });
}

const badConditions: readonly (readonly [condition: unknown, message: string])[] = [
  [5, 'Invalid policy syntax.'],
  [{ StringEquals: 'a' }, 'Invalid policy syntax.'],
  [{ StringEquals: { 'aws:referer': [] } }, 'Invalid policy syntax.'],
  [{ StringEquals: { 'aws:referer': [null] } }, 'Invalid policy syntax.'],
  [{ StringEquals: { 'aws:referer': { a: 'b' } } }, 'Invalid policy syntax.'],
  ...['stringequals', 'NullIfExists', 'ForSomeValues:StringEquals', 'StringEqualsIfExistsIfExists', 'constructor'].map(
    (operator) => [{ [operator]: { 'aws:referer': 'a' } }, `Invalid Condition type : ${operator}`] as const,
  ),
  [{ StringEquals: { 's3:FakeKey': 'a' } }, 'Policy has an invalid condition key'],
  [{ StringEquals: { 'aws:PrincipalTag': 'a' } }, 'Policy has an invalid condition key'],
  [{ StringEquals: { 's3:prefix': 'a' } }, 'Conditions do not apply to combination of actions and resources in statement'],
  [{ StringEquals: { 's3:VersionId': 'a' } }, 'Conditions do not apply to combination of actions and resources in statement'],
  [{ StringEquals: { 'AWS:CalledVia': 'a' } }, 'missing: The condition key aws:CalledVia is not implemented here.'],
  [{ StringEquals: { 's3:buckettag/Team': 'a' } }, 'missing: The condition key s3:BucketTag/Team is not implemented here.'],
  ...['not-an-ip', '300.1.1.1/40', '192.0.2.0/33', '192.0.2.0/', '192.0.2.0/8/8', 'fe80::1%eth0', '2001:db8::/129'].map(
    (address) => [{ IpAddress: { 'aws:SourceIp': address } }, 'Invalid IP address in Conditions'] as const,
  ),
  [{ Null: { 'aws:SourceIp': 'true' } }, 'Invalid IP address in Conditions'],
  [{ Bool: { 'aws:SecureTransport': 'yes' } }, 'Invalid boolean in Conditions'],
  [{ NumericLessThan: { 'aws:EpochTime': 'ten' } }, 'Invalid number in Conditions'],
  ...['soon', '2030-02-30', '2030-01-31T25:00:00Z', '31.1.2030', '99999999999999'].map(
    (date) => [{ DateLessThan: { 'aws:CurrentTime': date } }, 'Invalid date in Conditions'] as const,
  ),
];

for (const [condition, message] of badConditions) {
  test(`refused as "${message}": the condition ${JSON.stringify(condition)}`, () => {
    const outcome = outcomeOf(policyWith({ Condition: condition }));
    assert.equal(outcome.slice(0, message.length), message);
    assert.match(outcome, /\| Statement 1/);
  });
}

test('white space does not count against the limit', () => {
  assert.match(outcomeOf(policyWith({}) + ' \n'.repeat(40_000)), /^allow\n/);
  const spaces = policyWith({ Sid: ' '.repeat(21_000) });
  assert.match(outcomeOf(spaces), /^Normalized/, 'within a text it does');
});

test('an account has twelve digits, always the same for one owner', () => {
  assert.match(ACCOUNT, /^[1-9]\d{11}$/);
});
