/** The commands of docs/operating/upgrading.md upgrade a cluster of the previous release, under a load without retries on linked buckets. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse } from 'yaml';
import { version } from '../architecture/version-files.ts';
import { inlineCommand } from '../cluster/users-page.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { PREVIOUS_RELEASE, previousFolder } from '../provision/previous-release.mjs';
import { waitForValue, waitUntil } from '../support/wait.ts';
import { createLoadBucket, goOn, loadNode, type NodeLoad, onOneConnection } from '../upgrade/balanced-load.ts';
import { type LinkedLoad, startLinkedLoad } from '../upgrade/linked-load.ts';
import { isWhole, type Lake, lakeOn } from './lake.ts';
import { LAN, REGISTRY } from './node-files.ts';
import { commandsOf } from './page.ts';
import { previousVersion, writePreviousImage } from './previous-images.ts';
import { type RealNodes, sharedNodes } from './real-nodes.ts';

const PAGE = 'operating/upgrading.md';
const IMAGES = `${REGISTRY}/openlake`;
/** Outside `LAN.pods`, so that kube-proxy masquerades it, and the answers of other nodes return by the same way. */
const CLIENT_ADDRESS = '198.19.0.1';
/** Between the rounds of a client. The nodes share the CPU with the kubelets and their probes. */
const PAUSE_MS = 250;

async function run({ shell }: RealNodes, ...lines: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await shell(lines);
  assert.equal(code, 0, `${stdout}\n${stderr}`);
}

async function pushImages(nodes: RealNodes): Promise<void> {
  using folder = temporaryFolder();
  for (const name of ['node', 'operator'] as const) {
    const image = writePreviousImage(name, folder.path);
    await run(nodes, `skopeo copy --quiet '${image}' docker://${IMAGES}/${name}:${previousVersion}`);
  }
  await run(nodes, inlineCommand('sh push.sh', `docs/${PAGE}`).replace('REGISTRY', IMAGES));
}

/** The chart and the trial cluster of the previous release, with the remote. */
async function install(nodes: RealNodes, links: LinkedLoad): Promise<Lake> {
  const options = `--namespace openlake --create-namespace --set image.repository=${IMAGES}/operator --wait`;
  await run(nodes, `helm install openlake-operator '${join(previousFolder, 'helm/operator')}' ${options}`);
  const { name, endpoint, access_key, secret_key } = links.remotes[0] ?? assert.fail('no remote');
  const stringData = { AWS_ACCESS_KEY_ID: access_key, AWS_SECRET_ACCESS_KEY: secret_key };
  const trial = parse(readFileSync(join(previousFolder, 'helm/examples/trial.yaml'), 'utf8')) as { readonly spec: object };
  const spec = { ...trial.spec, remotes: [{ name, endpoint, credentials: { secretRef: { name } } }] };
  await nodes.plane.apply(
    { apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace: 'openlake' }, stringData },
    { ...trial, metadata: { name: 'trial', namespace: 'openlake' }, spec },
  );
  await run(nodes, 'kubectl -n openlake wait --for=condition=Ready openlakecluster/trial --timeout=5m');
  const lake = await lakeOn(nodes);
  await lake.waitFor('the old cluster to be whole', isWhole);
  return lake;
}

/** The clients run in this process, and reach the Service through the kube-proxy of the first node. */
async function startClients(lake: Lake, links: LinkedLoad): Promise<readonly NodeLoad[]> {
  const service = new URL(lake.env['AWS_ENDPOINT_URL'] ?? '');
  await run(
    lake,
    `ip address add ${CLIENT_ADDRESS}/32 dev lan`,
    `ip route add ${service.hostname} via ${lake.nodes[0]?.address} src ${CLIENT_ADDRESS}`,
  );
  const probe = (): Promise<number | string> => fetch(new URL('/-/live', service)).then(({ status }) => status, String);
  await waitForValue('the Service to answer', probe, (status) => status === 200);
  await createLoadBucket(lake.env);
  await links.link(lake.env);
  const more: LinkedLoad['step'] = async (client, name) => {
    await links.step(onOneConnection(client), name);
    await sleep(PAUSE_MS);
  };
  return [0, 1, 2].map((index) => loadNode(lake.env, `client${index}`, { written: new Map(), more }));
}

/** The distinct values of fields in the pods of an application. */
async function ofPods(lake: Lake, application: string, fields: string): Promise<readonly string[]> {
  const output = `--output=jsonpath={range .items[*]}${fields} {end}`;
  const found = await lake.kubectl('get', 'pods', `--selector=app.kubernetes.io/name=${application}`, output);
  return [...new Set(found.trim().split(' '))];
}

