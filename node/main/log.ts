/** The node's log: one line per event, with time, level, message and name=value fields. */

const LEVELS = ['error', 'warn', 'info', 'debug', 'trace'] as const;

export type LogLevel = (typeof LEVELS)[number];
export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;

export type Log = {
  /** Lines above this level are dropped. */
  setLevel(level: LogLevel): void;
  error(event: string, fields?: LogFields): void;
  warn(event: string, fields?: LogFields): void;
  info(event: string, fields?: LogFields): void;
  debug(event: string, fields?: LogFields): void;
};

/** A log that hands finished lines to `write` and takes the time from `wallMs`. */
export function createLog(options: {
  readonly level: LogLevel;
  readonly wallMs: () => number;
  readonly write: (line: string) => void;
}): Log {
  let limit = LEVELS.indexOf(options.level);
  const put = (level: LogLevel, event: string, fields: LogFields = {}): void => {
    if (LEVELS.indexOf(level) > limit) return;
    const rest = Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : [` ${name}=${show(value)}`]));
    options.write(`${new Date(options.wallMs()).toISOString()} ${level.padEnd(5)} ${oneLine(event)}${rest.join('')}\n`);
  };
  return {
    setLevel: (level) => {
      limit = LEVELS.indexOf(level);
    },
    error: (event, fields) => put('error', event, fields),
    warn: (event, fields) => put('warn', event, fields),
    info: (event, fields) => put('info', event, fields),
    debug: (event, fields) => put('debug', event, fields),
  };
}

function show(value: string | number | boolean): string {
  const text = String(value);
  return /^[\w.:/@+-]+$/.test(text) ? text : JSON.stringify(text);
}

/** A message that came with line breaks must not look like several events. */
function oneLine(text: string): string {
  return text.replace(/\s*[\r\n]+\s*/g, ' | ');
}
