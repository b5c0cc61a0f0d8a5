/** A certificate gets a warning by its own lifetime, at the same moment as from the operator. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { test } from 'node:test';
import { readS3Tls } from '../../../node/config/s3-tls.ts';
import { assess } from '../../../node/overview/assess.ts';
import { Certificates } from '../../../node/overview/certificates.ts';
import type { Validity } from '../../../node/overview/report.ts';
import { checkValidity } from '../../../operator/plan/certificate-validity.ts';
import { CertificateAuthority, placeCertificate } from '../../certificates.ts';
import { clusterConfigs, temporaryFolder } from '../engine/node-process.ts';
import { healthyCluster, NOW_MS, withReport } from './observations.ts';

const HOUR_MS = 3_600_000;
const FOUR = healthyCluster(4, 1, { data: 2, parity: 2 });
const SIX_HOURS = { from: '20261201000000Z', until: '20261201060000Z' };
const VALIDITY = { fromMs: Date.UTC(2026, 11, 1), untilMs: Date.UTC(2026, 11, 1, 6) };

const problemsAt = (nowMs: number, certificates: Validity[]) => assess({ ...withReport(FOUR, 1, { certificates }), nowMs }).problems;

test('a short-lived certificate gets a warning when the operator gives one', () => {
  using folder = temporaryFolder();
  const { certificate } = new CertificateAuthority(folder.path, 'ca').issue({ names: 'DNS:s3.example', validity: SIX_HOURS });
  const findings = [0, 4.99, 5.01, 6].map((hours) => {
    const nowMs = VALIDITY.fromMs + hours * HOUR_MS;
    return [problemsAt(nowMs, [VALIDITY])[0]?.severity, checkValidity(certificate, { nowMs, title: '' }).reason];
  });
  assert.deepEqual(findings, [
    [undefined, 'CertificatesFound'],
    [undefined, 'CertificatesFound'],
    ['warning', 'CertificateExpiresSoon'],
    ['critical', 'CertificateExpired'],
  ]);
});

test('a fresh short-lived certificate does not hide another that is overdue', () => {
  const fresh = { fromMs: NOW_MS, untilMs: NOW_MS + HOUR_MS };
  const overdue = { fromMs: NOW_MS - 80 * 24 * HOUR_MS, untilMs: NOW_MS + 10 * 24 * HOUR_MS };
  assert.match(problemsAt(NOW_MS, [fresh, overdue])[0]?.cause ?? '', /valid until 2026-12-11 14:30/);
});

test('a node reports the validity of its applied certificates, also after their files are gone', async () => {
  using folder = temporaryFolder();
  const [base] = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  assert.ok(base !== undefined);
  const authority = new CertificateAuthority(folder.path, 'ca');
  const issued = authority.issue({ names: `IP:${base.node.address}`, validity: SIX_HOURS });
  const { ca_file, ...files } = placeCertificate(folder.path, { ...issued, ca: authority.pem });
  const table = { mode: 'require', ...files } as const;
  const config = { ...base, s3_tls: table, peer_tls: { ...table, ca_file } };
  const s3 = readS3Tls(config);
  assert.ok(s3.kind === 'ok');
  const metrics = ['peerCertificateEnd', 's3CertificateEnd'] as const;
  const state = {
    config: () => config,
    s3Tls: () => s3.tls,
    samples: () => metrics.map((metric) => ({ metric, labels: {}, value: VALIDITY.untilMs / 1000 })),
  };
  const nowMs = VALIDITY.fromMs + HOUR_MS;
  const certificates = new Certificates(state);
  assert.deepEqual(certificates.validities(nowMs), [VALIDITY, VALIDITY]);
  rmSync(files.certificate_file);
  assert.deepEqual(certificates.validities(nowMs), [VALIDITY, VALIDITY]);
  assert.deepEqual(new Certificates(state).validities(nowMs), [{ ...VALIDITY, fromMs: nowMs }, VALIDITY]);
});
