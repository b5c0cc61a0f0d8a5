/**
 * The chart's alerts, checked with promtool: each fires on samples that show its case, and no other alert does.
 *
 * The samples are made up. test/cluster/monitoring.test.ts checks that real programs export these metrics.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { stringify } from 'yaml';
import { FLOWS } from '../../../node/text/transfer-reasons.ts';
import { runProgram } from '../../cluster/cluster.ts';
import { promtoolPath } from '../../provision/promtool.mjs';
import { helmMust, objectsOf, operatorChart } from '../helm.ts';

/** Values of series, one for each minute, in the notation of promtool: 0+60x120 begins at 0 and grows by 60. */
type Samples = Readonly<Record<string, string>>;

const MINUTES = 120;
const steady = (value: number): string => `${value}x${MINUTES}`;
const growing = (perMinute: number, from = 0): string => `${from}${perMinute < 0 ? '' : '+'}${perMinute}x${MINUTES}`;

const node = (index: number): string =>
  `namespace="data",openlake_cluster="lake",node_name="node-${index}",instance="10.0.0.${index}:9002"`;
const drive = (index: number): string => `${node(index)},drive="0"`;
const cluster = 'namespace="openlake",exported_namespace="data",name="lake",instance="10.1.0.1:8081"';
const condition = (type: string, status: string, reason: string): string =>
  `openlake_operator_condition{${cluster},type="${type}",status="${status}",reason="${reason}"}`;
const latency = (index: number, le: string): string =>
  `openlake_drive_latency_seconds_bucket{${drive(index)},operation="write",le="${le}"}`;

function healthyNode(index: number): Samples {
  return {
    [`up{${node(index)}}`]: steady(1),
    [`openlake_clock_seconds{${node(index)}}`]: growing(60, 0.01 * index),
    [`openlake_s3_requests_total{${node(index)},operation="HeadObject"}`]: growing(600),
    [`openlake_s3_request_seconds_total{${node(index)},operation="HeadObject"}`]: growing(1),
    [`openlake_s3_request_errors_total{${node(index)},operation="HeadObject"}`]: steady(3),
    [`openlake_peer_certificate_not_after_seconds{${node(index)}}`]: steady(7_776_000),
    [`openlake_drive_healthy{${drive(index)},set="0",slot="${index}"}`]: steady(1),
    [`openlake_drive_rebuild_segments_left{${drive(index)}}`]: steady(0),
    [`openlake_drive_full{${drive(index)}}`]: steady(0),
    [`openlake_drive_bytes{${drive(index)},kind="capacity"}`]: steady(1000),
    [`openlake_drive_bytes{${drive(index)},kind="used"}`]: steady(800),
    [latency(index, '0.131072')]: growing(60),
    [latency(index, '+Inf')]: growing(60),
    [`openlake_drive_redundancy_state{${drive(index)},state="redundant"}`]: steady(1),
    [`openlake_heal_objects_total{${drive(index)}}`]: steady(7),
    [`openlake_heal_left_objects{${drive(index)}}`]: steady(0),
    [`openlake_heal_unrecoverable_objects{${drive(index)}}`]: steady(0),
    ...Object.fromEntries(
      [1, 2, 3].filter((peer) => peer !== index).map((peer) => [`openlake_peer_connected{${node(index)},peer="${peer}"}`, steady(1)]),
    ),
  };
}

/** These nodes have reported member 2 for the last minutes. */
function slowMember(reporters: readonly number[], labels: string, minutes = 14): Samples {
  const values = `_x${MINUTES - minutes} 1x${minutes}`;
  return Object.fromEntries(reporters.map((index) => [`openlake_member_slow{${node(index)},peer="2",${labels}}`, values]));
}

const setsIn = (state: string): string => `openlake_operator_sets{${cluster},state="${state}"}`;
const leader = 'openlake_operator_leader{namespace="openlake",instance="10.1.0.1:8081"}';
const stalledBuckets = (reason: string): string =>
  `openlake_operator_tenants_stalled{namespace="openlake",exported_namespace="vision",kind="OpenLakeBucket",reason="${reason}"}`;
