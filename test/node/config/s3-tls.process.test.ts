/** The certificate for S3 clients: what is accepted, how every mistake is named, and that the data plane takes what passed. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { describeProblem } from '../../../node/config/check.ts';
import { LATER_FILE } from '../../../node/config/later-keys.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';
import { readNodeFiles } from '../../../node/config/node-files.ts';
import { compareConfigs } from '../../../node/config/reload.ts';
import { renderLaterKeys, renderNodeConfig, renderOwnPart, renderSharedPart } from '../../../node/config/render.ts';
import { readS3Tls } from '../../../node/config/s3-tls.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { whyNoClients } from '../../../node/engine/certificate-trial.ts';
import { CertificateAuthority, type CertificateWish, EXPIRED, placeCertificate } from '../../certificates.ts';
import { scratchFolder } from '../scratch-folder.ts';
import { sampleConfig } from './sample-config.ts';

type S3TlsConfig = NonNullable<NodeConfig['s3_tls']>;

const folder = scratchFolder('openlake-s3-tls-');
const ours = new CertificateAuthority(folder, 'ours');
const USUAL: CertificateWish = { names: 'DNS:s3.example.com' };

function place(wish: CertificateWish, parts: Partial<Record<'certificate' | 'key', string>> = {}): S3TlsConfig {
  const { certificate_file, key_file } = placeCertificate(folder, { ...ours.issue(wish), ca: '', ...parts });
  return { mode: 'require', certificate_file, key_file };
}

function problemsOf(s3_tls: S3TlsConfig): readonly string[] {
  const read = readS3Tls({ ...sampleConfig(), s3_tls });
  return read.kind === 'ok' ? [] : read.problems.map((problem) => describeProblem(problem).replaceAll(`${folder}/`, ''));
}

test('the table renders, parses back, gets its default mode and changes live', () => {
  const config = { ...sampleConfig(), s3_tls: { ...place(USUAL), mode: 'accept' as const } };
  assert.deepEqual(parseNodeConfig(renderNodeConfig(config)), { kind: 'ok', config });
  const parsed = parseNodeConfig(renderNodeConfig(config).replace('mode = "accept"\n', ''));
  assert.ok(parsed.kind === 'ok' && parsed.config.s3_tls?.mode === 'require');
  assert.deepEqual(compareConfigs(sampleConfig(), config), { live: ['s3_tls'], restart: [], refused: [] });
});

test('keys of every usual kind are taken, also by the data plane', () => {
  const kinds = [['ED25519'], ['EC', '-pkeyopt', 'ec_paramgen_curve:P-256'], ['EC', '-pkeyopt', 'ec_paramgen_curve:P-384'], ['RSA']];
  for (const kind of kinds) {
    const read = readS3Tls({ ...sampleConfig(), s3_tls: place({ ...USUAL, key: ['-algorithm', ...kind] }) });
    assert.ok(read.kind === 'ok' && read.tls !== undefined, kind.join(' '));
    assert.equal(whyNoClients(read.tls), undefined, kind.join(' '));
  }
  const expected =
    's3_tls.key_file = "tls.key": expected an Ed25519 key, an ECDSA key on P-256 or P-384, or an RSA key of 2048, 3072 or 4096 bits';
  const p521 = ['-algorithm', 'EC', '-pkeyopt', 'ec_paramgen_curve:P-521'];
  assert.deepEqual(problemsOf(place({ ...USUAL, key: p521 })), [expected]);
});

test('every mistake names its file, and what to do', () => {
  const cases: readonly (readonly [S3TlsConfig | (() => S3TlsConfig), string])[] = [
    [
      () => place(USUAL, { certificate: 'nothing' }),
      's3_tls.certificate_file = "tls.crt": expected a certificate in PEM, followed by its intermediate',
    ],
    [() => place(USUAL, { key: 'nothing' }), 's3_tls.key_file = "tls.key": expected a private key in PEM, without a passphrase'],
    [
      () => place(USUAL, { key: ours.issue(USUAL).key }),
      's3_tls.key_file = "tls.key": expected the key of the first certificate in certificate_file; replace both together',
    ],
    [
      () => place({ ...USUAL, extension: 'extendedKeyUsage=clientAuth' }),
      's3_tls.certificate_file = "tls.crt": expected a certificate whose extended key usage includes serverAuth, or is absent',
    ],
    [
      { mode: 'require', certificate_file: '/none', key_file: '/none' },
      's3_tls.certificate_file = "/none": expected a readable file (ENOENT',
    ],
  ];
  for (const [table, text] of cases) {
    const [first = ''] = problemsOf(typeof table === 'function' ? table() : table);
    assert.ok(first.startsWith(text), `${first}\nwas to begin with ${text}`);
  }
});

test('a certificate for servers alone is taken, and an expired one; its end is told', () => {
  assert.deepEqual(problemsOf(place({ ...USUAL, extension: 'extendedKeyUsage=serverAuth' })), []);
  const read = readS3Tls({ ...sampleConfig(), s3_tls: place({ ...USUAL, validity: EXPIRED }) });
  assert.ok(read.kind === 'ok');
  assert.equal(read.notAfterMs, Date.UTC(2021, 0, 1));
});

test('files that an operator names among later keys are read with the others', () => {
  const config = sampleConfig();
  const s3_tls = place(USUAL);
  const file = path.join(folder, 'node.toml');
  writeFileSync(file, renderOwnPart(config));
  writeFileSync(path.join(folder, '_cluster.toml'), renderSharedPart(config));
  writeFileSync(path.join(folder, LATER_FILE), renderLaterKeys({ s3_tls }));
  const files = readNodeFiles(file);
  assert.deepEqual(Object.keys(files?.named ?? {}).toSorted(), [s3_tls.certificate_file, s3_tls.key_file].toSorted());
  const parsed = parseNodeConfig(files?.text ?? '');
  assert.ok(parsed.kind === 'ok');
  assert.deepEqual(parsed.config.s3_tls, s3_tls);
});
