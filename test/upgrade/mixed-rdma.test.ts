/** Nodes of the previous release and upgraded ones keep RDMA between each other, and write into each other's clients. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PREVIOUS_RELEASE } from '../provision/previous-release.mjs';
import { eightNodes } from '../rdma/eight-nodes.ts';
import { metricsOf, sumOf } from '../rdma/transfers.ts';
import { waitForValue } from '../support/wait.ts';
import { PREVIOUS_NODE } from './previous-node.ts';

const DIRECTIONS = ['sent', 'received', 'delivered'];
const isOlder = (id: number): boolean => id % 2 === 1;

for (const mtls of [false, true]) {
  test(`rdma_links = "always" works in both directions with nodes of ${PREVIOUS_RELEASE}${mtls ? ', under mTLS' : ''}`, async () => {
    await using cluster = await eightNodes({ mtls, optionsOf: (id) => (isOlder(id) ? PREVIOUS_NODE : {}) });
    const ids = cluster.configs.map(({ node }) => node.id);
    /** What has not yet gone by RDMA between the releases, as the requesting nodes count it. */
    const missing = async (): Promise<readonly string[]> => {
      await cluster.round();
      const all = await Promise.all(cluster.configs.map(metricsOf));
      return [true, false].flatMap((older) => {
        const metrics = all.filter((_, id) => isOlder(id) === older).join('\n');
        const others = ids.filter((id) => isOlder(id) !== older);
        const hasMoved = (direction: string): boolean =>
          others.some((id) => sumOf(metrics, 'openlake_peer_rdma_bytes_total', `peer="${id}",direction="${direction}"`) > 0);
        return DIRECTIONS.filter((direction) => !hasMoved(direction)).map((direction) => `${older ? 'older' : 'upgraded'}: ${direction}`);
      });
    };
    await waitForValue('RDMA between the releases', missing, ({ length }) => length === 0);
    for (const config of cluster.configs) assert.equal(sumOf(await metricsOf(config), 'openlake_peer_encrypted') > 0, mtls);
  });
}
