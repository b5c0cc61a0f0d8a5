/** Addresses for a local cluster are free and consecutive, and two clusters never get the same. */
import assert from 'node:assert/strict';
import net from 'node:net';
import { after, test } from 'node:test';
import { controlPort, reserveAddresses } from '../../../operator/local/addresses.ts';

/** Ports that no cluster uses by default, so that one may run beside the tests. */
const network = { s3Port: 19_400, peerPort: 19_401, adminPort: 19_402 };
const held: { close: () => void }[] = [];
after(() => {
  for (const server of held) server.close();
});

async function reserve(count: number, addresses: readonly string[] = []): Promise<{ readonly addresses: readonly string[] }> {
  const reservation = await reserveAddresses(count, {
    network,
    console: { enabled: true },
    preferred: addresses.map((address) => ({ address, portOffset: 0 })),
  });
  held.push(...reservation.servers);
  return { addresses: reservation.placements.map(({ address }) => address) };
}

test('blocks reserved at the same moment are consecutive and disjoint', async () => {
  const blocks = await Promise.all([reserve(4), reserve(4), reserve(3)]);
  const all = blocks.flatMap((block) => block.addresses);
  assert.equal(new Set(all).size, 11);
  for (const { addresses } of blocks) {
    const octets = addresses.map((address) => Number(address.split('.')[3]));
    assert.deepEqual(
      octets,
      octets.map((_, index) => (octets[0] ?? 0) + index),
    );
  }
});

test('the addresses of the last time are taken again while they are free', async () => {
  const first = await reserve(2, ['127.0.0.101', '127.0.0.102']);
  assert.deepEqual(first.addresses, ['127.0.0.101', '127.0.0.102']);
  const second = await reserve(2, ['127.0.0.102', '127.0.0.103']);
  assert.notDeepEqual(second.addresses, ['127.0.0.102', '127.0.0.103']);
});

test('an address with a used port is passed over', async () => {
  const server = net.createServer();
  await new Promise<void>((resolve) => server.listen(network.peerPort, '127.0.0.111', resolve));
  held.push(server);
  const { addresses } = await reserve(1, ['127.0.0.111']);
  assert.notEqual(addresses[0], '127.0.0.111');
});

test("the console's port must be free only if the console is enabled", async () => {
  const server = net.createServer();
  await new Promise<void>((resolve) => server.listen(network.s3Port + 80, '127.0.0.121', resolve));
  held.push(server);
  assert.notEqual((await reserve(1, ['127.0.0.121'])).addresses[0], '127.0.0.121');
  const preferred = [{ address: '127.0.0.121', portOffset: 0 }];
  const { placements, servers } = await reserveAddresses(1, { network, console: { enabled: false }, preferred });
  held.push(...servers);
  assert.deepEqual(placements, preferred);
});

test('the supervisor leaves its usual port to the console', async () => {
  const { servers } = await reserveAddresses(1, { network, console: { enabled: true, port: 19_403 }, preferred: [] });
  held.push(...servers);
  assert.equal((servers[0]?.address() as net.AddressInfo | undefined)?.port, 19_404);
  assert.equal(controlPort({ network: { s3Port: 9000, peerPort: 9001, adminPort: 9079 }, console: { enabled: true } }), 9081);
});

test('a block that does not exist is refused with the ports and the last reason', async () => {
  const server = net.createServer();
  await new Promise<void>((resolve) => server.listen(19_410, '0.0.0.0', resolve));
  held.push(server);
  await assert.rejects(
    reserveAddresses(2, { network: { s3Port: 19_410, peerPort: 19_411, adminPort: 19_412 }, console: { enabled: true }, preferred: [] }),
    /Cannot find 2 consecutive addresses 127\.0\.0\.x with ports 19410, 19411, 19412, 19490 and 19413 free \(last tried: .*EADDRINUSE.*19410\)/,
  );
});
