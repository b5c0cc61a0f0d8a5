/** Whether the data is safe, as a state, a headline and a summary. Pure. */
import type { ClusterStatus, HealthState, Tolerance } from '../cluster-api/contract.ts';
import { acceptsWrites, assessSet, isSlow, mayLackShards, type SetFacts } from '../layout/health.ts';
import { defaultWriteQuorum } from '../layout/quorum.ts';
import { count } from '../text/count.ts';
import type { Facts } from './findings.ts';
import { partitioned } from './members.ts';
import { worstState } from './safety.ts';

type Verdict = Pick<ClusterStatus, 'state' | 'headline' | 'summary'>;
type Tolerances = ClusterStatus['tolerance'];

const ONE_DISK = 'The drives of a local cluster share one disk: they fail with it, and the capacity counts its space once for each drive.';
const ONE_COPY = 'Objects in cache buckets have no redundancy.';

export function verdictOf(facts: Facts, tolerance: Tolerances): Verdict {
  const state = worstState(facts.sets.map((set) => set.state));
  const verdict = state === 'Offline' || state === 'ReadOnly' ? unavailable(state, facts) : available(state, facts, tolerance);
  return { ...verdict, summary: joined(verdict.summary, facts.site.platform === 'local' ? ONE_DISK : '') };
}

const joined = (...sentences: readonly string[]): string => sentences.filter((text) => text !== '').join(' ');

/** Whether the next failure of this kind is known to be one too many. */
const isExhausted = (tolerance: Tolerance | null, field: 'nodes' | 'drives'): boolean =>
  tolerance?.[field] === 0 && tolerance.lowerBounds?.includes(field) !== true;

/** Empty if all sets are in this state. */
function scopeOf(state: HealthState, { sets }: Facts): string {
  const affected = sets.filter((set) => set.state === state).length;
  return affected === sets.length ? '' : ` in ${affected} of ${count(sets.length, 'erasure set')}`;
}

const hasUnrecoverable = ({ sets }: Facts): boolean => sets.some(({ facts }) => assessSet(facts).unrecoverable > 0);
const hasMissedWrites = ({ sets }: Facts): boolean => sets.some(({ facts }) => mayLackShards(facts));

function unavailable(state: 'Offline' | 'ReadOnly', facts: Facts): Verdict {
  const scope = scopeOf(state, facts);
  if (state === 'Offline')
    return {
      state,
      headline: `${scope === '' ? 'Data' : 'Some data'} is unavailable`,
      summary: `Reads and writes fail${scope} until enough drives return.`,
    };
  const affected = facts.sets.filter((set) => set.state === state);
  const until = [...new Set(affected.map(({ isFull }) => (isFull ? 'space is freed' : 'enough drives return')))].toSorted().join(' and ');
  const headline = `${scope === '' ? 'Writes' : 'Some writes'} are unavailable`;
  const exceptions = [
    ...(hasUnrecoverable(facts) ? ['unrecoverable objects'] : []),
    ...(hasMissedWrites(facts) ? ['objects that the serving drives missed'] : []),
  ];
  const except = exceptions.length === 0 ? '' : `, except for ${exceptions.join(' and ')}`;
  return { state, headline, summary: `Reads work${except}. Writes fail${scope} until ${until}.` };
}

