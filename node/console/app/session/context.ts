/** What every page of a signed-in user can use. */
import { createContext, use } from 'react';
import type { PublicSettings } from '../../public-settings.ts';
import type { Api } from '../api/api.ts';
import type { Session } from './session.ts';

export type Console = {
  readonly api: Api;
  readonly session: Session;
  readonly settings: PublicSettings;
  /** The S3 endpoint, for snippets. */
  readonly s3Url: string;
  readonly signOut: () => void;
};

export const ConsoleContext = createContext<Console | undefined>(undefined);

export function useConsole(): Console {
  const value = use(ConsoleContext);
  if (value === undefined) throw new Error('useConsole needs a session');
  return value;
}
