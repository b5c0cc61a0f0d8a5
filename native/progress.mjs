/**
 * Progress output for long build steps: one updating line on a terminal, an occasional plain line otherwise.
 */

/** How often a terminal's line is drawn, and how often a file gets one. */
const DRAW_EVERY_MS = 500;
const PRINT_EVERY_MS = 15_000;

/** Prints a message of the build script. */
export function say(text) {
  process.stderr.write(`openlake: ${text}\n`);
}

/** 72 becomes `1 min 12 s`. */
export function formatDuration(seconds) {
  return seconds < 60 ? `${Math.floor(seconds)} s` : `${Math.floor(seconds / 60)} min ${Math.floor(seconds % 60)} s`;
}

/**
 * Shows `text` with the time since the start, until it is ended.
 * @param {string} text
 * @returns {{ update: (text: string) => void, print: (lines: string) => void, end: () => void }} `print` writes above the line
 */
export function startProgress(text) {
  const begun = performance.now();
  const { stderr } = process;
  const moves = stderr.isTTY && process.env.TERM !== 'dumb';
  let shown = text;
  let printed = '';
  const line = () => `openlake: ${shown} (${formatDuration((performance.now() - begun) / 1000)})`;
  const draw = () => stderr.write(`\r\u001B[K${line().slice(0, (stderr.columns || 80) - 1)}`);
  const printIfNew = () => {
    if (printed !== shown) stderr.write(`${line()}\n`);
    printed = shown;
  };
  const timer = setInterval(moves ? draw : printIfNew, moves ? DRAW_EVERY_MS : PRINT_EVERY_MS);
  if (moves) draw();
  return {
    update: (next) => {
      shown = next;
    },
    print: (lines) => {
      stderr.write(moves ? `\r\u001B[K${lines}` : lines);
      if (moves) draw();
    },
    end: () => {
      clearInterval(timer);
      if (moves) stderr.write('\r\u001B[K');
    },
  };
}

/** Runs `work` with a progress line. */
export async function withProgress(text, work) {
  const progress = startProgress(text);
  try {
    return await work();
  } finally {
    progress.end();
  }
}

/**
 * Turns what cargo writes while it draws its own bar into `progress`: its counts update the line, its errors and warnings go out as
 * they are, and the names of finished crates are left out.
 * @returns {(chunk: string) => void} takes cargo's output as it comes
 */
export function followCargo(progress, label) {
  let rest = '';
  return (chunk) => {
    const lines = (rest + chunk).split(/(?<=[\r\n])/);
    rest = /[\r\n]$/.test(lines.at(-1) ?? '') ? '' : (lines.pop() ?? '');
    for (const line of lines) {
      // oxlint-disable-next-line no-control-regex -- colours are control characters
      const plain = line.replaceAll(/\u001B\[[\d;]*[A-Za-z]/g, '').trimEnd();
      const counts = /^ *Building \[[=> ]*\] (\d+)\/(\d+)(?:: (.*))?$/.exec(plain);
      const status = /^ {0,11}([A-Z][a-z]+) (.*)$/.exec(plain);
      if (counts !== null) {
        const [, done, all, names = ''] = counts;
        progress.update(`${label}: ${done} of ${all}${names === '' ? '' : `, now ${names}`}`);
      } else if (status !== null && plain.indexOf(status[2]) === 13) {
        // A status line of cargo, whose first word is right-aligned in twelve columns. These states can take long:
        if (['Blocking', 'Downloading', 'Updating'].includes(status[1]))
          progress.update(`${label}: ${status[1].toLowerCase()} ${status[2]}`);
      } else if (plain !== '' || line.endsWith('\n')) {
        progress.print(line);
      }
    }
  };
}
