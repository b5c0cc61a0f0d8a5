/** Asks the cluster what the user may do, so that pages offer only that. The cluster still authorizes every request. */
import { useQuery } from '@tanstack/react-query';
import { MAX_PERMISSIONS, type PermissionQuery } from '../../../cluster-api/contract.ts';
import { useConsole } from './context.ts';

const STALE_MS = 30_000;

export type Permissions<Name extends string> = Readonly<Record<Name, boolean>> & { readonly isPending: boolean };

export const bucketArn = (bucket: string): string => `arn:aws:s3:::${bucket}`;
export const objectArn = (bucket: string, key: string): string => `arn:aws:s3:::${bucket}/${key}`;

/** All are false until the response arrives. If the cluster cannot tell, all are true, so that the action itself shows the error. */
export function usePermissions<Name extends string>(wanted: Readonly<Record<Name, PermissionQuery>>): Permissions<Name> {
  const { api, session } = useConsole();
  const isRoot = session.identity.kind === 'root';
  const queries = Object.values<PermissionQuery>(wanted);
  const { data, isError, isPending } = useQuery({
    queryKey: ['permissions', queries],
    enabled: !isRoot,
    staleTime: STALE_MS,
    queryFn: async () => {
      const starts = Array.from({ length: Math.ceil(queries.length / MAX_PERMISSIONS) }, (_, index) => index * MAX_PERMISSIONS);
      const batches = starts.map((start) => api.call('GetPermissions', { Permissions: queries.slice(start, start + MAX_PERMISSIONS) }));
      return (await Promise.all(batches)).flatMap(({ results }) => results.map(({ outcome }) => outcome === 'allow'));
    },
  });
  const entries = Object.keys(wanted).map((name, index) => [name, isRoot || (data?.[index] ?? isError)]);
  return { ...(Object.fromEntries(entries) as Record<Name, boolean>), isPending: !isRoot && isPending };
}
