/** Text that a user chose, such as a key or a tag. It cannot disturb the layout or the direction of the text around it. */
import type { JSX } from 'react';
import { unicodeEscape } from '../../../text/escape.ts';

/** Control characters, and the overrides of direction that can disguise a file's extension. */
const INVISIBLE = /[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu;

/** `isTruncated`: one line with an ellipsis, whose container must limit its width. Otherwise it wraps. */
export function UserText({ children, isTruncated = false }: { readonly children: string; readonly isTruncated?: boolean }): JSX.Element {
  const text = children.replace(INVISIBLE, unicodeEscape);
  return (
    <bdi className={isTruncated ? 'user-text-truncated' : 'user-text'} title={isTruncated ? text : undefined}>
      {text}
    </bdi>
  );
}
