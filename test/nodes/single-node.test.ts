/**
 * The trial on a single node, with install.yaml instead of Helm. Its namespace is deleted together with the operator, and a new resource finds the data on its drives. The
 * order of deletion is that of real kubelets and the real garbage collector.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpenLakeCluster } from '../../operator/api/cluster.ts';
import { condition } from '../kube/kube-cluster.ts';
import { waitUntil } from '../support/wait.ts';
import { commandsOf, startFromRelease } from './page.ts';
import { sharedNodes } from './real-nodes.ts';

const EXAMPLE = 'kubectl -n openlake apply -f one-node.yaml';

test('one node serves, goes with its namespace, and comes back with its data', async (context) => {
  const { shell, plane } = await sharedNodes();
  const run = async (...lines: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await shell(lines);
    assert.equal(code, 0, `${stdout}\n${stderr}`);
    return stdout;
  };
  const page = startFromRelease();
  const at = (text: string): number => page.findIndex((line) => line.includes(text));
  const [build, apply, proof] = [at('helm install'), at('apply -f trial.yaml'), at('cmp - README.md')];
  assert.ok(build > 0 && apply > build && proof > apply, page.join('\n'));
  const operator = commandsOf('operating/install.md', 'Helm chart').filter((line) => /install\.yaml|Established/.test(line));
  assert.equal(operator.length, 2, operator.join('\n'));
  const [wait = '', ...object] = page.slice(apply + 1, proof + 1);
  assert.match(await run(...page.slice(0, build), ...operator, EXAMPLE, wait, ...object), /^same$/m);

  await run('kubectl label namespace openlake openlake.dev/protected-', 'kubectl delete namespace openlake --timeout=240s');
  await run(...operator, EXAMPLE);
  let reported = '';
  const isReported = async (): Promise<boolean> => {
    const path = '/apis/openlake.dev/v1alpha1/namespaces/openlake/openlakeclusters/trial';
    const { status } = await plane.admin.must<OpenLakeCluster>('GET', path);
    const { reason, message } = condition(status ?? { observedGeneration: 0 }, 'SpecValid');
    reported = `${reason}: ${message}`;
    return reason === 'DrivesHoldData';
  };
  await waitUntil('the old cluster to be named', isReported, () => reported);
  context.diagnostic(reported);
  const [, id = ''] = /set spec\.adopt to (\S+) to serve it/.exec(reported) ?? [];
  const adopt = `kubectl -n openlake patch openlakecluster trial --type=merge -p '{"spec":{"adopt":"${id}"}}'`;
  const read = object.filter((line) => !/aws s3 mb|aws s3 cp README\.md/.test(line));
  assert.match(await run(adopt, wait, ...read), /^same$/m);
});
