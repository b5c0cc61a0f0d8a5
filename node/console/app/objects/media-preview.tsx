/** Audio and video. A media element only decodes, whatever the object is, and fetches the ranges that it plays. */
import { EyeOff } from 'lucide-react';
import { type JSX, type SyntheticEvent, useRef, useState } from 'react';
import { useConsole } from '../session/context.ts';
import { EmptyState } from '../ui/states.tsx';
import { attachmentOf } from './keys.ts';
import type { ObjectName } from './transfers.ts';

/** A media element cannot sign requests, so it gets a link. Short, because the browser's menu can copy it. */
const LINK_SECONDS = 600;

type Props = { readonly name: ObjectName; readonly type: string };

export function MediaPreview({ name, type }: Props): JSX.Element {
  const { api } = useConsole();
  const newLink = () => ({
    expiresMs: Date.now() + LINK_SECONDS * 1000,
    // Opened in a tab, the link saves the object instead of showing it.
    url: api.presign(name.bucket, name.key, LINK_SECONDS, [
      ['response-content-type', type],
      ['response-content-disposition', attachmentOf(name.key)],
      ['response-cache-control', 'no-store'],
    ]),
  });
  const [link, setLink] = useState(newLink);
  const [isBroken, setBroken] = useState(false);
  const resumeSeconds = useRef(0);
  if (isBroken) {
    return (
      <EmptyState icon={EyeOff} title="No preview">
        The browser cannot play this object. Its format may be unsupported, or it could not be read.
      </EmptyState>
    );
  }
  const onError = ({ currentTarget }: SyntheticEvent<HTMLMediaElement>): void => {
    if (Date.now() < link.expiresMs) return setBroken(true);
    resumeSeconds.current = currentTarget.currentTime;
    setLink(newLink());
  };
  const onLoadedMetadata = ({ currentTarget }: SyntheticEvent<HTMLMediaElement>): void => {
    if (resumeSeconds.current > 0) currentTarget.currentTime = resumeSeconds.current;
  };
  const Player = type.startsWith('audio/') ? 'audio' : 'video';
  return (
    <Player
      className="media-preview"
      aria-label="Preview of the object"
      controls
      preload="metadata"
      src={link.url}
      {...{ onError, onLoadedMetadata }}
    />
  );
}
