/**
 * The data directory of a local cluster.
 *
 *     DIR/env             credentials and endpoint for S3 clients, to be sourced (0600)
 *     DIR/ca-bundle.crt   with a private CA: that CA and the machine's roots, which DIR/env names
 *     DIR/secrets.json    cluster id, peer secret, admin token, root keys; generated once (0600)
 *     DIR/secrets/NAME/   the Secret NAME that the resource references, with a file for each key; by the user, or from the resource's file
 *     DIR/state.json      what stays between starts: resource, members, layout; and the processes that run
 *     DIR/supervisor.pid  lock: one supervisor per directory
 *     DIR/supervisor.log  what the supervisor prints when it runs in the background
 *     DIR/NODE/config/    the mounted Secret: NODE.toml (0600) and the files that it names
 *     DIR/NODE/drives/    what the pod sees as the parent of its drives
 *     DIR/NODE/state/     what the node keeps for its next start
 *     DIR/NODE/log        what the node prints
 */
import path from 'node:path';

export type NodePaths = { readonly root: string; readonly config: string; readonly drives: string; readonly log: string };

export type DataPaths = {
  readonly root: string;
  readonly env: string;
  readonly caBundle: string;
  readonly secrets: string;
  readonly secret: (name: string) => string;
  readonly state: string;
  readonly lock: string;
  readonly supervisorLog: string;
  readonly node: (name: string) => NodePaths;
};

/** Reserved names in the data directory, which nodes cannot use. */
export const OWN_NAMES: readonly string[] = [
  'env',
  'ca-bundle.crt',
  'secrets',
  'secrets.json',
  'state.json',
  'supervisor.pid',
  'supervisor.log',
];

/** All paths are absolute. */
export function dataPaths(directory: string): DataPaths {
  const root = path.resolve(directory);
  return {
    root,
    env: path.join(root, 'env'),
    caBundle: path.join(root, 'ca-bundle.crt'),
    secrets: path.join(root, 'secrets.json'),
    secret: (name) => path.join(root, 'secrets', name),
    state: path.join(root, 'state.json'),
    lock: path.join(root, 'supervisor.pid'),
    supervisorLog: path.join(root, 'supervisor.log'),
    node: (name) => {
      const folder = path.join(root, name);
      return { root: folder, config: path.join(folder, 'config'), drives: path.join(folder, 'drives'), log: path.join(folder, 'log') };
    },
  };
}
