/** What can erase the drives of members faster than they are backfilled, until an administrator changes the resource. */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterSpec } from '../../api/cluster.ts';
import { CORDON_TAINT, DRAIN_TAINTS, EXPECTED_TOLERATIONS } from '../../api/drain-taints.ts';
import { type Taint, taintText, tolerates } from '../../desired/tolerations.ts';
import { listNodes } from './member-names.ts';
import { describeHazards, howToAcknowledge, type PlatformNode, platformsOf, unacknowledgedPlatforms } from './platforms.ts';

/** `nodes` are those of the members. Undefined if there is no hazard. */
export function describeNodeHazards(nodes: readonly PlatformNode[], spec: ClusterSpec): string | undefined {
  const texts = [whyGuardsAreBypassed(nodes, spec), whyDrivesCanBeErased(nodes, spec)].filter((text) => text !== undefined);
  return texts.length === 0 ? undefined : texts.join('; ');
}

/** What the API server says to these tolerations (api/drain-taints.ts); undefined if it accepts them. A new resource has no `previous`. */
export function whyTolerationsAreRefused(spec: ClusterSpec, previous?: ClusterSpec): string | undefined {
  if (!spec.disruption.guard || (previous === undefined && spec.adopt !== undefined)) return undefined;
  const { tolerations = [] } = spec.pod;
  const index = tolerations.findIndex(
    (toleration) =>
      DRAIN_TAINTS.some((taint) => tolerates(toleration, taint)) &&
      previous?.pod.tolerations?.some((old) => isDeepStrictEqual(old, toleration)) !== true,
  );
  return index < 0 ? undefined : `spec.pod.tolerations[${index}] = ${JSON.stringify(tolerations[index])}: expected ${EXPECTED_TOLERATIONS}`;
}

const explain = (taint: Taint, effect: string): string =>
  `spec.pod.tolerations tolerates ${taintText(taint)}, so ${effect}: tolerate only the taints that the nodes always have, by their keys`;

function whyGuardsAreBypassed(nodes: readonly PlatformNode[], { pod, disruption }: ClusterSpec): string | undefined {
  if (!disruption.guard) return undefined;
  const isTolerated = (taint: Taint): boolean => pod.tolerations?.some((toleration) => tolerates(toleration, taint)) === true;
  const ignored = nodes
    .flatMap(platformsOf)
    .flatMap(({ drainTaints = [] }) => drainTaints)
    .find(isTolerated);
  if (ignored !== undefined) return explain(ignored, 'Karpenter deletes a node without waiting for its guard');
  if (!isTolerated(CORDON_TAINT)) return undefined;
  return explain(CORDON_TAINT, 'an evicted guard returns to the drained node and releases the next drain');
}

function whyDrivesCanBeErased(nodes: readonly PlatformNode[], spec: ClusterSpec): string | undefined {
  const exposed = nodes.filter((node) => unacknowledgedPlatforms(node, spec).length > 0);
  if (exposed.length === 0) return undefined;
  const platforms = [...new Set(exposed.flatMap((node) => unacknowledgedPlatforms(node, spec)))];
  const names = listNodes(exposed.map(({ name }) => name));
  // The names come last, because a long message is cut off.
  return `${describeHazards(platforms)}; ${howToAcknowledge(platforms)}; drives can be erased on ${names}`;
}
