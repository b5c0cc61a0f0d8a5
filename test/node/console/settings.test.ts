/** The `[console]` table, and what a browser is told depending on how it reached the node. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ConsoleTable, consoleOf } from '../../../node/config/console.ts';
import { checkRules } from '../../../node/config/rules.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { clusterSettings, contentSecurityPolicy, pageOrigin, s3Endpoints } from '../../../node/console/settings.ts';
import { sampleConfig } from '../config/sample-config.ts';

const OIDC = { oidc_issuer: 'https://id.example.com', oidc_client_id: 'console', oidc_roles: ['admin'], oidc_client_secret: 'hidden' };

function configOf(prefix: string, table: ConsoleTable = {}): NodeConfig {
  const nodes = [0, 1, 2, 3, 4, 5].map((id) => ({ id, address: `${prefix}${id + 1}`, s3_port: 9000, peer_port: 9001, admin_port: 9002 }));
  return { ...sampleConfig(3), nodes, console: table };
}

/** The sources of `connect-src`. */
function allowed(config: NodeConfig, host: string): string[] {
  const page = pageOrigin(config, { host, isTls: false });
  assert.ok(page);
  return /connect-src 'self' ([^;]*)/.exec(contentSecurityPolicy(page, s3Endpoints(config, page), 'n'))?.[1]?.split(' ') ?? [];
}

test('a browser that came to a member may fail over to the next four', () => {
  assert.deepEqual(
    allowed(configOf('10.0.0.'), '10.0.0.4:9080'),
    [4, 5, 6, 1, 2].map((last) => `http://10.0.0.${last}:9000`),
  );
  assert.equal(allowed(configOf('127.0.0.'), 'localhost:9080').length, 5);
  assert.deepEqual(allowed(configOf('fd00::'), '[fd00::4]:9080'), ['http://*:9000']);
});

test('other browsers learn no address of a member', () => {
  assert.deepEqual(allowed(configOf('10.0.0.'), 'lake.example.com:9080'), ['http://lake.example.com:9000']);
  assert.deepEqual(allowed(configOf('10.0.0.'), '127.0.0.1:41000'), ['http://127.0.0.1:*']);
});

test('s3_url applies to browsers that came through url, or without it to all remote ones', () => {
  const [url, s3_url] = ['https://Console.example.com:443/', 'https://s3.example.com'];
  assert.deepEqual(allowed(configOf('10.0.0.', { url, s3_url }), 'console.example.com'), [s3_url]);
  assert.deepEqual(allowed(configOf('10.0.0.', { url, s3_url }), 'localhost:41000'), ['http://localhost:*']);
  assert.deepEqual(allowed(configOf('10.0.0.', { s3_url }), '10.0.0.4:9080'), [s3_url]);
  assert.deepEqual(allowed(configOf('10.0.0.', { s3_url }), '127.0.0.1:41000'), ['http://127.0.0.1:*']);
});

test('a Host that is no host never reaches the policy', () => {
  for (const host of ['', "a; script-src 'unsafe-inline'", 'a b', '*', 'a@b', 'a/b', 'a:99999', '[::1']) {
    assert.equal(pageOrigin(configOf('10.0.0.'), { host, isTls: false }), undefined, host);
  }
});

test('the public settings name roles by ARN, and omit the client secret', () => {
  const settings = clusterSettings(configOf('10.0.0.', OIDC));
  assert.match(settings.oidc?.roleArns[0] ?? '', /^arn:aws:iam::\d{12}:role\/admin$/);
  assert.equal(settings.oidc?.name, 'id.example.com');
  assert.doesNotMatch(JSON.stringify(settings), /hidden/);
});

const refused = (table: ConsoleTable): string[] => checkRules({ ...sampleConfig(), console: table }).map(({ path }) => path);

test('the table is optional, and keys that contradict each other are refused', () => {
  assert.equal(consoleOf(sampleConfig()).port, 9080);
  assert.deepEqual(refused(OIDC), []);
  assert.deepEqual(refused({ port: 9002 }), ['console.port']);
  assert.deepEqual(refused({ url: 'http://a:99999' }), ['console.url']);
  assert.deepEqual(refused({ url: 'https://a', s3_url: 'https://a:443/' }), ['console.s3_url']);
  assert.deepEqual(refused({ oidc_issuer: 'https://a' }), ['console.oidc_client_id', 'console.oidc_roles']);
});
