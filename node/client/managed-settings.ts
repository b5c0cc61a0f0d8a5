/** The requests by which the operator tells the nodes which settings of a bucket it would revert (node/s3/namespace/managed-settings.ts). */
import { MANAGED_SETTINGS } from '../names/namespace-protocol.ts';
import { buildXml, type XmlContent } from '../xml/writer.ts';
import type { AwsRequest } from './aws-client.ts';

export const MANAGED_ROOT = 'ManagedSettings';

/** An OpenLakeBucket. */
export type Manager = { readonly namespace: string; readonly name: string };

export type ManagedSettings = Manager & {
  /** Whether it is in the cluster's namespace, and so overwrites an administrator's restrictions too. */
  readonly isAdministrator: boolean;
  /** The fields of its spec that are applied. */
  readonly declared: readonly string[];
  /** The fields that it omits, and whose settings it removes. */
  readonly omitted: readonly string[];
};

/** Also renews the record. */
export function manageRequest(bucket: string, { namespace, name, isAdministrator, declared, omitted }: ManagedSettings): AwsRequest {
  return requestOf(bucket, { Namespace: namespace, Resource: name, Administrator: isAdministrator, Declared: declared, Omitted: omitted });
}

/** With a `manager`, the record of another resource stays. */
export function releaseRequest(bucket: string, manager?: Manager): AwsRequest {
  return requestOf(bucket, { Namespace: manager?.namespace, Resource: manager?.name });
}

function requestOf(bucket: string, content: XmlContent): AwsRequest {
  return { method: 'PUT', path: `/${bucket}`, query: `namespace&${MANAGED_SETTINGS}=true`, body: buildXml(MANAGED_ROOT, content) };
}
