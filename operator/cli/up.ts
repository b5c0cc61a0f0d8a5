/** `openlake up`: runs a cluster as local processes. */
import path from 'node:path';
import { applicationRoot, installationRoot, programFile } from '../../node/runtime/installation.ts';
import { applyResource } from '../local/apply-resource.ts';
import { runInBackground } from '../local/background.ts';
import { lockHolder } from '../local/directory/lock.ts';
import { dataPaths } from '../local/directory/paths.ts';
import { readState } from '../local/directory/state-file.ts';
import { explainSystemError } from '../local/local-error.ts';
import { joinDocuments, readOtherDocuments } from '../local/resource/other-documents.ts';
import { readDocument } from '../local/resource/read-resource.ts';
import { checkStart } from '../local/start/check-start.ts';
import { runCluster } from '../local/supervisor.ts';
import { type Command, DATA_OPTION, parseOptions, print } from './command.ts';
import { provideDataPlane } from './data-plane.ts';

const minimal = path.join(installationRoot, 'crds/examples/minimal.yaml');

export const up: Command = {
  name: 'up',
  summary: 'run a cluster as local processes',
  help: `Usage: openlake up [--file FILE] [--data DIR] [--detach]

Runs an OpenLakeCluster resource as local processes: the same pods that Kubernetes would run. Nodes listen on 127.0.0.x
(on macOS: on 127.0.0.1, each with its own ports). The first start creates DIR with credentials, configuration and drives;
later starts reuse it. Ctrl-C stops the cluster.

To expand or shrink the cluster, append a pool to the file or set \`decommission: true\` on one, and run this command again. If the
cluster is running, the command applies the changes to spec.pools, spec.rebalance and spec.remotes, and returns. Other changes need
a restart. The Secrets of spec.remotes are further documents of the file; DIR keeps them for later starts.

  -f, --file FILE  the resource as YAML (default: the one stored in DIR, or crds/examples/minimal.yaml); - reads standard input
  --data DIR       the data directory (default: .openlake)
  --detach         run in the background and return once the cluster is ready; \`openlake down\` stops it
  --help           show this help
`,
  run: async (args) => {
    const options = {
      ...DATA_OPTION,
      file: { type: 'string', short: 'f' },
      detach: { type: 'boolean', default: false },
      background: { type: 'boolean', default: false },
      named: { type: 'string' },
    } as const;
    const { values } = parseOptions(args, { options });
    const paths = dataPaths(values.data);
    const file = values.file ?? (readState(paths) === undefined ? minimal : undefined);
    const source = file === undefined ? undefined : readDocument(file);
    if (source !== undefined && values.file !== undefined && !values.background && lockHolder(paths) !== undefined) {
      print(await applyResource(paths, source));
      return 0;
    }
    const { buckets, secrets, notes } = readOtherDocuments(source);
    for (const note of notes) print(`note: ${note}`);
    const start = {
      buckets,
      resource: source === undefined ? undefined : { ...source, name: values.named ?? source.name },
      // Tests replace the node by another program.
      applicationRoot: process.env['OPENLAKE_APPLICATION_ROOT'] ?? applicationRoot,
      nodeBinary: process.execPath,
    };
    try {
      await provideDataPlane(() => checkStart(paths, start));
      if (values.detach) {
        const main = path.join(applicationRoot, programFile('operator/cli/main.ts'));
        const resource = source === undefined ? [] : ['--file', '-', '--named', source.name];
        await runInBackground(paths, {
          command: [process.execPath, main, 'up', '--background', '--data', paths.root, ...resource],
          input: source === undefined ? '' : JSON.stringify(joinDocuments(source, { buckets, secrets })),
          check: () => checkStart(paths, start),
          print,
        });
        return 0;
      }
      await runCluster(paths, {
        ...start,
        print,
        stop: stopSignal(),
        background: values.background,
        // Notifies `openlake up --detach`, which started this process, that the cluster is ready.
        onReady: () => process.send?.('ready'),
      });
      return 0;
    } catch (error) {
      throw explainSystemError(error, `Cannot run a cluster in ${paths.root}`);
    }
  },
};

/** Aborted by the first SIGINT, SIGTERM or SIGHUP. Later signals are ignored: nodes are killed after their grace period anyway. */
function stopSignal(): AbortSignal {
  const controller = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => controller.abort());
  return controller.signal;
}
