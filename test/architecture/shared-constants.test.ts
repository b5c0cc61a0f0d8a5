/** Values that the control plane needs without the addon equal their definitions in the data plane. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ENDPOINT_BYTES } from '../../node/rdma/endpoint-memory.ts';
import { RDMA_QUARANTINE_MS } from '../../node/rdma/quarantine.ts';
import { OLDEST_RELEASE } from '../../node/text/release.ts';
import { readSource } from './sources.ts';

function numberIn(path: string, pattern: RegExp): number {
  const digits = pattern.exec(readSource(path))?.[1];
  assert.ok(digits !== undefined, `${path} does not match ${pattern.source}`);
  return Number(digits);
}

test('the operator and the handshake name the same oldest release', () => {
  assert.equal(/const OLDEST_RELEASE: &str = "(.*)";/.exec(readSource('native/peer/src/handshake/versions.rs'))?.[1], OLDEST_RELEASE);
});

test('clients are told the quarantine that the leases are built for', () => {
  const seconds = numberIn('native/peer/src/rdma/client_region.rs', /const RDMA_QUARANTINE: Duration = Duration::from_secs\((\d+)\);/);
  assert.equal(RDMA_QUARANTINE_MS, seconds * 1000);
});

test('the check of the locked memory limit knows what an endpoint pins', () => {
  const path = 'native/fabric/src/pinned.rs';
  const pools = numberIn(path, /const ENDPOINT_BYTES: u64 = (\d+) \* POOL_BYTES \+ QUEUE_BYTES;/);
  const poolMebibytes = numberIn(path, /const POOL_BYTES: u64 = (\d+) << 20;/);
  const queueMebibytes = numberIn(path, /const QUEUE_BYTES: u64 = (\d+) << 20;/);
  assert.equal(ENDPOINT_BYTES, (pools * poolMebibytes + queueMebibytes) * 2 ** 20);
});
