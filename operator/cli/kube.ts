/** `openlake kube`, also `kubectl openlake`: inspects clusters on Kubernetes, opens their console, benchmarks them, enables teams, and replaces nodes. */
import { BENCHMARK_HELP, BENCHMARK_OPTIONS, type BenchmarkOptions, readBenchmarkOptions } from '../../node/benchmark/options.ts';
import { messageOf } from '../../node/text/message-of.ts';
import { ApiError, ConnectionError } from '../kube/errors.ts';
import { LocalError } from '../local/local-error.ts';
import { type Command, parseOptions, print, UsageError } from './command.ts';

const OPTIONS = {
  namespace: { type: 'string', short: 'n' },
  context: { type: 'string' },
  kubeconfig: { type: 'string' },
  file: { type: 'string', short: 'f' },
  'allow-zone-change': { type: 'boolean' },
  'powered-off': { type: 'boolean' },
  'dry-run': { type: 'boolean' },
  'adopt-buckets': { type: 'boolean' },
  'no-browser': { type: 'boolean' },
  ...BENCHMARK_OPTIONS,
} as const;

const NAMESPACE_NAME = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;

/** The positional arguments of a command, and the options that only it has. */
type Verb = { readonly positionals?: number; readonly optional?: number; readonly own: readonly (keyof typeof OPTIONS)[] };

const VERBS: ReadonlyMap<string, Verb> = new Map<string, Verb>([
  ['status', { optional: 1, own: ['json'] }],
  ['console', { optional: 1, own: ['no-browser'] }],
  ['bench', { optional: 1, own: Object.keys(BENCHMARK_OPTIONS) as (keyof typeof BENCHMARK_OPTIONS)[] }],
  ['plan', { own: ['file'] }],
  ['report', { positionals: 1, own: ['output'] }],
  ['enable', { positionals: 1, optional: 1, own: ['adopt-buckets', 'dry-run'] }],
  ['replace', { positionals: 2, own: ['allow-zone-change', 'powered-off', 'dry-run'] }],
]);

