/** Polls the cluster's status while the page is visible, and tells when the last response can no longer be trusted. */
import { useQuery } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import type { ClusterStatus } from '../../../cluster-api/contract.ts';
import { STATUS_POLL_MS } from '../../public-settings.ts';
import { useConsole } from '../session/context.ts';

/** Requests to frozen nodes, with their retries, take longer than this to fail. */
const STALE_AFTER_MS = 5000;

export type LiveStatus = {
  readonly status: ClusterStatus | undefined;
  readonly receivedMs: number;
  readonly isStale: boolean;
  /** Of the last poll that ended. */
  readonly error: Error | null;
};

export function useLiveStatus(): LiveStatus {
  const { api } = useConsole();
  const query = useQuery({
    queryKey: ['cluster-status'],
    queryFn: () => api.call('GetClusterStatus', {}),
    refetchInterval: STATUS_POLL_MS,
    refetchOnWindowFocus: 'always',
    gcTime: 0,
  });
  const { data: status, dataUpdatedAt: receivedMs } = query;

  // Until its first response, a query forgets its error whenever it polls again.
  const [error, setError] = useState(query.error);
  if (!query.isPending && query.error !== error) setError(query.error);

  const [expiredMs, setExpiredMs] = useState<number>();
  useEffect(() => {
    const timer = setTimeout(() => setExpiredMs(receivedMs), STALE_AFTER_MS);
    return () => clearTimeout(timer);
  }, [receivedMs]);

  return { status, receivedMs, error, isStale: status !== undefined && (error !== null || expiredMs === receivedMs) };
}