const passes = (result: string): string => `openlake_operator_reconciles_total{namespace="openlake",result="${result}"}`;

const healthy: Samples = {
  ...healthyNode(1),
  ...healthyNode(2),
  ...healthyNode(3),
  [setsIn('healthy')]: steady(8),
  ...Object.fromEntries(['degraded', 'readOnly', 'offline', 'unknown'].map((state) => [setsIn(state), steady(0)])),
  [`openlake_operator_sets_at_risk{${cluster}}`]: steady(0),
  [condition('Ready', 'True', 'Serving')]: steady(1),
  [leader]: steady(1),
  [`openlake_operator_leader{namespace="openlake",instance="10.1.0.2:8081"}`]: steady(0),
  [passes('done')]: growing(12),
  [passes('failed')]: growing(1),
};

const healing = {
  [`openlake_drive_redundancy_state{${drive(2)},state="redundant"}`]: 'stale',
  [`openlake_drive_redundancy_state{${drive(2)},state="backfilling"}`]: steady(1),
  [`openlake_heal_left_objects{${drive(2)}}`]: steady(900_000),
};

const restarting = { [setsIn('degraded')]: steady(2), [condition('Reconciling', 'True', 'RollingRestart')]: steady(1) };
const rolloutBlocked = `openlake_operator_rollout_blocked{${cluster}}`;

const lag = (index: number): string => `openlake_remote_lag_seconds{${node(index)},bucket="checkpoints"}`;
const linkIn = (state: string, index = 1): string => `openlake_remote_state{${node(index)},bucket="checkpoints",state="${state}"}`;
const ofLink = (metric: string, index = 1): string => `openlake_remote_${metric}{${node(index)},bucket="checkpoints"}`;
/** The leader fails shortly before the end, and no node reports the link at one evaluation. */
const untilFailure = (value: number): string => `${value}x${MINUTES - 7} stale`;
const afterTakeover = (value: number): string => `_x${MINUTES - 3} ${value}x3`;

const MIB_PER_SECOND = 60 * 2 ** 20;
const nic = (provider = 'verbs;ofi_rxm', values = steady(2)): Samples => ({
  [`openlake_rdma_endpoints{${node(1)},device="d",provider="${provider}"}`]: values,
});
const lostNic = nic('verbs;ofi_rxm', '2x10 stale');
const bytesBy = (flow: string, path: string, reason = ''): string =>
  `openlake_transfer_bytes_total{${node(1)},flow="${flow}",path="${path}",reason="${reason}"}`;
const moving = (mibPerSecond: number, from = 0): string => growing(mibPerSecond * MIB_PER_SECOND, from);
const failing = { [bytesBy('peer', 'tcp', 'transfer_failed')]: moving(60) };
const withoutDevice = { [bytesBy('peer', 'tcp', 'no_device')]: moving(60) };
const harmless = Object.entries(FLOWS).flatMap(([flow, { reasons }]) =>
  Object.entries(reasons).flatMap(([reason, { kind }]) =>
    kind === 'fault' || reason === 'no_device' ? [] : [[bytesBy(flow, 'slow', reason), moving(900)]],
  ),
);

const refused = {
  [`openlake_s3_requests_total{${node(2)},operation="Refused"}`]: growing(600_000),
  [`openlake_s3_request_errors_total{${node(2)},operation="Refused"}`]: growing(600_000),
};
const rateLimited = { [`openlake_user_refusals_total{${node(2)},user="(others)"}`]: growing(590_000) };

