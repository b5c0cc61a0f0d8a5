/** What the next layout of a cluster without an operator is, by the reports of its hosts. It changes nothing. */
import { RebalanceView } from '../../admin/schemas.ts';
import { type HostWishes, membersOf } from '../../config/host/pools.ts';
import { compareSettings, describeDifference, wishesAmong, wishSettings } from '../../config/host/settings.ts';
import { layoutOf } from '../../config/layout-record.ts';
import type { NodeConfig } from '../../config/schema.ts';
import { setsInUse } from '../../layout/moves.ts';
import { type LayoutDecision, nextLayout, type PoolWish, poolState } from '../../layout/next-layout.ts';
import type { NodeReport } from '../../layout/progress.ts';
import { askHosts, askRoute, type HostAnswer, readView } from './other-hosts.ts';

export type HostDecision = LayoutDecision & {
  readonly reports: readonly NodeReport[];
  /** Why the hosts can take no step at all; empty if they can. */
  readonly blocker: string;
};

export async function decideLayout(config: NodeConfig, wishes: HostWishes): Promise<HostDecision> {
  const layout = layoutOf(config);
  const reports = await askReports(config);
  // A host derives `joining` from the layout, so a pool needs no pass of its own to leave that state.
  const pools = wishes.pools.map((pool): PoolWish => ({ ...pool, state: 'Filling' }));
  const wanted = nextLayout(layout, pools, reports);
  if (wanted.layout === layout) return { ...wanted, reports, blocker: '' };
  const answers = await askHosts(config, wishes);
  const blocker = whyNotExclusive(config, wishes, answers);
  if (blocker !== '') return { layout, pools: nextLayout(layout, pools, []).pools.map(withoutHold), reports, blocker };
  const problems = new Map(
    pools
      .filter((pool) => poolState(layout, pool) === 'Pending')
      .flatMap(({ name, sets = [] }) => {
        const unready = answers.find(({ id, problem }) => problem !== '' && membersOf(sets).has(id));
        return unready === undefined ? [] : [[name, unready.problem] as const];
      }),
  );
  const ready = pools.map((pool) => (problems.has(pool.name) ? { ...pool, sets: undefined } : pool));
  const decision = nextLayout(layout, ready, reports);
  const explained = decision.pools.map((pool) => {
    const message = problems.get(pool.name);
    return message === undefined ? pool : { ...pool, reason: 'WaitingForNodes' as const, message };
  });
  return { layout: decision.layout, pools: explained, reports, blocker: '' };
}

function withoutHold({ name, state }: LayoutDecision['pools'][number]): LayoutDecision['pools'][number] {
  return { name, state, message: '' };
}

/** The reports of all members that answer, this host included. */
export async function askReports(config: NodeConfig): Promise<NodeReport[]> {
  const reports = config.nodes.map(async (host): Promise<NodeReport[]> => {
    const { status, text } = await askRoute(config, host, '/v1/rebalance');
    const view = status === 200 ? readView(RebalanceView, text) : undefined;
    return view?.node === host.id ? [view] : [];
  });
  return (await Promise.all(reports)).flat();
}

/** A majority that agrees on `layout_host` keeps a second host from deciding, and a file that was changed on one host has no effect. */
function whyNotExclusive(config: NodeConfig, wishes: HostWishes, answers: readonly HostAnswer[]): string {
  const members = membersOf(setsInUse(layoutOf(config)));
  const reached = answers.flatMap(({ id, name, view }) => (view !== undefined && members.has(id) ? [{ name, view }] : []));
  for (const { name, view } of reached) {
    const differences = compareSettings(wishSettings(wishes), wishesAmong(view.settings)).map(describeDifference);
    if (differences.length > 0) return `${name} disagrees with this host: ${differences.join(', ')}`;
    if ((view.formed?.layout?.epoch ?? 1) > config.layout.epoch) return `${name} has a later layout than this host`;
  }
  const count = reached.length + (members.has(config.node.id) ? 1 : 0);
  return 2 * count > members.size ? '' : `${count} of the ${members.size} hosts answer: expected more than half`;
}
