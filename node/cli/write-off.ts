/**
 * `openlake write-off`: names what is lost with erasure sets, and prints the setting that writes them off. It changes nothing.
 *
 * Exit codes: 0 success, 1 the sets cannot be written off, 2 usage error.
 */

import { askNode, type Member } from '../admin/ask-node.ts';
import { askSets } from '../admin/ask-sets.ts';
import type { BucketsView, ConfigView, RebalanceView } from '../admin/schemas.ts';
import { layoutOf } from '../config/layout-record.ts';
import type { NodeConfig } from '../config/schema.ts';
import { assessSet } from '../layout/health.ts';
import { placementsOf, setsInUse, sourcesOf } from '../layout/moves.ts';
import { setsWithKeys } from '../layout/placement.ts';
import { newestProgress } from '../layout/progress.ts';
import { quorums } from '../layout/quorum.ts';
import { whyNotLost } from '../layout/safety.ts';
import { whyNotWrittenOff, writeOffConfirmation } from '../layout/write-off.ts';
import { messageOf } from '../text/message-of.ts';
import { textTable } from '../text/table.ts';
import { listLost } from './lost-objects.ts';
import { parseCommandLine, runCommand, UsageError } from './run-command.ts';
import { loadRunningConfig } from './running-config.ts';

const HELP = `Usage: openlake write-off SET [SET ...] [--config FILE]

Lists the objects of erasure sets that will never regain their read quorum, and prints the spec.writeOff, or the [write_off]
of hosts, that gives them up. It changes nothing. Run it on a node that is ready.

Standard output has one line of JSON for each lost object, noncurrent version, delete marker and incomplete upload, with its
bucket, key and size. The summary is on standard error.

  --config FILE  the configuration of the node (default: that of this pod)
  --help         show this help`;

const TIMEOUT_MS = 60_000;

/** Only the lost set knew which of the copies in its targets it had handed off. */
const STALE_COPIES = `Objects were moving off a lost set. Those that it was copying, normally at most 256, can reappear in an
earlier version or incomplete, even if they were deleted. Restore the listed objects even if they exist, and repeat
recent deletions.
`;

async function ask<View>(config: NodeConfig, member: Member, route: string): Promise<View> {
  const { status, text } = await askNode(config, { member, route, timeoutMs: TIMEOUT_MS });
  if (status !== 200) throw new Error(`node ${member.id} did not answer ${route.split('?')[0]}: ${text}`);
  return route.startsWith('/v1/') ? (JSON.parse(text) as View) : (text as View);
}

/** Throws unless exactly these sets are lost. */
async function checkQuorums(config: NodeConfig, lost: readonly number[]): Promise<void> {
  const sets = await askSets({ nodes: config.nodes, layout: layoutOf(config) }, (member, route) =>
    askNode(config, { member, route, timeoutMs: TIMEOUT_MS }),
  );
  const alive = whyNotLost(sets, lost);
  if (alive !== undefined) throw new Error(alive);
  const used = new Set(setsInUse(layoutOf(config)).map(({ id }) => id));
  for (const set of sets.filter(({ id }) => used.has(id) && !lost.includes(id))) {
    const [{ voting }, { write }] = [assessSet(set), quorums(set)];
    const found = `${voting} of its ${set.slots.length} drives serve`;
    if (voting < write) throw new Error(`set ${set.id} must accept writes first: ${found}, and writes need ${write}`);
  }
}

/** The keys of a lost set fall to the others, where a copy that a move left behind would reappear. */
async function checkPurged(config: NodeConfig, lost: readonly number[]): Promise<void> {
  if (config.layout.placement_epoch === undefined) return;
  const views = await Promise.all(config.nodes.map((member) => ask<RebalanceView>(config, member, '/v1/rebalance').catch(() => undefined)));
  const progress = newestProgress(views.flatMap((view) => view ?? []));
  const unpurged = setsWithKeys(config.sets).find(({ id }) => !lost.includes(id) && progress.get(id)?.needsPurge !== false);
  if (unpurged === undefined) return;
  const advice = config.moves === undefined ? '' : ': pause rebalancing, and try again in a few minutes';
  throw new Error(`all drives of set ${unpurged.id} must first purge the objects that have moved${advice}`);
}

async function report(file: string, lost: readonly number[]): Promise<void> {
  const { config, wishes } = await loadRunningConfig(file);
  const layout = layoutOf(config);
  const misfit = whyNotWrittenOff(layout, lost);
  if (misfit !== undefined) throw new Error(misfit);
  const self = config.nodes.find(({ id }) => id === config.node.id);
  if (self === undefined) throw new Error(`node ${config.node.id} is not in [[nodes]]`);
  const get = <View>(route: string): Promise<View> => ask<View>(config, self, route);
  await get('/readyz');
  const { epoch } = await get<ConfigView>('/v1/config');
  if (epoch !== layout.epoch)
    throw new Error(`this node serves epoch ${epoch}, and its configuration has ${layout.epoch}: try again later`);
  await checkQuorums(config, lost);
  await checkPurged(config, lost);
  // This list succeeds only if the records of the lost sets have complete copies, and all sets with those copies answer.
  const { buckets } = await get<BucketsView>('/v1/buckets').catch((error: unknown) => {
    throw new Error(`the buckets and users in these sets cannot be restored from their copies (${messageOf(error)})`);
  });
  const rows = await listLost(
    get,
    lost,
    buckets.map(({ name }) => name),
  );
  // During a move, the share lies between those before and after it.
  const shares = placementsOf(layout).map((weights) => {
    const weightOf = (ids: readonly number[]): number => ids.reduce((sum, id) => sum + (weights.get(id) ?? 0), 0);
    return (100 * weightOf(lost)) / weightOf([...weights.keys()]);
  });
  const staleCopies = lost.some((id) => sourcesOf(layout).has(id)) ? STALE_COPIES : '';
  const confirmation = writeOffConfirmation(layout.hash, lost);
  const setting =
    wishes === undefined
      ? `the resource:\n\n${JSON.stringify({ spec: { writeOff: { sets: lost, confirmation } } })}`
      : `the file of every host:\n\n[write_off]\nsets = [${lost.join(', ')}]\nconfirmation = "${confirmation}"`;
  console.error(`${textTable(rows)}

${layout.moves === undefined ? 'About' : 'Up to'} ${Math.max(...shares).toFixed(1)} % of the keys of every bucket are lost, with their noncurrent versions, locks and incomplete uploads.
${staleCopies}Buckets, their settings and all users remain. This cannot be undone, and every node restarts. To proceed, add this to ${setting}`);
}

async function main(): Promise<void> {
  const { values, positionals } = parseCommandLine({ config: { type: 'string' } });
  const wrong = positionals.find((word) => !/^[0-9]{1,5}$/.test(word));
  if (wrong !== undefined || positionals.length === 0) throw new UsageError(`SET is '${wrong ?? ''}': expected the ID of an erasure set`);
  await report(values.config ?? `/etc/openlake/${process.env['NODE_NAME'] ?? 'node'}.toml`, [...new Set(positionals.map(Number))]);
}

if (process.argv.includes('--help') || process.argv.includes('-h')) console.log(HELP);
else await runCommand('write-off', main);
