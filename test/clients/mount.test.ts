/** The commands of docs/operating/mount.md on a cluster that requires TLS, and what the page says does not work. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import type { V1Pod } from '@kubernetes/client-node';
import { parse } from 'yaml';
import { CA_VARIABLES } from '../../node/text/ca-bundle.ts';
import { commandsOf } from '../nodes/page.ts';
import { eventually } from '../support/wait.ts';
import { MOUNT_POD } from './mount-pod.ts';
import { ca, DATASET, home, listed, NO_FUSE, put, SCALE, setUpHost, stored } from './mounted-cluster.ts';

const MODEL_MIB = 32 * SCALE;
const PAGE = 'operating/mount.md';

const { run, mount, readTwice } = await setUpHost(PAGE);
const weights = randomBytes(MODEL_MIB * 1024 ** 2);
// More than two parts of the page's size.
const large = randomBytes(66 * 1024 ** 2);
writeFileSync(join(home, 'weights'), weights);
writeFileSync(join(home, 'large'), large);
await run('rclone copyto --s3-upload-cutoff 5M weights lake:models/tiny/weights');
assert.match((await listed('models', ''))[0]?.ETag ?? '', /-(?!1")\d+"$/);

const atDefaults = (command: string): string => command.replace(/(--daemon|"\$LAKE).*?("?)$/, '$1$2');

for (const tool of ['rclone', 's3fs']) {
  const commandIn = (title: string): string => commandsOf(PAGE, title).find((line) => line.startsWith(tool)) ?? assert.fail(title);
  const [results, own] = [commandIn('Write files'), `mnt/results/${tool}`];

  describe(tool, NO_FUSE, () => {
    for (const [title, reading] of [
      ['Datasets', DATASET],
      ['Weights', { path: 'mapped mnt/models/tiny/weights', contents: weights }],
    ] as const) {
      test(`${title}: the page's settings read the same bytes with fewer requests than the defaults`, async (context) => {
        async function requestsWith(command: string): Promise<number> {
          const passes = await readTwice(command, reading);
          for (const [name, { seconds, requests }] of Object.entries(passes)) {
            context.diagnostic(`${name} pass: ${seconds} s, ${requests} requests: ${command}`);
          }
          return passes.first.requests + passes.second.requests;
        }
        assert.ok((await requestsWith(commandIn(title))) < (await requestsWith(atDefaults(commandIn(title)))));
      });
    }

    test('a closed file is stored, in one part or several, and a refused one is an error', async () => {
      await using _ = await mount(results);
      await run(`mkdir ${own} && cp large ${own}/large && echo one > ${own}/log`);
      assert.ok((await stored(`${tool}/large`)).equals(large));
      assert.match((await listed('results', `${tool}/large`))[0]?.ETag ?? '', /-[23]"$/);
      assert.match((await listed('results', `${tool}/log`))[0]?.ETag ?? '', /-1"$/);
      await run(`mv ${own}/large ${own}/moved && cmp large ${own}/moved && ! cp ${own}/log ${own}/denied`);
    });

    test('a rename that fails leaves both names, and links fail as stated', async () => {
      await using _ = await mount(results);
      await run(`mkdir -p ${own} && echo x > ${own}/kept && ! mv ${own}/kept ${own}/kept-too`);
      assert.equal((await listed('results', `${tool}/kept`)).length, 2);
      await run(`! ln ${own}/kept ${own}/hard`);
      if (tool === 'rclone') await run(`! ln -s kept ${own}/soft`);
      else assert.equal(await run(`ln -s kept ${own}/soft`).then(() => stored('s3fs/soft').then(String)), 'kept');
    });

    test('two hosts both get a lock, see no unclosed data, and cannot both append', async () => {
      const [key, other] = [`${tool}/shared`, `mnt/other/${tool}`];
      await put('results', key, 'one\n');
      await run('mkdir -p mnt/other');
      await using mounts = new AsyncDisposableStack();
      for (const place of ['mnt/results', 'mnt/other']) mounts.use(await mount(results.replace('mnt/results', place)));
      await run(`flock ${own}/shared flock --nonblock ${other}/shared true`);
      // A new process would close the file, which uploads it, so this process is the writer.
      await using unclosed = await open(join(home, own, 'unclosed'), 'w');
      await unclosed.write('data');
      assert.ok((await listed('results', `${tool}/unclosed`)).every(({ Size }) => Size === 0));
      await unclosed.close();
      if (tool === 'rclone') {
        await run(`! echo two >> ${own}/shared`);
        await run(`! echo x | dd of=${own}/shared bs=1 seek=1 conv=notrunc`);
        return assert.equal(String(await stored(key)), 'one\n');
      }
      const files = await Promise.all([own, other].map((path) => open(join(home, path, 'shared'), 'a')));
      for (const [index, file] of files.entries()) await file.write(`${index}\n`);
      for (const file of files) await file.close();
      assert.equal(String(await stored(key)), 'one\n1\n');
    });

    test("the pod's sidecar serves another user, recovers from a crash, and unmounts when it is stopped", async () => {
      const { spec } = parse(MOUNT_POD) as V1Pod;
      const sidecar = spec?.initContainers?.[0];
      const [script = '', forS3fs = ''] = [sidecar?.args?.[0], ...commandsOf(PAGE, 'In a pod')];
      const env = {
        SIDECAR: tool === 'rclone' ? script : script.replace(/exec rclone.*/s, () => forS3fs),
        PROBE: sidecar?.startupProbe?.exec?.command?.at(-1) ?? '',
        JOB: spec?.containers[0]?.command?.join(' ') ?? '',
        RCLONE_CONFIG: '/dev/null',
      };
      const trust = [...CA_VARIABLES, 'RCLONE_CA_CERT'].map((name) => `-u ${name}`);
      for (const { name } of sidecar?.env ?? []) trust.push(`${name}=${ca.file}`);
      const kubelet = `env ${trust.join(' ')} unshare --mount sh ${join(import.meta.dirname, 'jobs/mount_sidecar.sh')}`;
      assert.match(await run(kubelet, env), /train:\n000000\n/);
    });

    test("another client's change is not seen at once", async () => {
      await put('datasets', `${tool}/changed`, 'old');
      await using _ = await mount(commandIn('Datasets'));
      const size = (): Promise<string> => run(`stat -c %s mnt/datasets/${tool}/changed`);
      assert.equal(await size(), '3');
      await put('datasets', `${tool}/changed`, 'longer');
      assert.equal(await size(), '3');
      if (tool !== 'rclone') return;
      // Only this test's daemon has its folder as an argument.
      await run(`kill -HUP $(pgrep -f '^[^ ]*rclone mount lake:datasets ${home}/')`);
      await eventually(async () => (await size()) === '6');
    });
  });
}
