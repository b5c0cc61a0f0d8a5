/** The entry point in the browser: loads the settings, restores the session, and renders the console. */
import '@fontsource-variable/inter/wght.css';
import '@mantine/core/styles.css';
import '@mantine/charts/styles.css';
import '@mantine/notifications/styles.css';
import './shell/console.css';
import { MantineProvider } from '@mantine/core';
import { Notifications } from '@mantine/notifications';
import { type JSX, useCallback, useState } from 'react';
import { createRoot } from 'react-dom/client';
import { messageOf } from '../../text/message-of.ts';
import type { PublicSettings } from '../public-settings.ts';
import { Connection } from './api/connection.ts';
import { CALLBACK_PATH, finishOidcSignIn } from './session/oidc.ts';
import { closeSession, restoreSession, type Session } from './session/session.ts';
import { SignIn } from './shell/sign-in.tsx';
import { SignedIn } from './shell/signed-in.tsx';
import { cssVariables, theme } from './shell/theme.ts';
import { cspNonce } from './ui/nonce.ts';

type State = { readonly session: Session | undefined; readonly notice: string };

async function firstState(connection: Connection): Promise<State> {
  try {
    const session = await (location.pathname === CALLBACK_PATH ? finishOidcSignIn(connection) : restoreSession());
    if (session === undefined || connection.nowMs() < session.expiresMs) return { session, notice: '' };
    closeSession();
    return { session: undefined, notice: 'Your session has expired. Sign in again.' };
  } catch (error) {
    return { session: undefined, notice: messageOf(error) };
  }
}

function App({ connection, first }: { readonly connection: Connection; readonly first: State }): JSX.Element {
  const [{ session, notice }, setState] = useState(first);
  const onEnd = useCallback((text: string) => setState({ session: undefined, notice: text }), []);
  return (
    <MantineProvider theme={theme} cssVariablesResolver={cssVariables} defaultColorScheme="auto" getStyleNonce={cspNonce}>
      <Notifications position="top-right" />
      {session === undefined ? (
        <SignIn connection={connection} notice={notice} onSignIn={(opened) => setState({ session: opened, notice: '' })} />
      ) : (
        <SignedIn connection={connection} session={session} onEnd={onEnd} />
      )}
    </MantineProvider>
  );
}

// The library that locks scrolling behind a dialog looks for the nonce here.
Object.assign(globalThis, { __webpack_nonce__: cspNonce() });
const root = createRoot(document.body.appendChild(document.createElement('div')));
try {
  const connection = new Connection((await (await fetch('/settings.json')).json()) as PublicSettings);
  root.render(<App connection={connection} first={await firstState(connection)} />);
} catch (error) {
  root.render(<p role="alert">The console did not start: {messageOf(error)}</p>);
}
