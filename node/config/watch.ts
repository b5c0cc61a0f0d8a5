/**
 * Detects changes in the content of the configuration file and the certificate files that it references.
 *
 * Kubernetes updates a mounted Secret by swapping a symbolic link, and editors replace files by renaming; both defeat a watch on the file
 * itself. So the folder, which also holds the includes, is watched for low latency, and the content is polled once a second for
 * reliability.
 */
import { type FSWatcher, watch } from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../text/message-of.ts';
import { type NodeFiles, readNodeFiles } from './node-files.ts';

const PERIOD_MS = 1000;
/** New content counts once it has stayed this long. A file that is rewritten in place is empty at first, which is a valid include. */
const SETTLE_MS = 50;
/** A file that is deleted and then recreated is missing briefly, which is not an error. */
const LOOKS_IN_VAIN = 3;

export type WatchOptions = {
  /** The caller's current files. If absent, the first poll reports a change. */
  readonly known: NodeFiles | undefined;
  readonly onChange: (files: NodeFiles) => void;
  /** Called once when the configuration becomes unreadable. Becoming readable again counts as a change. */
  readonly onUnreadable?: (reason: string) => void;
};

/** Calls back whenever `file`, what it includes or a file that it names has new content. */
export function watchConfigFile(file: string, options: WatchOptions): Disposable {
  let known = options.known;
  let inVain = 0;
  let settling: NodeJS.Timeout | undefined;
  const look = (seenBefore?: NodeFiles): void => {
    let files: NodeFiles | undefined;
    try {
      files = readNodeFiles(file, known);
    } catch (error) {
      inVain += 1;
      if (inVain !== LOOKS_IN_VAIN) return;
      known = undefined;
      options.onUnreadable?.(messageOf(error));
      return;
    }
    inVain = 0;
    // Undefined if the file was replaced while it was read; the next poll follows within a second.
    if (files === undefined || files === known) return;
    if (!isDeepStrictEqual(files, seenBefore)) {
      settling ??= setTimeout(() => {
        settling = undefined;
        look(files);
      }, SETTLE_MS);
      return;
    }
    known = files;
    options.onChange(files);
  };
  const timer = setInterval(look, PERIOD_MS);
  timer.unref();
  let watcher: FSWatcher | undefined;
  try {
    watcher = watch(path.dirname(file), { persistent: false }, () => {
      // Only the timer counts failed reads, because events may arrive in any number.
      if (inVain === 0) look();
    });
    watcher.on('error', () => watcher?.close());
  } catch {
    // Too many watches, or a filesystem without them: the timer alone will do.
  }
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer);
      clearTimeout(settling);
      watcher?.close();
    },
  };
}