/** Cases that differ from a healthy cluster, each with the alerts that must fire. */
const cases: readonly { readonly name: string; readonly samples: Samples; readonly fires: readonly string[] }[] = [
  { name: 'a healthy cluster', samples: {}, fires: [] },
  {
    name: 'RDMA that fails after a month of use, beside more bytes that cannot use it',
    samples: { ...nic(), ...Object.fromEntries(harmless), ...failing, [bytesBy('peer', 'rdma')]: moving(40, 1e15) },
    fires: ['OpenLakeRdmaFallback'],
  },
  {
    name: 'RDMA clients that are declined, beside direct transfers',
    samples: { ...nic(), [bytesBy('client', 'http', 'of_a_newer_node')]: moving(60), [bytesBy('client', 'direct')]: moving(900) },
    fires: ['OpenLakeRdmaFallback'],
  },
  { name: 'RDMA that mostly works', samples: { ...nic(), ...failing, [bytesBy('peer', 'rdma_encrypted')]: moving(70) }, fires: [] },
  { name: 'slow paths by design or by choice', samples: { ...nic(), ...Object.fromEntries(harmless) }, fires: [] },
  { name: 'a few bytes that fall back', samples: { ...nic(), [bytesBy('peer', 'tcp', 'no_endpoint')]: moving(0.5) }, fires: [] },
  { name: 'fallbacks without a NIC', samples: { ...nic('tcp;ofi_rxm'), ...failing, ...withoutDevice }, fires: [] },
  { name: 'nodes that restarted without their NICs', samples: { ...lostNic, ...withoutDevice }, fires: ['OpenLakeRdmaFallback'] },
  { name: 'nodes that restarted with RDMA off', samples: { ...lostNic, [bytesBy('peer', 'tcp', 'links_off')]: moving(60) }, fires: [] },
  { name: 'a set that can only be read', samples: { [setsIn('readOnly')]: steady(1) }, fires: ['OpenLakeSetsNotWritable'] },
  {
    name: 'no shard to spare',
    samples: { [`openlake_operator_sets_at_risk{${cluster}}`]: steady(2) },
    fires: ['OpenLakeObjectsAtRisk'],
  },
  { name: 'sets that lack a drive', samples: { [setsIn('degraded')]: steady(2) }, fires: ['OpenLakeSetsNotHealthy'] },
  {
    name: 'sets that lack a drive during a rolling restart',
    samples: { ...restarting, [rolloutBlocked]: steady(0) },
    fires: [],
  },
  {
    name: 'sets that lack a drive and hold up a rolling restart',
    samples: { ...restarting, [rolloutBlocked]: steady(1) },
    fires: ['OpenLakeSetsNotHealthy'],
  },
  { name: 'sets in an unknown state', samples: { [setsIn('unknown')]: steady(8) }, fires: ['OpenLakeSetsUnknown'] },
  {
    name: 'a rollout that is stuck',
    samples: { [condition('Stalled', 'True', 'RolloutStuck')]: steady(1) },
    fires: ['OpenLakeClusterStalled'],
  },
  {
    name: 'guards that admission refuses',
    samples: {
      [condition('DrainProtected', 'False', 'GuardsRefused')]: steady(1),
      [condition('Stalled', 'True', 'GuardsRefused')]: steady(1),
    },
    fires: ['OpenLakeDrainsUnguarded'],
  },
  {
    name: 'a platform that nobody has acknowledged',
    samples: { [condition('DrainProtected', 'False', 'BudgetNotEnforced')]: steady(1) },
    fires: ['OpenLakeBudgetNotEnforced'],
  },
  {
    name: 'a marked node whose member stays',
    samples: { [condition('DrainProtected', 'False', 'NodeMarkedForRemoval')]: steady(1) },
    fires: ['OpenLakeNodeMarkedForRemoval'],
  },
  {
    name: 'marked nodes whose members move in turn',
    samples: {
      [condition('DrainProtected', 'False', 'NodeMarkedForRemoval')]: steady(1),
      [condition('MembershipStable', 'False', 'ReplacementInProgress')]: steady(1),
    },
    fires: [],
  },
  { name: 'a rollout that waits for approval', samples: { [condition('Stalled', 'True', 'WaitingForApproval')]: steady(1) }, fires: [] },
  {
    name: 'a node that is down without a spare',
    samples: {
      [condition('MembershipStable', 'False', 'NoEligibleSpare')]: steady(1),
      [condition('Stalled', 'True', 'NoEligibleSpare')]: steady(1),
    },
    fires: ['OpenLakeReplacementBlocked'],
  },
  {
    name: 'a rebalance whose target is full',
    samples: { [`openlake_rebalance_waiting{${node(1)},set="0",reason="TargetFull"}`]: steady(1) },
    fires: ['OpenLakeRebalanceStalled'],
  },
  {
    name: 'a decommission that does not fit',
    samples: { [condition('Rebalancing', 'True', 'InsufficientCapacity')]: steady(1) },
    fires: ['OpenLakePoolChangeBlocked'],
  },
  { name: 'a move in progress', samples: { [condition('Rebalancing', 'True', 'Moving')]: steady(1) }, fires: [] },
  { name: 'a paused rebalance', samples: { [`openlake_rebalance_waiting{${node(1)},set="0",reason="Paused"}`]: steady(1) }, fires: [] },
  {
    name: 'a link that keeps up',
    samples: { [lag(1)]: steady(600), [linkIn('Syncing')]: steady(1), [linkIn('Stuck')]: steady(0) },
    fires: [],
  },
  {
    name: 'a link that lags while its leader changes',
    samples: { [lag(1)]: untilFailure(1200), [lag(2)]: afterTakeover(1200) },
    fires: ['OpenLakeLinkLagging'],
  },
  { name: 'a link that has caught up', samples: { [lag(1)]: `1200x${MINUTES - 7} 0x6` }, fires: [] },
  { name: 'a suspended link', samples: { [linkIn('Suspended')]: steady(1) }, fires: ['OpenLakeLinkBlocked'] },
  {
    name: 'a link that is stuck, and denied under its next leader',
    samples: { [linkIn('Stuck')]: untilFailure(1), [linkIn('Denied', 2)]: afterTakeover(1) },
    fires: ['OpenLakeLinkBlocked'],
  },
  {
    name: 'a held import',
    samples: { [linkIn('Diverged')]: steady(1), [ofLink('different_keys')]: steady(0) },
    fires: ['OpenLakeLinkDiverged'],
  },
  {
    name: 'differences behind another state, under two leaders',
    samples: {
      [linkIn('Syncing')]: steady(1),
      [ofLink('different_keys')]: untilFailure(200),
      [ofLink('different_keys', 2)]: afterTakeover(200),
    },
    fires: ['OpenLakeLinkDiverged'],
  },
  { name: 'differences that were repaired', samples: { [ofLink('different_keys')]: `200x${MINUTES - 7} 0x6` }, fires: [] },
  {
    name: 'an archived object',
    samples: { [linkIn('Degraded')]: steady(1), [ofLink('unreadable_keys')]: steady(1) },
    fires: ['OpenLakeLinkUnreadableKeys'],
  },
  {
    name: 'an idle backup whose remote bucket is deleted',
    samples: { [linkIn('Degraded')]: steady(1), [ofLink('unreadable_keys')]: steady(0) },
    fires: ['OpenLakeLinkBlocked'],
  },
  // The clock of promtool begins at 0.
  {
    name: 'no verification for a day',
    samples: { [ofLink('verified_timestamp_seconds')]: steady(-86_400) },
    fires: ['OpenLakeLinkNotVerified'],
  },
  { name: 'a verification 14 hours ago', samples: { [ofLink('verified_timestamp_seconds')]: steady(-43_200) }, fires: [] },
  { name: 'a remote that stays down', samples: { [linkIn('Unavailable')]: steady(1) }, fires: ['OpenLakeLinkUnavailable'] },
  { name: 'a short outage of a remote', samples: { [linkIn('Unavailable')]: `0x${MINUTES - 11} 1x10` }, fires: [] },
  { name: 'a link that is denied for a moment', samples: { [linkIn('Denied')]: `0x${MINUTES - 7} 1x1 0x4` }, fires: [] },
  {
    name: 'a replacement in progress',
    samples: { [condition('MembershipStable', 'False', 'ReplacementInProgress')]: steady(1) },
    fires: [],
  },
  {
    name: 'a certificate that is not renewed',
    samples: { [condition('CertificatesValid', 'True', 'CertificateExpiresSoon')]: steady(1) },
    fires: ['OpenLakeCertificateExpiresSoon'],
  },
  {
    name: 'a node that no other reaches',
    samples: Object.fromEntries([1, 3].map((from) => [`openlake_peer_connected{${node(from)},peer="2"}`, steady(0)])),
    fires: ['OpenLakeNodeAway'],
  },
  { name: 'one link that is down', samples: { [`openlake_peer_connected{${node(1)},peer="2"}`]: steady(0) }, fires: [] },
  { name: 'a node behind a firewall', samples: { [`up{${node(2)}}`]: steady(0) }, fires: ['OpenLakeNodeNotScraped'] },
  {
    name: 'a failed drive',
    samples: { [`openlake_drive_healthy{${drive(2)},set="0",slot="2"}`]: steady(0) },
    fires: ['OpenLakeDriveFailed'],
  },
  {
    name: 'a drive that rebuilds its index',
    samples: {
      [`openlake_drive_healthy{${drive(2)},set="0",slot="2"}`]: steady(0),
      [`openlake_drive_rebuild_segments_left{${drive(2)}}`]: growing(-1, 500),
    },
    fires: [],
  },
  {
    name: 'a slow drive',
    samples: { [latency(2, '0.131072')]: growing(57), [latency(2, '2.097152')]: growing(60) },
    fires: ['OpenLakeDriveSlow'],
  },
  {
    name: 'a drive that has been avoided for 14 minutes',
    samples: slowMember([1, 2, 3], 'cause="drive",drive="0"'),
    fires: ['OpenLakeDriveSlow'],
  },
  { name: 'a drive that only other nodes report as slow', samples: slowMember([1, 3], 'cause="drive",drive="0"'), fires: [] },
  { name: 'a starved node that is not scraped', samples: slowMember([1, 3], 'cause="node"'), fires: ['OpenLakeNodeSlow'] },
  { name: 'a slow network link', samples: slowMember([1, 2, 3], 'cause="link"'), fires: ['OpenLakeNodeSlow'] },
  { name: 'a node that has been slow for a moment', samples: slowMember([1, 2, 3], 'cause="node"', 2), fires: [] },
  {
    name: 'a drive that fills up',
    samples: { [`openlake_drive_bytes{${drive(2)},kind="used"}`]: steady(900) },
    fires: ['OpenLakeDriveNearlyFull'],
  },
  { name: 'a full drive', samples: { [`openlake_drive_full{${drive(2)}}`]: steady(1) }, fires: ['OpenLakeDriveFull'] },
  { name: 'stalled healing', samples: healing, fires: ['OpenLakeHealingStuck'] },
  { name: 'healing that writes', samples: { ...healing, [`openlake_heal_objects_total{${drive(2)}}`]: growing(5) }, fires: [] },
  {
    name: 'healing that looks and finds nothing amiss',
    samples: { ...healing, [`openlake_heal_left_objects{${drive(2)}}`]: growing(-100, 900_000) },
    fires: [],
  },
  {
    name: 'an unrecoverable object',
    samples: { [`openlake_heal_unrecoverable_objects{${drive(2)}}`]: steady(1) },
    fires: ['OpenLakeObjectsBeyondRepair'],
  },
  {
    name: 'a certificate that has expired',
    samples: { [`openlake_peer_certificate_not_after_seconds{${node(2)}}`]: steady(3600) },
    fires: ['OpenLakeCertificateExpired'],
  },
  {
    name: 'a certificate for clients that has expired',
    samples: { [`openlake_s3_certificate_not_after_seconds{${node(2)}}`]: steady(3600) },
    fires: ['OpenLakeS3CertificateExpired'],
  },
  {
    name: 'no TLS, reported by an older node',
    samples: { [`openlake_peer_certificate_not_after_seconds{${node(2)}}`]: steady(0) },
    fires: [],
  },
  { name: 'a clock that is ahead', samples: { [`openlake_clock_seconds{${node(2)}}`]: growing(60, 4) }, fires: ['OpenLakeClockSkew'] },
  {
    name: 'slow requests',
    samples: { [`openlake_s3_request_seconds_total{${node(2)},operation="HeadObject"}`]: growing(900) },
    fires: ['OpenLakeRequestsSlow'],
  },
  {
    name: 'failing requests',
    samples: { [`openlake_s3_request_errors_total{${node(2)},operation="HeadObject"}`]: growing(60) },
    fires: ['OpenLakeRequestsFail'],
  },
  { name: 'a rate limit that refuses most requests', samples: { ...refused, ...rateLimited }, fires: [] },
  { name: 'requests that fail before their operation is known', samples: refused, fires: ['OpenLakeRequestsFail'] },
  {
    name: 'failing requests beside a rate limit',
    samples: { ...refused, ...rateLimited, [`openlake_s3_request_errors_total{${node(2)},operation="HeadObject"}`]: growing(60) },
    fires: ['OpenLakeRequestsFail'],
  },
  { name: 'operators of which none leads', samples: { [leader]: steady(0) }, fires: ['OpenLakeOperatorAbsent'] },
  { name: 'no operator', samples: { [leader]: 'stale' }, fires: ['OpenLakeOperatorAbsent'] },
  { name: 'a stalled bucket', samples: { [stalledBuckets('SettingRefused')]: steady(1) }, fires: ['OpenLakeTenantStalled'] },
  { name: 'a bucket whose link has alerts of its own', samples: { [stalledBuckets('LinkDiverged')]: steady(1) }, fires: [] },
  { name: 'passes that fail', samples: { [passes('failed')]: growing(30) }, fires: ['OpenLakeReconcileFails'] },
];