function available(state: HealthState, facts: Facts, tolerance: Tolerances): Verdict {
  const { sets, members } = facts;
  const drives = sets.flatMap((set) => set.drives);
  // All drives may serve in the next two cases, but the state must not be shown as good.
  const missed = hasMissedWrites(facts) ? 'Objects that the serving drives missed may be unreadable.' : '';
  if (hasUnrecoverable(facts))
    return {
      state: 'Degraded',
      headline: 'Some objects are unrecoverable',
      summary: missed || 'Reads and writes of all other objects work.',
    };
  const unknown = unknownDrives(facts, tolerance);
  if (partitioned(members).length > 0) {
    const summary = joined('Requests to nodes that cannot reach their peers may fail.', unknown);
    return { state: 'Degraded', headline: 'The network is partitioned', summary };
  }
  const hasCache = drives.some(({ report }) => (report?.cacheBytes ?? 0) > 0);
  const isAtRisk = isExhausted(tolerance.reads, 'drives');
  const isSafe = !isAtRisk && unknown === '';
  const verdict = (headline: string, ...sentences: readonly string[]): Verdict => ({
    state,
    headline,
    summary: joined(...sentences, missed, unknown, hasCache ? ONE_COPY : ''),
  });
  const risk = readRisk(facts, tolerance);
  if (state === 'Healthy') {
    if (!isSafe) return verdict('Your data is available', 'Reads and writes work.', risk);
    const isWhole = members.flatMap((member) => member.drives).every(({ status }) => ['Healthy', 'Unused'].includes(status.state));
    const redundant = `${hasCache ? 'durable ' : ''}object is fully redundant.`;
    return verdict('Your data is safe', isWhole ? `All drives are in service, and every ${redundant}` : `Every ${redundant}`, risk);
  }
  if (state === 'Healing') {
    const restoring = `Reads and writes work. Full redundancy is being restored${scopeOf(state, facts)}.`;
    return verdict(`Your data is ${isSafe ? 'safe' : 'available'}, and healing`, restoring, risk);
  }
  const missing = describeMissing(facts.sets.map((set) => set.facts));
  if (isAtRisk) return verdict('Your data is at risk', missing, risk);
  const stopsWrites = isExhausted(tolerance.writes, 'nodes');
  const next = risk || (stopsWrites ? 'One more node failure could stop writes.' : '');
  return verdict(`Your data is ${isSafe ? 'safe' : 'available'}, with less redundancy`, missing, next);
}

/** A write leaves the slow drives out only if the others are a default write quorum. */
const waitsForSlowDrives = (set: SetFacts): boolean => set.slots.filter((slot) => !isSlow(slot)).length < defaultWriteQuorum(set);

function describeMissing(sets: readonly SetFacts[]): string {
  const slots = sets.flatMap((set) => set.slots);
  const absent = slots.filter((slot) => !acceptsWrites(slot)).length;
  const slow = count(slots.filter(isSlow).length, 'slow drive');
  if (absent === 0 && sets.some(waitsForSlowDrives)) return `Reads and writes work, but writes wait for ${slow}.`;
  if (absent === 0) return `Reads and writes work, and avoid ${slow}.`;
  return `Reads and writes work without ${count(absent, 'drive')}${slots.some(isSlow) ? `, and with ${slow}` : ''}.`;
}

/** Empty if reads survive the next failure, or if that is not known. */
function readRisk({ sets }: Facts, { reads }: Tolerances): string {
  if (sets.some(({ set }) => set.parity === 0)) return 'Without parity, a drive failure loses objects.';
  if (!isExhausted(reads, 'nodes')) return '';
  return isExhausted(reads, 'drives') ? 'One more failure could make objects unreadable.' : 'A node failure could make objects unreadable.';
}

/** Empty if all serving drives are reported. */
function unknownDrives({ sets, members }: Facts, { writes, reads }: Tolerances): string {
  const unknown = sets.flatMap(({ drives }) => drives).filter(({ isVoting, report }) => isVoting && report === undefined);
  if (unknown.length === 0) return '';
  const nodes = new Set(unknown.map(({ node }) => node));
  const isUpgrade = members.every(({ observed }) => !nodes.has(observed.id) || observed.failure === 'unsupported');
  const state = `The state of ${count(unknown.length, 'drive')}`;
  const subject = writes?.lowerBounds || reads?.lowerBounds ? `${state}, and so the failure tolerance,` : state;
  return `${subject} is not known ${isUpgrade ? 'until the upgrade reaches all nodes' : 'until all nodes report'}.`;
}
