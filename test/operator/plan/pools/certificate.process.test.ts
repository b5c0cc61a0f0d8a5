/** A pool joins only if the certificate for links between nodes covers its members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CertificateAuthority } from '../../../certificates.ts';
import { scratchFolder } from '../../../node/scratch-folder.ts';
import { PLAINTEXT } from '../../sample-cluster.ts';
import { condition, message, withSpec } from '../pass-views.ts';
import { GrowingFleet } from './growing-fleet.ts';

const folder = scratchFolder('openlake-certificates-');

test('a pool stays Pending until the certificate names its members, and the cluster stays Ready', () => {
  const authority = new CertificateAuthority(folder, 'ours');
  const fleet = new GrowingFleet();
  const issue = (count: number): void => {
    const { certificate, key } = authority.issue({ names: Array.from({ length: count }, (_, id) => `DNS:node-${id}.a`).join(',') });
    const secret = { name: 'lake-tls', labels: {}, data: { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': authority.pem } };
    fleet.snapshot = { ...fleet.snapshot, secrets: [...fleet.snapshot.secrets.filter(({ name }) => name !== secret.name), secret] };
    fleet.run();
  };
  const peer = { mode: 'Accept', secretRef: { name: 'lake-tls' }, name: 'node-{id}.a' };
  fleet.snapshot = withSpec(fleet.snapshot, (spec) => Object.assign(spec, { tls: { ...PLAINTEXT, peer } }));
  issue(4);
  fleet.setPools({}, { name: 'p1' });
  fleet.run();
  assert.deepEqual([fleet.states, condition(fleet.status, 'Stalled')], ['p0 Active, p1 Pending', 'False NotStalled']);
  assert.match(message(fleet.status, 'Rebalancing'), /spec.tls.peer.secretRef: expected a certificate for the name node-4.a/);
  issue(8);
  assert.equal(fleet.states, 'p0 Active, p1 Filling');
});
