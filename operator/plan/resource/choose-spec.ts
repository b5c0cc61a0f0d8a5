/**
 * Chooses the spec that is in effect: the written one or, while that is refused, the last valid one, which the status records. Pure.
 *
 * What remains of a spec with a misspelled field must not be applied: `tls.s3.mod` would leave TLS at its default. Nor may the operator
 * stop, because a running cluster needs its guards, certificates and replacements.
 */
import { describeProblem, isUnknownKey, type Problem } from '../../../node/config/check.ts';
import { isObject, parseJson } from '../../../node/text/json.ts';
import { specAsWritten } from '../../api/applied-nulls.ts';
import { GROUP, KIND, type OpenLakeCluster, SpecSchema, VERSION } from '../../api/cluster.ts';
import type { ClusterStatus } from '../../api/status.ts';
import { splitUnknown } from '../../api/unknown-fields.ts';
import { validateCluster } from '../../api/validate.ts';
import { type Finding, no } from '../conditions.ts';
import { checkQuantities } from './check-quantities.ts';
import { findConflicts } from './conflicts.ts';

export type StoredCluster = {
  readonly name: string;
  readonly namespace: string;
  readonly uid?: string | undefined;
  readonly annotations?: Readonly<Record<string, string>> | undefined;
  readonly spec: unknown;
  readonly status?: Pick<ClusterStatus, 'lastValidSpec'> | undefined;
};

export type ValidSpec = {
  /** With the unknown fields and nulls that refuse only their part. */
  readonly written: object;
  readonly unknown: readonly Problem[];
  /** Without them, and with defaults. */
  readonly resource: OpenLakeCluster;
  /** Only if no spec without them is known. */
  readonly conflicts: readonly Problem[];
};

export type ChosenSpec = {
  /** Undefined if neither is valid. */
  readonly inEffect: ValidSpec | undefined;
  /** The condition SpecValid, if the written spec is refused or has conflicts. */
  readonly finding?: Finding;
  readonly isRefused: boolean;
};

export function chooseSpec(cluster: StoredCluster): ChosenSpec {
  const current = readSpec(specAsWritten(SpecSchema, { spec: cluster.spec, metadata: cluster }), cluster);
  if ('resource' in current && current.conflicts.length === 0) return { inEffect: current, isRefused: false };
  const last = readLastSpec(cluster);
  if ('problems' in current) {
    const reason = current.problems.some(isUnknownKey) ? 'UnknownField' : 'Invalid';
    return refuse(no(reason, describe(current.problems)), last);
  }
  const finding = no('FieldsConflict', describe(current.conflicts));
  // A cluster that runs with a conflict already must still get other changes, such as a revocation.
  const lastConflicts = new Set(last?.conflicts.map(describeProblem));
  const isNew = last !== undefined && !current.conflicts.every((conflict) => lastConflicts.has(describeProblem(conflict)));
  return isNew ? refuse(finding, last) : { inEffect: current, finding, isRefused: false };
}

function refuse(finding: Finding, last: ValidSpec | undefined): ChosenSpec {
  const message = last === undefined ? finding.message : `${finding.message}; the last valid spec stays in effect`;
  return { inEffect: last, finding: { ...finding, message }, isRefused: true };
}

const describe = (problems: readonly Problem[]): string => problems.map(describeProblem).join('; ');

/** An administrator can still pause the operator. */
function readLastSpec(cluster: StoredCluster): ValidSpec | undefined {
  const recorded = parseJson(cluster.status?.lastValidSpec ?? '');
  if (!isObject(recorded)) return undefined;
  const isPaused = (cluster.spec as { readonly paused?: unknown } | undefined)?.paused === true;
  const last = readSpec({ ...recorded, ...(isPaused && { paused: true }) }, cluster);
  return 'resource' in last ? last : undefined;
}

function readSpec(
  written: unknown,
  { name, namespace, uid, annotations }: StoredCluster,
): ValidSpec | { readonly problems: readonly Problem[] } {
  const { known, unknown } = splitUnknown(SpecSchema, written, 'spec');
  const validation = validateCluster({ apiVersion: `${GROUP}/${VERSION}`, kind: KIND, metadata: { name, namespace, uid }, spec: known });
  if (validation.kind === 'invalid') return validation;
  const resource = validation.cluster;
  const problems = checkQuantities(resource.spec);
  if (problems.length > 0) return { problems };
  return { written: written as object, unknown, resource, conflicts: findConflicts(resource.spec, annotations) };
}

/** The spec as the API server stores it, for those who read it without validation. */
export function storedSpecInEffect(cluster: StoredCluster): unknown {
  const { inEffect, isRefused } = chooseSpec(cluster);
  return isRefused && inEffect !== undefined ? inEffect.written : cluster.spec;
}
