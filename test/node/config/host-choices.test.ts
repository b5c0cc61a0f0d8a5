/** What the file of a host must choose for a new cluster, and may leave open in an existing one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeProblem } from '../../../node/config/check.ts';
import type { HostRecord } from '../../../node/config/host/record.ts';
import { fixedSettings, hostSettings } from '../../../node/config/host/settings.ts';
import { type ParseResult, parseNodeConfig } from '../../../node/config/load.ts';
import { type HostText, hostText } from './host-text.ts';

const PLAINTEXT = { s3_tls: '"disabled"', rpc_tls: '"disabled"' };
const OWN = 'ab'.repeat(32);
const secrets = (...list: readonly string[]): string => `[secrets]\npeer_secrets = ${JSON.stringify(list)}\nadmin_token = "${OWN}"\n`;

function parsed(file: HostText, record?: HostRecord): Extract<ParseResult, { kind: 'ok' }> {
  const result = parseNodeConfig(hostText(file), record);
  return result.kind === 'ok' ? result : assert.fail(result.problems.map(describeProblem).join('\n'));
}

const loopback = (id: number): string => `127.0.0.${id + 1}:9100`;
const unchosen = (file: HostText): readonly string[] => (parsed(file).unchosen ?? []).map(({ path }) => path);

const { config } = parsed({});
const earlier: HostRecord = { cluster: config.cluster.id, whole: true, served: true, settings: fixedSettings(hostSettings(config)) };

test('a new cluster chooses TLS and secrets, except on loopback', () => {
  assert.deepEqual(unchosen({}), ['s3_tls', 'rpc_tls', 'secrets.peer_secrets', 'secrets.admin_token']);
  assert.deepEqual(unchosen({ top: PLAINTEXT, tables: secrets(OWN) }), []);
  assert.deepEqual(unchosen({ top: PLAINTEXT, tables: secrets(OWN, 'derived') }), ['secrets.peer_secrets']);
  assert.deepEqual(unchosen({ address: loopback }), []);
  assert.deepEqual(unchosen({ address: loopback, top: { rpc_addr: '"0.0.0.0:9100"' } }), ['secrets.peer_secrets', 'secrets.admin_token']);
  assert.throws(() => parsed({ top: { s3_tls: '"off"' } }), /s3_tls.*expected a table with cert_path and key_path, or "disabled"/);
});

test('an earlier cluster keeps its derived secrets, with a warning, and can name them beside new ones', () => {
  const upgraded = parsed({}, earlier);
  assert.deepEqual(upgraded.config.secrets, config.secrets);
  assert.match(upgraded.hostWarnings?.join() ?? '', /not protected: secrets\.peer_secrets is missing/);
  assert.deepEqual(parsed({ tables: secrets(OWN, 'derived') }, earlier).config.secrets.peer_secrets, [OWN, ...config.secrets.peer_secrets]);
});

test('a cluster that was formed with its choices never falls back', () => {
  assert.throws(() => parsed({ top: PLAINTEXT }, { ...earlier, explicit: true }), /secrets\.peer_secrets is missing/);
});
