/** The commands of docs/operating/mountpoint.md on a cluster that requires TLS, and its rate for small files beside that of rclone. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import type { V1PersistentVolume } from '@kubernetes/client-node';
import { parse } from 'yaml';
import { CA_VARIABLES } from '../../node/text/ca-bundle.ts';
import { readSource } from '../architecture/sources.ts';
import { blocksOf } from '../cluster/users-page.ts';
import { commandsOf } from '../nodes/page.ts';
import { mountpointFolder } from '../provision/mountpoint.mjs';
import { eventually } from '../support/wait.ts';
import { ca, DATASET, home, listed, NO_FUSE, type Pass, put, SAMPLES, SCALE, setUpHost, stored } from './mounted-cluster.ts';

const PAGE = 'operating/mountpoint.md';
const RCLONE_PAGE = 'operating/mount.md';
const WITHOUT_CA = `env ${CA_VARIABLES.map((name) => `-u ${name}`).join(' ')}`;
/** More than S3 lists in one response. */
const LISTED_FILES = 1001;

const [forReading = '', forWriting = ''] = ['Read files', 'Write files'].flatMap((title) => commandsOf(PAGE, title));
const mountpoint = await setUpHost(PAGE, { PATH: `${mountpointFolder}:${process.env['PATH']}` });
const { run, mount } = mountpoint;
// More than two parts of the default size.
const large = randomBytes(20 * 1024 ** 2);
writeFileSync(join(home, 'large'), large);

const keysBelow = async (prefix: string) => (await listed('results', prefix)).map(({ Key }) => Key);
const fails = (script: string, message: RegExp) => assert.rejects(run(script), message);

function medianPass(passes: readonly Pass[]): Pass {
  const sorted = passes.toSorted((one, other) => one.seconds - other.seconds);
  return sorted[Math.floor(sorted.length / 2)] ?? assert.fail('no pass');
}

