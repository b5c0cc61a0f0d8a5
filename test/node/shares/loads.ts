/** Clients of a simulated cluster. */
import { type Load, type SimulatedCluster, STEP_MS } from './simulated-cluster.ts';

/** Picks the node of a request from a random number, among `count` nodes. */
export type Spread = (random: number, count: number) => number;

export const SPREADS: Readonly<Record<'one node' | 'all nodes' | 'uneven', Spread>> = {
  'one node': (_, count) => count - 1,
  'all nodes': (random, count) => Math.floor(random * count),
  uneven: (random, count) => Math.floor(random ** 4 * count),
};

/** Arrivals at `times` the limit that ignore refusals. Under a byte limit, each is a body of a hundredth of the limit per second. */
export function openLoop(cluster: SimulatedCluster, times: number, spread: Spread): Load {
  const { limit, random, nodes } = cluster;
  const bodyBytes = (limit.perSecond * Math.max(1, times / 2)) / 100;
  const gapMs = (1000 * (limit.resource === 'bytes' ? bodyBytes : 1)) / (limit.perSecond * times);
  let nextMs: number | undefined;
  return (nowMs) => {
    for (nextMs ??= nowMs; nextMs <= nowMs; nextMs += gapMs * (0.5 + random())) {
      const node = cluster.node(spread(random(), nodes.length));
      if (limit.resource === 'bytes') node.transfer(bodyBytes, () => undefined);
      else node.request();
    }
  };
}

/** Threads that send one request after another, and back off like an AWS SDK: up to 1, 2, 4 and 8 s, for five attempts. */
export function backingOff(cluster: SimulatedCluster, threads: number, spread: Spread): Load {
  const { random, nodes } = cluster;
  const states = Array.from({ length: threads }, () => ({ nextMs: 0, refusals: 0 }));
  return (nowMs) => {
    for (const state of states.filter(({ nextMs }) => nextMs <= nowMs)) {
      const isAdmitted = cluster.node(spread(random(), nodes.length)).request();
      state.refusals = isAdmitted ? 0 : (state.refusals + 1) % 5;
      state.nextMs = nowMs + (state.refusals === 0 ? STEP_MS : random() * 500 * 2 ** state.refusals);
    }
  };
}

/** One client that sends one body at a time, to the nodes in turn. A body has `bodySeconds` of the limit. */
export function inTurn(cluster: SimulatedCluster, bodySeconds: number): Load {
  let [turn, isBusy] = [0, false];
  return () => {
    if (isBusy) return;
    isBusy = true;
    turn += 1;
    cluster.node(turn % cluster.nodes.length).transfer(cluster.limit.perSecond * bodySeconds, () => {
      isBusy = false;
    });
  };
}

/** Picks the node of a request from the numbers of requests that were sent and admitted before it. */
export type Route = (sent: number, admitted: number) => number;

export const ROUTES: Readonly<Record<'one node' | 'the nodes in turn' | 'the next node once admitted', Route>> = {
  'one node': () => 0,
  'the nodes in turn': (sent) => sent,
  'the next node once admitted': (_, admitted) => admitted,
};

/** One client that sends batches of lookups with `batchSeconds` of the limit, and backs off like the Python package: for up to 2 s. */
export function lookups(cluster: SimulatedCluster, batchSeconds: number, route: Route): Load {
  const { limit, random, nodes } = cluster;
  let [sent, admitted, refusals, nextMs] = [0, 0, 0, 0];
  return (nowMs) => {
    if (nowMs < nextMs) return;
    const isAdmitted = cluster.node(route(sent, admitted) % nodes.length).request(limit.perSecond * batchSeconds);
    sent += 1;
    admitted += isAdmitted ? 1 : 0;
    refusals = isAdmitted ? 0 : refusals + 1;
    nextMs = nowMs + (isAdmitted ? 0 : random() * Math.min(2_000, 50 * 2 ** refusals));
  };
}