export const kube: Command = {
  name: 'kube',
  summary: 'manage clusters on Kubernetes (also `kubectl openlake`)',
  help: `Usage: kubectl openlake status [NAME] [--json]
       kubectl openlake console [NAME] [--no-browser]
       kubectl openlake bench [NAME] [OPTIONS]
       kubectl openlake plan --file FILE
       kubectl openlake report NAME [--output DIR]
       kubectl openlake enable TEAM [NAME] [--adopt-buckets] [--dry-run]
       kubectl openlake replace OLD NEW [--allow-zone-change] [--powered-off] [--dry-run]

Manages OpenLakeCluster resources. The same as \`openlake kube\`. All commands but bench, enable and replace are read-only.

  status   show problems, pools, members, erasure sets, healing, rebalancing, links, the paths that data took in the last
           15 minutes, and the busiest users and buckets, which need the cluster's Secret and port forwarding. With --json, the
           resource's status and the load; without NAME, a list. Exit code 1: a cluster is not Ready
  console  forward the web console and the S3 API to free ports on 127.0.0.1, and open a browser. Runs until Ctrl-C
  bench    measure the cluster with load from all of its nodes: throughput, IOPS at a p99 of 1 ms, CPU time, the slowest node,
           drive and link, and what limits each result. It takes about two minutes, slows other clients, and uses a temporary bucket
  plan     show what applying a resource would change, which pods it would restart and how much data would move, which paths
           its data would take, and whether its memory is enough. For the applied resource, show the progress of its move. Exit
           code 1: it would be rejected, or a move would not begin
  report   write a support bundle: the resource, Events, pods, nodes, recent logs and metrics. It contains node names,
           addresses and log content, but no Secrets and no values of environment variables
  enable   let the namespace TEAM have buckets and users: create it if necessary, make spec.allowedNamespaces admit it, and let
           the operator write its Secrets. Prints the Namespace and the RoleBinding as YAML
  replace  move the member on node OLD to node NEW, whose drives must be blank, and fence OLD. Sets spec.replacement.members
           and prints the entry; does not wait for the backfill

  -n, --namespace NAME  the namespace (default: the context's)
  --context NAME        the kubeconfig context (default: the current one)
  --kubeconfig FILE     the kubeconfig (default: $KUBECONFIG, then ~/.kube/config)
  --no-browser          print the console's URL without opening a browser
  -f, --file FILE       the resource as YAML; - reads standard input
  -o, --output DIR      for report, the directory to create (default: openlake-report-NAME)
  --adopt-buckets       confirm that TEAM gets the retained buckets of an earlier namespace with its name
  --allow-zone-change   accept a node in another zone than OLD
  --powered-off         confirm that OLD is powered off and stays off; required if one of its sets has no write quorum
  --dry-run             print what enable or replace would apply, without changing anything
  --help                show this help

Options of bench:

${BENCHMARK_HELP}
`,
  run: async (args) => {
    const [verb, ...rest] = args;
    const { values, positionals } = parseArguments(verb, rest);
    const [name, newNode = ''] = positionals;
    const benchmark = verb === 'bench' ? benchmarkOptions(values) : undefined;
    if (verb === 'enable' && !NAMESPACE_NAME.test(name ?? ''))
      throw new UsageError(`TEAM is '${name}': expected the name of a namespace, with up to 63 lowercase letters, digits and hyphens`);
    // Loaded on demand: the other commands need no Kubernetes library.
    const { connect } = await import('./kube/access.ts');
    const access = connect(values);
    try {
      if (verb === 'status')
        return await (await import('./kube/status.ts')).showStatus(access, { name, json: values.json === true, print });
      if (verb === 'console')
        return await (await import('./kube/console.ts')).forwardConsole(access, {
          name,
          opensBrowser: values['no-browser'] !== true,
          print,
        });
      if (benchmark !== undefined) return await (await import('./kube/bench.ts')).benchOnKubernetes(access, name, benchmark);
      if (verb === 'report')
        return await (await import('./kube/report.ts')).writeReport(access, { name: name ?? '', folder: values.output, print });
      if (verb === 'enable') {
        const flags = { dryRun: values['dry-run'] === true, adoptBuckets: values['adopt-buckets'] === true };
        const options = { team: name ?? '', name: positionals[1], ...flags, print };
        return await (await import('./kube/enable.ts')).enableNamespace(access, options);
      }
      if (verb === 'replace') {
        const flags = {
          allowZoneChange: values['allow-zone-change'] === true,
          poweredOff: values['powered-off'] === true,
          dryRun: values['dry-run'] === true,
        };
        return await (await import('./kube/replace.ts')).replaceNode(access, { oldNode: name ?? '', newNode, ...flags, print });
      }
      if (values.file === undefined) throw new UsageError('--file is required: expected the resource to plan');
      return await (await import('./kube/plan.ts')).showPlan(access, { file: values.file, print });
    } catch (error) {
      throw error instanceof ApiError || error instanceof ConnectionError ? new LocalError(error.message) : error;
    } finally {
      access.client.close();
    }
  },
};

function benchmarkOptions(values: Parameters<typeof readBenchmarkOptions>[0]): BenchmarkOptions {
  try {
    return readBenchmarkOptions(values);
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}

function parseArguments(verb: string | undefined, args: readonly string[]): ReturnType<typeof parseOptions<typeof OPTIONS>> {
  const expected = VERBS.get(verb ?? '');
  if (expected === undefined)
    throw new UsageError(
      `${verb === undefined ? 'no command' : `no command ${verb}`}: expected status, console, bench, plan, report, enable or replace`,
    );
  const parsed = parseOptions(args, { ...expected, options: OPTIONS });
  const foreign = [...VERBS.values()].flatMap(({ own }) => own).filter((option) => !expected.own.includes(option));
  const misplaced = foreign.find((option) => parsed.values[option] !== undefined);
  if (misplaced !== undefined) throw new UsageError(`--${misplaced}: ${verb} has no such option`);
  return parsed;
}