describe('Mountpoint', NO_FUSE, () => {
  test("the page's settings read small files with fewer requests than the defaults", async (context) => {
    const contenders = [
      { host: await setUpHost(RCLONE_PAGE), command: commandsOf(RCLONE_PAGE, 'Datasets')[0] ?? '' },
      { host: mountpoint, command: forReading.replace(/ --metadata-ttl \S+/, '') },
      { host: mountpoint, command: forReading },
    ].map((contender) => ({ ...contender, first: [] as Pass[], second: [] as Pass[] }));
    // They take turns, so that a change in the machine's load affects all of them.
    for (let round = 0; round < SCALE; round++) {
      for (const { host, command, first, second } of contenders) {
        const passes = await host.readTwice(command, DATASET);
        first.push(passes.first);
        second.push(passes.second);
      }
    }
    for (const name of ['first', 'second'] as const) {
      const results = contenders.map((contender) => ({ command: contender.command, ...medianPass(contender[name]) }));
      const [rclone, atDefaults, asOnPage] = results;
      assert.ok(rclone && atDefaults && asOnPage);
      for (const { command, seconds, requests } of results) {
        const rate = `${Math.round(SAMPLES / seconds)} files/s, ${(rclone.seconds / seconds).toFixed(2)} times rclone`;
        context.diagnostic(`${name} pass: ${rate}, ${(requests / SAMPLES).toFixed(1)} requests per file: ${command}`);
      }
      assert.ok(asOnPage.requests < atDefaults.requests);
    }
  });

  test('a large file reads the same out of order, and a read-only mount refuses writes', async () => {
    await put('datasets', 'weights', large);
    await mountpoint.readTwice(forReading, { path: 'mapped mnt/datasets/weights', contents: large });
    await using _ = await mount(forReading);
    await fails('touch mnt/datasets/new', /Read-only file system/);
  });

  test('a listing has all files and folders, with any characters in their names', async () => {
    const names = Array.from({ length: LISTED_FILES }, (_, index) => `${index} a+b%20&é`);
    for (let start = 0; start < names.length; start += 50) {
      await Promise.all(names.slice(start, start + 50).map((name) => put('datasets', `many/${name}`, name)));
    }
    await put('datasets', 'many/folder/file', 'nested');
    await using _ = await mount(forReading);
    const found = await run('ls -p mnt/datasets/many');
    assert.deepEqual(found.split('\n').toSorted(), [...names, 'folder/'].toSorted());
    assert.equal(await run(`cat 'mnt/datasets/many/${names[0]}'`), names[0]);
  });

  test("another client's change is not seen at once, and fails the read", async () => {
    await put('datasets', 'changed', 'old');
    await using _ = await mount(forReading);
    assert.equal(await run('stat -c %s mnt/datasets/changed'), '3');
    await put('datasets', 'changed', 'longer');
    assert.equal(await run('stat -c %s mnt/datasets/changed'), '3');
    await fails('cat mnt/datasets/changed', /Stale file handle|Input\/output error/);
  });

  test('a closed file is stored, replaced and deleted, and a refused change is an error', async () => {
    await using _ = await mount(forWriting);
    await run('mkdir mnt/results/run && cp large mnt/results/run/large');
    assert.ok((await stored('run/large')).equals(large));
    await run('echo one > small && cp small mnt/results/run && cp small mnt/results/run/large');
    assert.equal(String(await stored('run/large')), 'one\n');
    assert.deepEqual(await keysBelow('run/'), ['run/large', 'run/small']);
    await run('rm mnt/results/run/*');
    assert.deepEqual(await keysBelow('run/'), []);

    await put('results', 'refused/kept', 'one');
    await run('! cp small mnt/results/refused/denied');
    await run('! rm mnt/results/refused/kept');
    assert.deepEqual(await keysBelow('refused/'), ['refused/kept']);
  });

  test('an empty file is stored after its close has returned', async () => {
    await using _ = await mount(forWriting);
    await run(': > mnt/results/empty');
    await eventually(async () => (await keysBelow('empty')).length === 1);
  });

  test('a rename, an append, a write in the middle and links fail, and change nothing', async () => {
    await put('results', 'fixed/file', 'one');
    await using _ = await mount(forWriting);
    for (const change of [
      'mv file moved',
      'echo two >> file',
      'echo x | dd of=file bs=1 seek=1 conv=notrunc',
      'ln file hard',
      'ln -s file soft',
    ]) {
      await run(`cd mnt/results/fixed; ! ${change}`);
    }
    assert.deepEqual(await keysBelow('fixed/'), ['fixed/file']);
    assert.equal(String(await stored('fixed/file')), 'one');
  });

  test('a private CA needs SSL_CERT_FILE', async () => {
    await using _ = await mount(`${WITHOUT_CA} SSL_CERT_FILE="$SSL_CERT_FILE" ${forReading}`);
    await run('mkdir mnt/other');
    // Its TLS library waits for 10 to 30 s after each failed handshake, so the command gives up before it reports the cause.
    await fails(`env -u SSL_CERT_FILE ${forReading.replace('mnt/datasets', 'mnt/other')}`, /Timeout after 30 seconds/);
  });

  test("the volume's options serve another user, with the CA at the path that the image has", async () => {
    const page = readSource(`docs/${PAGE}`);
    const [volume = ''] = blocksOf('The CSI driver', `docs/${PAGE}`, 'yaml').join('').split('---\n');
    const { spec } = parse(volume) as V1PersistentVolume;
    const options = (spec?.mountOptions ?? []).map((option) => `--${option.replace(/https:\S+/, '"$AWS_ENDPOINT_URL"')}`);
    const script = [
      `mount --bind ${ca.file} ${/^COPY ca\.crt (\S+)$/m.exec(page)?.[1]}`,
      `mount-s3 ${spec?.csi?.volumeAttributes?.['bucketName']} /mnt ${options.join(' ')} > mount.log`,
      "trap 'umount /mnt' EXIT",
      'setpriv --reuid 1000 --regid 1000 --clear-groups sh -c "cat /mnt/train/*" | wc -c',
    ].join('\n');
    const bytes = await run(`${WITHOUT_CA} -u AWS_REGION -u AWS_DEFAULT_REGION unshare --mount sh -ec "$SCRIPT"`, { SCRIPT: script });
    assert.equal(Number(bytes), DATASET.contents.length);
  });
});
