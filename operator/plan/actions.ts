/** The decisions of a pass, as plain data. operator/apply executes them in order and decides nothing. */
import type { KubernetesObject } from '@kubernetes/client-node';
import type { ServerCertificate } from '../../node/tls/server-certificate.ts';
import type { Reason } from '../api/reasons.ts';
import type { ClusterStatus } from '../api/status.ts';
import type { SetHealth } from './health/sets.ts';

export type Validity = { readonly fromMs: number; readonly untilMs: number };

export type Subjects = {
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly purposes: readonly ('serverAuth' | 'clientAuth')[];
};

/** What a TLS Secret is to hold. Keys and signatures are random, so they are made when the action is executed. */
export type CertificateOrder =
  | { readonly kind: 'new-ca'; readonly subject: string; readonly validity: Validity }
  | { readonly kind: 'renewed-ca'; readonly ca: ServerCertificate; readonly validity: Validity }
  | {
      readonly kind: 'leaf';
      readonly ca: ServerCertificate;
      readonly subjects: Subjects;
      readonly validity: Validity;
      readonly caBundle: string;
    }
  | (ServerCertificate & { readonly kind: 'copy'; readonly caBundle: string });

export type Action =
  | { readonly kind: 'remove-finalizer' }
  /** Creates an object that must never be overwritten. If it exists by now, the snapshot was outdated. */
  | { readonly kind: 'create'; readonly object: KubernetesObject }
  /** Applies a child of the resource, or (`owned` is false) a Secret that outlives the resource. */
  | { readonly kind: 'apply'; readonly object: KubernetesObject; readonly owned: boolean }
  /** Applies children that a cluster must not depend on. If that fails, the status reports `reason` and the pass continues. */
  | { readonly kind: 'try-apply'; readonly objects: readonly KubernetesObject[]; readonly reason: Reason }
  /** Writes a TLS Secret without an owner. `replaces`: its resourceVersion, if it exists. A failure does not end the pass. */
  | {
      readonly kind: 'store-certificate';
      readonly metadata: { readonly name: string; readonly namespace: string; readonly labels: Record<string, string> };
      readonly replaces: string | undefined;
      readonly order: CertificateOrder;
    }
  /** Becomes the owner of an orphan whose spec must not change yet. Applying a child adopts it too. */
  | { readonly kind: 'adopt'; readonly object: KubernetesObject }
  | { readonly kind: 'delete-child'; readonly childKind: string; readonly name: string; readonly uid: string }
  /** Changes annotations only, for which no pod restarts. */
  | { readonly kind: 'annotate-pod'; readonly name: string; readonly annotations: Readonly<Record<string, string>> }
  /** Evicts a drain guard if its budget allows that, as a drain does. */
  | { readonly kind: 'evict-guard'; readonly name: string; readonly uid: string }
  /** The only action that takes a node out of service. */
  | { readonly kind: 'delete-pod'; readonly name: string; readonly uid: string };

export type PlannedEvent = { readonly type: 'Normal' | 'Warning'; readonly reason: Reason; readonly message: string };

export type Pass = {
  readonly actions: readonly Action[];
  /** Written after the actions, if it changed. */
  readonly status: ClusterStatus;
  /** The health of every set; the status names only some of them. */
  readonly sets: readonly SetHealth[];
  readonly events: readonly PlannedEvent[];
  readonly requeueAfterMs: number;
  /** The pods that would replace deleted ones, by pool. If a dry run is refused, the pass must be planned again with `podRefusals`. */
  readonly successors?: ReadonlyMap<string, KubernetesObject> | undefined;
};
