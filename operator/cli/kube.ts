/** `openlake kube`, also `kubectl openlake`: read-only inspection of clusters on Kubernetes. */
import { ApiError, ConnectionError } from '../kube/errors.ts';
import { LocalError } from '../local/local-error.ts';
import { type Command, parseOptions, print, requireKubernetesClient, UsageError } from './command.ts';

const OPTIONS = {
  namespace: { type: 'string', short: 'n' },
  context: { type: 'string' },
  kubeconfig: { type: 'string' },
  file: { type: 'string', short: 'f' },
  output: { type: 'string', short: 'o' },
} as const;

export const kube: Command = {
  name: 'kube',
  summary: 'inspect clusters on Kubernetes (also `kubectl openlake`)',
  help: `Usage: kubectl openlake status [NAME]
       kubectl openlake plan --file FILE
       kubectl openlake report NAME [--output DIR]

Inspects OpenLakeCluster resources. The same as \`openlake kube\`. All commands are read-only.

  status   show problems, members, erasure sets and healing progress. Exit code 1: a cluster is not Ready
  plan     show what applying a resource would change and which pods it would restart. Exit code 1: it would be rejected
  report   write a support bundle: the resource, Events, pods, nodes, recent logs and metrics. It contains node names,
           addresses and log content, but no Secrets and no values of environment variables

  -n, --namespace NAME  the namespace (default: the context's)
  --context NAME        the kubeconfig context (default: the current one)
  --kubeconfig FILE     the kubeconfig (default: $KUBECONFIG, then ~/.kube/config)
  -f, --file FILE       the resource as YAML; - reads standard input
  -o, --output DIR      the directory to create (default: openlake-report-NAME)
  --help                show this help
`,
  run: async (args) => {
    const [verb, ...rest] = args;
    if (verb !== 'status' && verb !== 'plan' && verb !== 'report')
      throw new UsageError(`${verb === undefined ? 'no command' : `no command ${verb}`}: expected status, plan or report`);
    const { values, positionals } = parseOptions(rest, {
      options: OPTIONS,
      positionals: verb === 'report' ? 1 : 0,
      optional: verb === 'status' ? 1 : 0,
    });
    const [name] = positionals;
    const misplaced =
      (verb !== 'plan' && values.file !== undefined && '--file') || (verb !== 'report' && values.output !== undefined && '--output');
    if (misplaced) throw new UsageError(`${misplaced}: ${verb} has no such option`);
    requireKubernetesClient();
    // Loaded on demand: the other commands need no Kubernetes library.
    const { connect } = await import('./kube/access.ts');
    const access = connect(values);
    try {
      if (verb === 'status') return await (await import('./kube/status.ts')).showStatus(access, { name, print });
      if (verb === 'report')
        return await (await import('./kube/report.ts')).writeReport(access, { name: name ?? '', folder: values.output, print });
      if (values.file === undefined) throw new UsageError('--file is required: expected the resource to plan');
      return await (await import('./kube/plan.ts')).showPlan(access, { file: values.file, print });
    } catch (error) {
      throw error instanceof ApiError || error instanceof ConnectionError ? new LocalError(error.message) : error;
    } finally {
      access.client.close();
    }
  },
};