const imagesOf = async (lake: Lake, application: string): Promise<string> =>
  (await ofPods(lake, application, '{.spec.containers[0].image}')).join();

async function assertVersions(lake: Lake, expected: { readonly operator: string; readonly nodes: string }): Promise<void> {
  assert.equal(await imagesOf(lake, 'openlake-operator'), `${IMAGES}/operator:${expected.operator}`);
  assert.equal(await imagesOf(lake, 'openlake'), `${IMAGES}/node:${expected.nodes}`);
  // `current` is what the processes report, whatever the tag of their image says.
  await lake.waitFor(`all nodes to report ${expected.nodes}`, (status) => status.version?.current === expected.nodes);
  assert.deepEqual(await ofPods(lake, 'openlake', '{.status.containerStatuses[0].restartCount}'), ['0'], 'a storage node has crashed');
}

async function upgradeOperator(lake: Lake, commands: readonly string[]): Promise<void> {
  const pods = await ofPods(lake, 'openlake', '{.metadata.uid}');
  await run(lake, ...commands);
  await waitUntil('the old operator to end', async () => (await imagesOf(lake, 'openlake-operator')) === `${IMAGES}/operator:${version}`);
  // Only the new operator can observe this generation.
  await lake.change({ update: { minReadySeconds: 5 } });
  await lake.waitFor('the new operator to take over', isWhole);
  assert.deepEqual(await ofPods(lake, 'openlake', '{.metadata.uid}'), pods, 'the new operator has restarted a storage pod');
}

async function awaitRollout(lake: Lake, clients: readonly NodeLoad[]): Promise<void> {
  // One wait for each node. The last one ends only when the cluster is whole.
  for (const done of [1, 2, 3, Number.POSITIVE_INFINITY]) {
    await lake.waitFor('the next node to be upgraded', (status, object) => {
      // A failed request ends the test at once, while the logs still show it.
      for (const client of clients) client.writes();
      return (status.rollout?.done ?? 0) >= done || (isWhole(status, object) && status.version?.current === version);
    });
  }
}

async function explain({ shell }: RealNodes): Promise<string> {
  const queries = [
    'get pods,endpointslices --output=wide',
    'get openlakecluster trial --output=jsonpath={.status}',
    'get events --sort-by=.lastTimestamp --output=custom-columns=AT:.lastTimestamp,OF:.involvedObject.name,WHAT:.message | tail -n 60',
    "logs --selector='app.kubernetes.io/name in (openlake,openlake-operator)' --prefix --tail=40 --ignore-errors",
  ];
  return (await shell(queries.map((query) => `kubectl -n openlake 2>&1 ${query} || true; echo`))).stdout;
}

const skip = version === previousVersion && `both releases have the image tag ${version}: set the next version in package.json`;

test(`a cluster of ${PREVIOUS_RELEASE} with linked buckets is upgraded without a failed request`, { skip }, async (context) => {
  const page = commandsOf(PAGE, 'Upgrade a cluster').map((line) => line.trim().replace('openlakecluster lake', 'openlakecluster trial'));
  const [chart, patch] = [page.filter((line) => line.startsWith('helm ')), page.filter((line) => line.includes(' patch '))];
  assert.ok(chart.length > 0 && patch.length === 1, page.join('\n'));
  const note = (text: string): void => context.diagnostic(`${new Date().toISOString()} ${text}`);

  const nodes = await sharedNodes();
  note('the nodes are ready');
  await pushImages(nodes);
  note('the images are pushed');
  await using links = await startLinkedLoad(LAN.gateway);
  let clients: readonly NodeLoad[] = [];
  try {
    const lake = await install(nodes, links);
    clients = await startClients(lake, links);
    await goOn(clients);
    await assertVersions(lake, { operator: previousVersion, nodes: previousVersion });
    note(`${previousVersion} serves`);

    await upgradeOperator(lake, chart);
    await goOn(clients);
    await assertVersions(lake, { operator: version, nodes: previousVersion });
    note('the operator is upgraded');

    await run(lake, ...patch);
    await awaitRollout(lake, clients);
    await goOn(clients);
    await assertVersions(lake, { operator: version, nodes: version });
    const writes = await Promise.all(clients.map((client) => client.end()));
    note(`the nodes are upgraded, after ${writes.join(', ')} writes to the bucket without a link`);
    await links.verify(lake.env);
  } catch (error) {
    // A request to a node without power would keep this process alive. One may hang already, so nothing waits for them.
    void Promise.allSettled(clients.map((client) => client.end()));
    note(await explain(nodes));
    throw error;
  }
});
