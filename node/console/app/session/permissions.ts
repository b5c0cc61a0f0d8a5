/** Asks the cluster what the user may do, so that pages offer only that. The cluster still authorizes every request. */
import { skipToken, useQuery } from '@tanstack/react-query';
import { MAX_PERMISSIONS, type PermissionQuery, type PermissionResult } from '../../../cluster-api/contract.ts';
import type { Api } from '../api/api.ts';
import { useConsole } from './context.ts';

const STALE_MS = 30_000;

export type Permissions<Name extends string> = Readonly<Record<Name, boolean>> & { readonly isPending: boolean };

export const bucketArn = (bucket: string): string => `arn:aws:s3:::${bucket}`;
export const objectArn = (bucket: string, key: string): string => `arn:aws:s3:::${bucket}/${key}`;

async function outcomesOf(api: Api, queries: readonly PermissionQuery[]): Promise<readonly PermissionResult['outcome'][]> {
  const ask = (Permissions: readonly PermissionQuery[]) => api.call('GetPermissions', { Permissions });
  const starts = Array.from({ length: Math.ceil(queries.length / MAX_PERMISSIONS) }, (_, index) => index * MAX_PERMISSIONS);
  const batches = await Promise.all(starts.map((start) => ask(queries.slice(start, start + MAX_PERMISSIONS))));
  return batches.flatMap(({ results }) => results.map(({ outcome }) => outcome));
}

/** Whether each request is allowed. */
export async function areAllowed(api: Api, queries: readonly PermissionQuery[]): Promise<readonly boolean[]> {
  return (await outcomesOf(api, queries)).map((outcome) => outcome === 'allow');
}

/** For what needs no Allow, but is stopped by a Deny. False until the response arrives, and without a question. */
export function useIsDenied(query: PermissionQuery | undefined): boolean {
  const { api } = useConsole();
  const { data } = useQuery({
    queryKey: ['permissions', 'outcome', query],
    staleTime: STALE_MS,
    queryFn: query === undefined ? skipToken : () => outcomesOf(api, [query]),
  });
  return data?.[0] === 'explicit-deny';
}

/** All are false until the response arrives. If the cluster cannot tell, all are true, so that the action itself shows the error. */
export function usePermissions<Name extends string>(wanted: Readonly<Record<Name, PermissionQuery>>): Permissions<Name> {
  const { api, session } = useConsole();
  const queries = Object.values<PermissionQuery>(wanted);
  // Only a bucket's policy can deny the root user. Other pages must not wait for a cluster that may have no quorum.
  const isCertain = session.identity.kind === 'root' && !queries.some(({ resource }) => /^arn:aws:s3:::[^*]/.test(resource));
  const { data, isError, isPending } = useQuery({
    queryKey: ['permissions', queries],
    enabled: !isCertain,
    staleTime: STALE_MS,
    queryFn: () => areAllowed(api, queries),
  });
  const entries = Object.keys(wanted).map((name, index) => [name, isCertain || (data?.[index] ?? isError)]);
  return { ...(Object.fromEntries(entries) as Record<Name, boolean>), isPending: !isCertain && isPending };
}
