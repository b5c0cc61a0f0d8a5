/** Finds the nodes that can take part in a benchmark, and calls them. */
import { count } from '../text/count.ts';
import { firstFew } from '../text/first-few.ts';
import { isObject, parseJson } from '../text/json.ts';
import { isTooOld, OLDEST_RELEASE } from '../text/release.ts';
import { BENCH_ROUTE, PROTOCOL, type Profile, type Replies, type Requests } from './contract.ts';
import { BenchmarkError } from './plan.ts';

/** A call may wait for a process to start on a machine that is overloaded. */
const CALL_TIMEOUT_MS = 60_000;
const PROFILE_TIMEOUT_MS = 10_000;
const PROBES = 4;
const ATTEMPTS = 3;
const RETRY_PAUSE_MS = 500;

/** Status 0: no response; `text` has the reason. */
export type Reply = { readonly status: number; readonly text: string };

/** The way to the admin port of a member. */
export type Channel = {
  /** For messages, until the node has told its name. */
  readonly label: string;
  /** An authenticated GET, or with a body a POST. Rejects only for what ends the whole benchmark. */
  readonly send: (request: { readonly route: string; readonly body?: string; readonly timeoutMs: number }) => Promise<Reply>;
};

export type Clock = { readonly nowMs: () => number; readonly pause: (durationMs: number) => Promise<void> };

export type Member = {
  readonly profile: Profile;
  /** How far its clock is at least ahead of this one. */
  readonly clockOffsetMs: number;
  readonly roundTripMs: number;
  /** Throws BenchmarkError. */
  readonly call: <Action extends keyof Requests>(action: Action, request: Requests[Action]) => Promise<Replies[Action]>;
};

export type Absent = { readonly name: string; readonly reason: string };

function problemOf({ status, text }: Reply): string {
  if (status === 0) return text;
  if (status === 401) return 'it refuses the admin token, or its clock is more than 15 minutes off';
  const body = parseJson(text);
  return isObject(body) && typeof body['error'] === 'string' ? body['error'] : `status ${status}`;
}

function caller({ send }: Channel, name: string, clock: Clock): Member['call'] {
  return async (action, request) => {
    for (let attempt = 1; ; attempt += 1) {
      const sentMs = clock.nowMs();
      const reply = await send({ route: `${BENCH_ROUTE}/${action}`, body: JSON.stringify(request), timeoutMs: CALL_TIMEOUT_MS });
      if (reply.status === 200) return JSON.parse(reply.text) as Replies[typeof action];
      if (reply.status !== 0) throw new BenchmarkError(`${name}: ${problemOf(reply)}`);
      if (attempt === ATTEMPTS || clock.nowMs() - sentMs >= CALL_TIMEOUT_MS)
        throw new BenchmarkError(`${name} stopped responding: ${reply.text}`);
      await clock.pause(RETRY_PAUSE_MS);
    }
  };
}

type Found = Member | Absent | { readonly incompatible: string };

async function find(channel: Channel, clock: Clock): Promise<Found> {
  const ask = (route: string): Promise<Reply> => channel.send({ route, timeoutMs: PROFILE_TIMEOUT_MS });
  const first = await ask(BENCH_ROUTE);
  if (first.status === 404) return { incompatible: `${channel.label} (before ${OLDEST_RELEASE})` };
  // The first request has opened the connection. The fastest of the next ones shows the round trip, and bounds the error of the clock.
  let [reply, sentMs, roundTripMs] = [first, 0, Infinity];
  for (let probe = 0; probe < PROBES && reply.status === 200; probe += 1) {
    const beganMs = clock.nowMs();
    const next = await ask(BENCH_ROUTE);
    const tookMs = clock.nowMs() - beganMs;
    if (next.status !== 200 || tookMs < roundTripMs) [reply, sentMs, roundTripMs] = [next, beganMs, tookMs];
  }
  const profile = reply.status === 200 ? (parseJson(reply.text) as Profile | undefined) : undefined;
  if (profile === undefined) return { name: channel.label, reason: problemOf(reply) };
  if (profile.protocol !== PROTOCOL || isTooOld(profile.version)) return { incompatible: `${channel.label} (${profile.version})` };
  // Synchronized clocks agree better than a round trip can show.
  const aheadMs = profile.wallMs - (sentMs + roundTripMs / 2);
  const clockOffsetMs = Math.abs(aheadMs) <= roundTripMs / 2 ? 0 : aheadMs;
  return { profile, clockOffsetMs, roundTripMs, call: caller(channel, profile.name, clock) };
}

/** Throws BenchmarkError if no node is ready, or if one runs a release without this benchmark. */
export async function findMembers(channels: readonly Channel[], clock: Clock): Promise<{ members: Member[]; absent: Absent[] }> {
  const found = await Promise.all(channels.map((channel) => find(channel, clock)));
  const incompatible = found.flatMap((one) => ('incompatible' in one ? [one.incompatible] : []));
  if (incompatible.length > 0) {
    throw new BenchmarkError(
      `the release of ${count(incompatible.length, 'node')} does not support this benchmark: ${firstFew(incompatible)}. ` +
        "Upgrade all nodes to the release of this command, or measure from one client with 'openlake bench get'",
    );
  }
  const members = found.flatMap((one) => ('profile' in one ? [one] : []));
  const absent = found.flatMap((one) => ('reason' in one ? [one] : []));
  if (members.length === 0)
    throw new BenchmarkError(`no node is ready: ${firstFew(absent.map(({ name, reason }) => `${name} (${reason})`))}`);
  return { members, absent };
}
