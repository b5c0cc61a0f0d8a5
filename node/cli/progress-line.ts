/** The progress of a long command on stderr: one line that changes on a terminal, and a line now and then in a log. */
import { printable } from '../text/escape.ts';

const LOG_INTERVAL_MS = 10_000;
const ERASE_LINE = '\r\u001b[K';

export function progressLine(): { readonly show: (text: string) => void; readonly end: () => void } {
  const { stderr } = process;
  const isTerminal = stderr.isTTY && process.env['TERM'] !== 'dumb';
  let shownMs: number | undefined;
  return {
    show(text) {
      if (!isTerminal && shownMs !== undefined && performance.now() - shownMs < LOG_INTERVAL_MS) return;
      shownMs = performance.now();
      const line = printable(text).replace(/\s+/g, ' ');
      // A line that wraps cannot be erased.
      stderr.write(isTerminal ? `${ERASE_LINE}${line.slice(0, (stderr.columns || 80) - 1)}` : `${line}\n`);
    },
    end() {
      if (isTerminal && shownMs !== undefined) stderr.write(ERASE_LINE);
    },
  };
}
