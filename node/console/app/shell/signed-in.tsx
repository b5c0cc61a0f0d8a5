/** The pages of one session. Everything that they have loaded goes away with it. */
import { ModalsProvider } from '@mantine/modals';
import { notifications } from '@mantine/notifications';
import { MutationCache, QueryCache, QueryClient, QueryClientProvider } from '@tanstack/react-query';
import { Compass } from 'lucide-react';
import { type JSX, useEffect, useMemo } from 'react';
import { BrowserRouter, Route, Routes } from 'react-router';
import { AccessRoutes } from '../access/routes.tsx';
import { createApi } from '../api/api.ts';
import type { Connection } from '../api/connection.ts';
import { BucketRoutes } from '../buckets/routes.tsx';
import { OverviewPage } from '../overview/overview-page.tsx';
import { ConsoleContext } from '../session/context.ts';
import { closeSession, type Session, shareSession } from '../session/session.ts';
import { Page } from '../ui/page.tsx';
import { EmptyState } from '../ui/states.tsx';
import { Frame, StartPage } from './frame.tsx';

const ENDED_CREDENTIALS = /^(InvalidClientTokenId|InvalidAccessKeyId|InvalidToken|ExpiredToken|SignatureDoesNotMatch)/;
/** Timers stop while a laptop sleeps, so the clock is compared instead. */
const EXPIRY_CHECK_MS = 1000;

/** `onEnd` gets what the sign-in page should say. */
type Props = { readonly connection: Connection; readonly session: Session; readonly onEnd: (notice: string) => void };

export function SignedIn({ connection, session, onEnd }: Props): JSX.Element {
  const { context, queries, end } = useMemo(() => {
    const finish = (notice: string): void => {
      closeSession();
      onEnd(notice);
    };
    const onError = ({ name }: Error): void => {
      if (ENDED_CREDENTIALS.test(name)) finish('Your credentials are no longer valid. Sign in again.');
    };
    const client = new QueryClient({
      queryCache: new QueryCache({ onError }),
      mutationCache: new MutationCache({ onError }),
      defaultOptions: {
        // The cluster may be reachable although the browser is offline.
        queries: { networkMode: 'always', retryDelay: 100, retry: (failures, { name }) => name === 'TimeoutError' && failures < 3 },
        mutations: { networkMode: 'always', gcTime: 0 },
      },
    });
    const { settings, publicUrl: s3Url } = connection;
    return {
      context: { api: createApi(connection, session), session, settings, s3Url, signOut: () => finish('') },
      queries: client,
      end: finish,
    };
  }, [connection, session, onEnd]);

  useEffect(() => {
    const ended = new AbortController();
    shareSession(session, () => onEnd('The session was ended in another tab.'), ended.signal);
    const timer = setInterval(
      () => connection.nowMs() >= session.expiresMs && end('Your session has expired. Sign in again.'),
      EXPIRY_CHECK_MS,
    );
    return () => {
      ended.abort();
      clearInterval(timer);
      notifications.clean();
    };
  }, [connection, session, onEnd, end]);

  return (
    <ConsoleContext value={context}>
      <QueryClientProvider client={queries}>
        <BrowserRouter>
          <ModalsProvider>
            <Routes>
              <Route element={<Frame />}>
                <Route index element={<StartPage />} />
                <Route path="overview" element={<OverviewPage />} />
                <Route path="buckets/*" element={<BucketRoutes />} />
                <Route path="access/*" element={<AccessRoutes />} />
                <Route path="*" element={<NotFound />} />
              </Route>
            </Routes>
          </ModalsProvider>
        </BrowserRouter>
      </QueryClientProvider>
    </ConsoleContext>
  );
}

function NotFound(): JSX.Element {
  return (
    <Page title="Not found">
      <EmptyState icon={Compass} title="This page does not exist" />
    </Page>
  );
}
