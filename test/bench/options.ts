/** The command line of `npm run bench`. Pure. */
import { parseArgs } from 'node:util';
import { numberOption } from '../../node/text/option-values.ts';
import type { Selection } from './selection.ts';
import { MINIMUM_KEYS, type Scale } from './workloads.ts';

export const NEEDED_DISK_GIB = 30;

export const HELP = `Usage: npm run bench -- [OPTIONS]

Measures the server CPU time per request or MiB of four OpenLake nodes and four MinIO servers, with one drive each and 2 + 2.
The rows that --only '12 + 4' selects have eight of each, with two drives. All servers share one CPU and the client has another.
The stores alternate in each round, and figures are medians of the rounds. In the tables client, main and production, a short
round warms each store up first.

  --headline         the rows of the README: eight loads on 12 + 4 with TLS, 12 + 4 and 2 + 2, without the floors, as the
                     medians and ranges of all rounds
  --runs N           repeat everything on new servers, and print the medians and ranges of the runs as Markdown (default: 1)
  --only TEXT        a table (client, main, production, further, protection, cache, linked, extra), a row, or else all rows that
                     contain TEXT; repeatable (default: all tables but extra)
  --list             print the selected rows and exit
  --seconds N        length of a round; half of it in the tables protection, cache and linked (default: 3)
  --requests N       a round of small requests from the Go SDK also lasts until this many are done (default: 2000)
  --rounds N         rounds per row (default: 3 in the tables client, main and production, otherwise 2)
  --pairs N          rounds of a row that alternates with its baseline (default: as in the table main)
  --quick            one round of 1 s with any number of requests, and smaller data sets
  --minutes N        time limit of all runs; rows that it cuts off are reported (default: 90)
  --fill-seconds N   time limit for writing one data set (default: 90)
  --keys N           keys in the listed bucket (default: ${MINIMUM_KEYS})
  --peer-keys N      the same for MinIO, whose pages are as full with fewer keys (default: ${MINIMUM_KEYS})
  --no-peer          measure only OpenLake, without MinIO and the floors
  --floors           measure the floors even with --no-peer or --headline
  --no-four          one server per store, with all the drives
  --no-sha           repeat the rows of large objects without the CPU's SHA instructions
  --addon FILE       also measure a cluster that runs another build of native/openlake.node, or another checkout's node/main.ts,
                     such as the previous release's, and print the median and range of the ratios of neighboring rounds
  --addon-python DIR that cluster's Python client: a directory for PYTHONPATH (default: this checkout's)
  --chart FILE       write the main ratios of large objects, with their ranges, as an SVG chart
  --markdown FILE    write all tables as Markdown
  --json             print JSON at the end; rows then go to standard error

Drives are directories in $TMPDIR, which needs ${NEEDED_DISK_GIB} GiB, and more with further rounds.
Exit codes: 0 success, 1 a row failed or was cut off, 2 usage error.`;

export type Options = Selection &
  Scale & {
    readonly help: boolean;
    readonly list: boolean;
    readonly runs: number;
    readonly seconds: number;
    readonly minRequests: number;
    readonly rounds: { readonly main: number; readonly pairs: number; readonly others: number };
    readonly minutes: number;
    readonly fillSeconds: number;
    readonly peerKeys: number;
    readonly peer: boolean;
    readonly floors: boolean;
    readonly addon: string | undefined;
    readonly addonPython: string | undefined;
    readonly chart: string | undefined;
    readonly markdown: string | undefined;
    readonly json: boolean;
  };

const FLAG = { type: 'boolean', default: false } as const;
const TEXT = { type: 'string' } as const;

function positive(option: string, text: string): number {
  const number = Number(text);
  if (!(number > 0 && number <= 10_000)) throw new Error(`${option} is '${text}': expected a number above 0, up to 10000`);
  return number;
}

/** Throws an Error that names the invalid option. */
export function parseOptions(words: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...words],
    options: {
      help: { ...FLAG, short: 'h' },
      only: { ...TEXT, multiple: true },
      headline: FLAG,
      runs: TEXT,
      list: FLAG,
      seconds: TEXT,
      requests: TEXT,
      rounds: TEXT,
      pairs: TEXT,
      quick: FLAG,
      minutes: TEXT,
      'fill-seconds': TEXT,
      keys: TEXT,
      'peer-keys': TEXT,
      'no-peer': FLAG,
      floors: FLAG,
      'no-four': FLAG,
      'no-sha': FLAG,
      addon: TEXT,
      'addon-python': TEXT,
      chart: TEXT,
      markdown: TEXT,
      json: FLAG,
    },
  });
  const { help, list, headline, quick, addon, chart, markdown, json } = values;
  if (chart !== undefined && values['no-peer']) throw new Error('--chart cannot be combined with --no-peer: it shows ratios to MinIO');
  const addonPython = values['addon-python'];
  if (addonPython !== undefined && addon === undefined) throw new Error('--addon-python needs --addon: it is the client of that build');
  const rounds = values.rounds === undefined ? (quick ? 1 : undefined) : numberOption('--rounds', values.rounds, 1);
  return {
    help,
    list,
    headline,
    runs: numberOption('--runs', values.runs ?? '1', 1),
    only: values.only ?? [],
    quick,
    seconds: positive('--seconds', values.seconds ?? (quick ? '1' : '3')),
    minRequests: numberOption('--requests', values.requests ?? (quick ? '0' : '2000')),
    rounds: { main: rounds ?? 3, pairs: Math.max(1, numberOption('--pairs', values.pairs ?? String(rounds ?? 3), 0)), others: rounds ?? 2 },
    minutes: positive('--minutes', values.minutes ?? '90'),
    fillSeconds: positive('--fill-seconds', values['fill-seconds'] ?? '90'),
    keys: numberOption('--keys', values.keys ?? String(MINIMUM_KEYS), MINIMUM_KEYS),
    peerKeys: numberOption('--peer-keys', values['peer-keys'] ?? String(MINIMUM_KEYS), MINIMUM_KEYS),
    peer: !values['no-peer'],
    floors: values.floors || !(values['no-peer'] || headline),
    oneNode: values['no-four'],
    withoutSha: values['no-sha'],
    addon,
    addonPython,
    chart,
    markdown,
    json,
  };
}
