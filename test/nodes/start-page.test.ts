/** Runs the commands of docs/start.md for a Kubernetes cluster on real nodes, word for word, with nothing but the release folder. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Finished } from '../cluster/cluster.ts';
import { npmCache } from '../provision/npm-cache.mjs';
import { commandsOf, startFromRelease } from './page.ts';
import { sharedNodes } from './real-nodes.ts';

/** The programs that were called, each with the second when it started, to see what takes long. */
const timesOf = ({ stderr }: Finished): string => (stderr.match(/^\+ \d+ s: (npm|sh|helm|kubectl|aws) .*$/gm) ?? []).join('\n');

/** The console's command runs until Ctrl-C, so it is ended after the browser has loaded the page. */
const endingConsole = (command: string): string[] =>
  command.startsWith('kubectl openlake console')
    ? ['mkfifo "$HOME/browser"', `${command} &`, 'timeout 120 cat "$HOME/browser"', 'kill $!']
    : [command];

test('the commands of the page lead from nothing to an object, and back', async (context) => {
  const { shell, plane, nodes } = await sharedNodes();
  const offline = `export npm_config_prefix="$HOME/npm" npm_config_cache="${npmCache}" npm_config_offline=true PATH="$HOME/npm/bin:$PATH"`;
  const install = commandsOf('start.md', 'From a release').filter((line) => line.startsWith('npm install'));
  assert.equal(install.length, 1);
  const there = [offline, ...install, ...startFromRelease().flatMap(endingConsole)];
  const watch = there.at(-1) ?? '';
  assert.match(watch, / --watch$/);
  // A command that watches is ended after it printed something, as a reader would do.
  const went = await shell([...there.slice(0, -1), `exec 3< <(exec ${watch})`, 'read -r _ <&3; read -r row <&3; echo "$row"; kill $!']);
  context.diagnostic(timesOf(went));
  assert.equal(went.code, 0, `${went.stdout}\n${went.stderr}`);
  assert.equal(went.stdout.match(/^same$/gm)?.length, 2, `${went.stdout}\n${went.stderr}`);
  assert.match(went.stdout, /<title>OpenLake/);

  const back = commandsOf('start.md', 'Clean up');
  const removal = back.findIndex((line) => line.includes('delete secret'));
  assert.ok(removal >= 2, back.join('\n'));
  const came = await shell(back.slice(0, removal));
  context.diagnostic(timesOf(came));
  assert.equal(came.code, 0, `${came.stdout}\n${came.stderr}`);
  // Kubernetes removes the resource's children some time after it.
  const children = 'daemonsets,deployments,services,pods';
  await plane.kubectlMust('-n', 'openlake', 'wait', '--for=delete', '--timeout=120s', children, '--all');
  const left = await plane.kubectlMust('-n', 'openlake', 'get', 'secrets', '-o', 'name');
  const kept = left.trim().split('\n').toSorted().join(' ');
  assert.match(kept, /^\S+-identity \S+-master-key-[0-9a-f]{8} \S+-nodes-ca \S+-nodes-tls \S+-root \S+-s3-ca \S+-s3-tls$/);
  const gone = await shell(back.slice(removal));
  assert.equal(gone.code, 0, `${gone.stdout}\n${gone.stderr}`);
  for (const node of nodes) {
    const data = await node.run('ls', '/var/lib/openlake/d0');
    assert.notEqual(data.stdout, '', data.stderr);
    await node.run('rm', '-r', '/var/lib/openlake');
  }
});
