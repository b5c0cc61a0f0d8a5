/**
 * The identity of a cluster: its id and internal secrets, generated once and kept in the Secret NAME-identity, together with members and
 * layout.
 *
 * The Secret outlives the resource. A new resource for the same drives references the cluster (`adopt: <clusterId>`) and gets the same
 * member IDs and slots back: drives with data reject any others.
 */
import { CLUSTER_ID_LABEL } from '../../api/annotations.ts';
import type { Reason } from '../../api/reasons.ts';
import type { LayoutStatus, MemberStatus } from '../../api/status.ts';
import { identitySecretName } from '../../desired/names.ts';
import { placementOf } from '../health/members.ts';
import type { ObservedCluster, ObservedSecret, Snapshot } from '../snapshot.ts';
import { type OwnSecret, ownSecret } from './own-secret.ts';

/** The copy of members and layout in the Secret, for the case that the status is lost. */
export type Recorded = {
  readonly members: readonly MemberStatus[];
  readonly layout: LayoutStatus | undefined;
  readonly bootstrapped: boolean;
};

export type Identity = {
  readonly clusterId: string;
  readonly peerSecrets: readonly string[];
  readonly adminToken: string;
  readonly recorded: Recorded;
};

export type IdentityPlan =
  | { readonly kind: 'known'; readonly identity: Identity }
  | { readonly kind: 'create'; readonly identity: Identity }
  | { readonly kind: 'blocked'; readonly reason: Reason; readonly message: string };

const nothing: Recorded = { members: [], layout: undefined, bootstrapped: false };

/** The identity of the cluster, one to create, or why it must not have one. */
export function planIdentity(snapshot: Snapshot, adopt: string | undefined): IdentityPlan {
  const { cluster } = snapshot;
  const own = snapshot.secrets.find((secret) => secret.name === identitySecretName(cluster));
  if (adopt !== undefined) {
    const rival = snapshot.others.find((other) => other.clusterId === adopt);
    if (rival !== undefined) {
      return {
        kind: 'blocked',
        reason: 'AdoptInUse',
        message: `spec.adopt = "${adopt}": ${rival.namespace}/${rival.name} already serves this cluster`,
      };
    }
  }
  const source = adopt === undefined ? undefined : snapshot.secrets.find((secret) => secret.labels[CLUSTER_ID_LABEL] === adopt);
  if (own !== undefined) return checkOwn(own, { cluster, adopt, source });
  if (source !== undefined) return { kind: 'create', identity: readIdentity(source) };
  // If the Secret was lost, the id comes back from the status and the secrets from the nodes' configuration. New ones would make another
  // cluster of this one, or keep its nodes from talking to each other.
  const { peerSecrets, adminToken } = snapshot.applied ?? snapshot.generated;
  const id = adopt ?? cluster.status.clusterId ?? snapshot.generated.clusterId;
  return { kind: 'create', identity: { clusterId: id, peerSecrets, adminToken, recorded: nothing } };
}

function checkOwn(
  own: ObservedSecret,
  from: { readonly cluster: ObservedCluster; readonly adopt: string | undefined; readonly source: ObservedSecret | undefined },
): IdentityPlan {
  const { cluster, adopt, source } = from;
  const identity = readIdentity(own);
  const { clusterId } = identity;
  // Members are written into it before their first pod starts, so without members there is no data.
  const isOurs = own.data['ownerUid'] === cluster.uid || identity.recorded.members.length === 0;
  if (adopt !== undefined && adopt !== clusterId) {
    // Nothing was stored under an id that was never in service, so a resource that found drives with data may still adopt them.
    if (isOurs && cluster.status.bootstrapped !== true && !identity.recorded.bootstrapped) {
      return {
        kind: 'known',
        identity: source === undefined ? { ...identity, clusterId: adopt, recorded: nothing } : readIdentity(source),
      };
    }
    return {
      kind: 'blocked',
      reason: 'DrivesHoldData',
      message: `spec.adopt = "${adopt}": Secret ${own.name} belongs to cluster ${clusterId}; adopt that one, or remove the Secret first`,
    };
  }
  if (!isOurs && adopt === undefined) {
    return {
      kind: 'blocked',
      reason: 'DrivesHoldData',
      message: `a previous resource of this name left drives with data: set spec.adopt to ${clusterId} to serve it, or delete Secret ${own.name} to create a new cluster`,
    };
  }
  return { kind: 'known', identity };
}

/** Whether the Secret says which node is which member, so that nodes that already run can go on as they are. */
export function hasRecordedMembers({ cluster, secrets }: Snapshot): boolean {
  const own = secrets.find((secret) => secret.name === identitySecretName(cluster));
  return own !== undefined && readIdentity(own).recorded.members.length > 0;
}

function readIdentity(secret: ObservedSecret): Identity {
  const { clusterId = '', peerSecret = '', adminToken = '' } = secret.data;
  const text = secret.data['cluster.json'];
  const recorded = text === undefined ? nothing : { ...nothing, ...(JSON.parse(text) as Partial<Recorded>) };
  return { clusterId, peerSecrets: peerSecret.split(',').filter((part) => part !== ''), adminToken, recorded };
}

export function identitySecret(cluster: ObservedCluster, identity: Identity): OwnSecret {
  const { clusterId, peerSecrets, adminToken, recorded } = identity;
  const members = recorded.members.map(placementOf);
  return ownSecret(cluster, {
    name: identitySecretName(cluster),
    labels: { [CLUSTER_ID_LABEL]: clusterId },
    stringData: {
      clusterId,
      peerSecret: peerSecrets.join(','),
      adminToken,
      ownerUid: cluster.uid,
      ...(members.length === 0 ? {} : { 'cluster.json': JSON.stringify({ ...recorded, members }) }),
    },
  });
}
