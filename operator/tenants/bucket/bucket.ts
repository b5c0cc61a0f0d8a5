/** Reconciles an OpenLakeBucket: claims the bucket, applies its settings and its link, and says what has become of them. */
import { AwsError } from '../../../node/client/aws-client.ts';
import { type BucketStatus, MAX_PENDING_PRINCIPALS } from '../../api/bucket.ts';
import { type Finding, no, yes } from '../../plan/conditions.ts';
import type { BucketGoal } from '../access/bucket-goal.ts';
import type { Converged } from '../access/converge.ts';
import { isApplyingConfig } from '../find-cluster.ts';
import type { Outcome } from '../members.ts';
import { acceptedSettings } from './accepted-rules.ts';
import { applySetting, noteWritten, type SettingResult } from './apply-settings.ts';
import type { BucketPass } from './bucket-pass.ts';
import { claimBucket } from './claim-bucket.ts';
import { applyLink, type LinkOutcome } from './link.ts';
import { recordManaged } from './managed-settings.ts';
import { markOf, wasApplied } from './marks.ts';
import { completeSpec, describeForeign, describeRetained, findLeftovers, type Leftovers, replacementWarnings } from './omitted-settings.ts';
import type { WantedSetting } from './wanted-settings.ts';

/** The pass that holds a setting back may also have changed the link that was in its way. */
const HELD_MS = 5_000;

/** A bucket that has its settings, apart from the policy and a new link. */
export type BegunBucket = {
  readonly isClaimed: boolean;
  /** Without an access plan, as for a cluster without OpenLakeUsers, it writes the policy like any other setting. */
  readonly finish: (converged?: Converged) => Promise<Outcome<BucketStatus>>;
};

export async function beginBucket(pass: BucketPass): Promise<BegunBucket> {
  const { bucket, name } = pass;
  const conflict = await claimBucket(pass);
  if (conflict !== undefined) {
    // What the resource has applied stays, or a later spec could not end those settings or the link.
    const { settings, remote, deniedUsers } = bucket.status;
    const status = { endpoint: pass.cluster?.status?.endpoints?.s3, settings, remote, deniedUsers };
    return { isClaimed: false, finish: async () => ({ ready: conflict, isStalled: true, status }) };
  }
  let wanted = acceptedSettings(await completeSpec(pass), bucket);
  const results = new Map<string, SettingResult>();
  // A rejected setting does not prevent the others from being written.
  const write = async (isMeant: (field: string) => boolean): Promise<void> => {
    const meant = wanted.filter(({ field }) => isMeant(field));
    for (const setting of meant) results.set(setting.field, await applySetting(pass, setting));
  };
  // An unlink comes first, as the link may exclude versioning. A new link comes last, so that nothing is fetched before encryption is on.
  const unlinked = bucket.spec.remote === undefined ? await applyLink(pass, false) : undefined;
  await write((field) => field !== 'policy');
  const finish: BegunBucket['finish'] = async (converged) => {
    const refused = [...results.values()].filter(isRefused).map(({ field }) => field);
    if (converged === undefined) await write((field) => field === 'policy');
    const planned = converged === undefined ? [] : plannedPolicy(pass, converged, wanted);
    if (converged === undefined || hasWritten(converged, name)) {
      // The previous policy may have denied these writes, or hidden the settings to revert.
      wanted = acceptedSettings(await completeSpec(pass), bucket);
      await write((field) => refused.includes(field) || (field !== 'policy' && !results.has(field)));
    }
    const { expected = [], denied } = converged?.plan.buckets.get(name) ?? {};
    return await finishBucket(pass, { results: [...results.values(), ...planned], expected, denied }, unlinked);
  };
  return { isClaimed: true, finish };
}

const isRefused = ({ state }: SettingResult): boolean => state === 'refused' || state === 'restricted';
const hasWritten = ({ done }: Converged, name: string): boolean => done.some(({ holder }) => holder === `bucket/${name}`);

/** What the access plan has done with the policy. Throws if it is neither in effect nor rejected. */
function plannedPolicy(pass: BucketPass, converged: Converged, wanted: readonly WantedSetting[]): readonly SettingResult[] {
  const { plan, stored } = converged;
  const isWritten = hasWritten(converged, pass.name);
  const goal = plan.buckets.get(pass.name);
  const found = stored.buckets.get(pass.name)?.policy;
  if (goal === undefined || (goal.document !== found && goal.problem === undefined)) {
    const message = "spec.policy waits for a change of a user's policies";
    throw stored.failures.get(`bucket/${pass.name}`) ?? new AwsError({ status: 503, code: 'ServiceUnavailable', message });
  }
  const setting = wanted.find(({ field }) => field === 'policy');
  const current = markOf(setting?.document ?? '', found ?? '');
  if (goal.problem !== undefined) {
    // With the Deny statements that were added, the resource's previous policy is still its own.
    const previous = pass.bucket.status.settings?.['policy'];
    const mark = goal.isOwn === true && !wasApplied(previous, found ?? '') ? current : previous;
    return [{ field: 'policy', state: goal.isRestricted === true ? 'restricted' : 'refused', mark, message: goal.problem }];
  }
  if (setting === undefined) return [];
  return [isWritten ? noteWritten(pass, setting, goal.document) : { field: 'policy', state: 'applied', mark: current }];
}