const folder = mkdtempSync(join(tmpdir(), 'openlake-alerts-'));
after(() => rmSync(folder, { recursive: true, force: true }));

test('each alert fires in its case, and no other does', async () => {
  const chart = await helmMust('template', 'x', operatorChart, '--namespace', 'openlake', '--set', 'prometheusRule.enabled=true');
  const rule = objectsOf(chart).find((object) => object['kind'] === 'PrometheusRule');
  const groups = rule?.['spec'].groups as readonly { readonly rules: readonly { readonly alert: string }[] }[];
  writeFileSync(join(folder, 'rules.yaml'), stringify({ groups }));
  const tests = cases.map(({ name, samples, fires }) => ({
    name,
    interval: '1m',
    input_series: Object.entries({ ...healthy, ...samples }).map(([series, values]) => ({ series, values })),
    promql_expr_test: [
      {
        expr: 'group by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: `${MINUTES}m`,
        exp_samples: fires.map((alertname) => ({ labels: `{alertname="${alertname}"}`, value: 1 })),
      },
    ],
  }));
  writeFileSync(join(folder, 'tests.yaml'), stringify({ rule_files: ['rules.yaml'], evaluation_interval: '5m', tests }, { lineWidth: 0 }));
  const result = await runProgram(promtoolPath, { args: ['test', 'rules', join(folder, 'tests.yaml')] });
  assert.equal(result.code, 0, `${result.stdout}${result.stderr}`);
  const alerts = groups.flatMap(({ rules }) => rules.map(({ alert }) => alert));
  assert.deepEqual([...new Set(cases.flatMap(({ fires }) => fires))].toSorted(), [...new Set(alerts)].toSorted(), 'alerts without a case');
});