/** `expected`: the principals of the policy that do not exist. */
type Progress = { readonly results: readonly SettingResult[]; readonly expected: readonly string[]; readonly denied: BucketGoal['denied'] };

async function finishBucket(
  pass: BucketPass,
  { results: all, expected, denied }: Progress,
  unlinked?: LinkOutcome,
): Promise<Outcome<BucketStatus>> {
  const { bucket } = pass;
  const { settings = {} } = bucket.status;
  // A namespace omits a setting in order to leave it to an administrator.
  const enforced = all.filter(({ field, state }) => state === 'restricted' && !(field in bucket.spec)).map(({ field }) => field);
  const results = all.filter(({ field }) => !enforced.includes(field));
  const leftovers = await findLeftovers(pass);
  const { foreign } = leftovers;
  // Object Lock implies versioning.
  const retained = leftovers.retained.filter((field) => !enforced.includes(field === 'versioning' ? 'objectLock' : field));
  const outdated = [...retained, ...results.filter(({ state }) => state !== 'applied').map(({ field }) => field)];
  const hasUnwantedRules = ('lifecycle' in settings || bucket.spec.lifecycle === undefined) && outdated.includes('lifecycle');
  const link = unlinked ?? (await applyLink(pass, hasUnwantedRules));
  const managed = all.filter(({ state }) => state === 'applied' || state === 'restricted').map(({ field }) => field);
  await recordManaged(pass, link.isEnforced === true ? [...managed, 'remote'] : managed);
  warnOfNewPending(pass, expected);
  for (const warning of replacementWarnings(bucket, foreign)) pass.record(warning);
  return outcomeOf(pass, { results, expected, denied, enforced, retained, foreign, link });
}

const pendingOf = (expected: readonly string[]): string[] => expected.slice(0, MAX_PENDING_PRINCIPALS);

/** A misspelled name ends an Allow, and leaves the bucket ready. */
function warnOfNewPending({ bucket, record }: BucketPass, expected: readonly string[]): void {
  const { pendingPrincipals = [] } = bucket.status;
  const added = pendingOf(expected).filter((arn) => !pendingPrincipals.includes(arn));
  if (added.length === 0) return;
  const message = `spec.policy names users who do not exist: ${added.join(', ')}. Create them, or correct the names`;
  record({ type: 'Warning', reason: 'PrincipalNotFound', message });
}

function outcomeOf({ bucket, name, cluster }: BucketPass, shortfalls: Shortfalls): Outcome<BucketStatus> {
  const { results, expected, denied, retained, link } = shortfalls;
  const deniedUsers = denied?.known ?? bucket.status.deniedUsers ?? [];
  const pending = pendingOf(expected);
  const marks = [...retained.map((field) => ({ field, mark: bucket.status.settings?.[field] })), ...results];
  const ready = readiness(name, shortfalls);
  // Nodes refuse a link until they have loaded its remote, which the same commit may have added.
  const isLinkStalled = link.isStalled === true && !(cluster !== undefined && isApplyingConfig(cluster));
  return {
    ready: link.stalledBy === undefined ? ready : { ...ready, message: `${ready.message}; ${link.stalledBy.message}` },
    stalledFor: ready.status === true ? (link.stalledBy?.reason ?? 'SettingRetained') : undefined,
    isStalled: results.some(isRefused) || retained.length > 0 || isLinkStalled,
    requeueAfterMs: results.some(({ state }) => state === 'held') && link.waitsFor === undefined ? HELD_MS : link.requeueAfterMs,
    status: {
      bucketName: name,
      endpoint: cluster?.status?.endpoints?.s3,
      settings: Object.fromEntries(marks.flatMap(({ field, mark }) => (mark === undefined ? [] : [[field, mark]]))),
      pendingPrincipals: pending.length > 0 ? pending : undefined,
      deniedUsers: deniedUsers.length > 0 ? [...deniedUsers] : undefined,
      remote: link.status,
    },
  };
}

type Shortfalls = Progress & Leftovers & { readonly enforced: readonly string[]; readonly link: LinkOutcome };

function readiness(name: string, { results, enforced, retained, foreign, expected, denied, link: { waitsFor } }: Shortfalls): Finding {
  const unapplied = results.filter(({ state }) => state !== 'applied').map(({ field, message }) => `spec.${field}: ${message}`);
  const pending = expected.length === 0 ? [] : [`spec.policy names users who do not exist yet: ${expected.join(', ')}`];
  const held = denied?.unknown.length
    ? [`no grant to the bucket grows until these users of a Deny exist: ${denied.unknown.join(', ')}`]
    : [];
  const message = [...unapplied, ...(waitsFor ? [waitsFor.message] : []), ...describeRetained(retained), ...held, ...pending].join('; ');
  if (results.some(isRefused)) return no('SettingRefused', message);
  if (waitsFor !== undefined) return no(waitsFor.reason, message);
  if (unapplied.length > 0) return no('SettingHeld', message);
  if (held.length > 0) return no('DeniedUserNotFound', message);
  // All that the spec says is applied, and programs wait for that.
  if (retained.length > 0) return yes('InForce', message);
  const exceptions = enforced.length === 0 ? '' : `, apart from an administrator's ${enforced.join(', ')}`;
  return yes('InForce', [`bucket ${name} matches the spec${exceptions}`, ...describeForeign(foreign), ...pending].join('; '));
}
