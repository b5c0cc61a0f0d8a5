/** What the process gives to its storage node. */
import type { NodeFiles } from '../config/node-files.ts';
import type { FirstFiles } from './first-files.ts';
import type { HostCluster } from './hosts/host-cluster.ts';
import type { Log } from './log.ts';

export type NodeOptions = {
  readonly first: FirstFiles;
  readonly version: string;
  readonly log: Log;
  /** S3, the admin API and the console answer at 127.0.0.1 too. */
  readonly loopback: boolean;
  /** Saves the applied files for the next start. Rejects if that fails. */
  readonly keep: (files: NodeFiles) => Promise<void>;
  /** Called when the node cannot continue, with the reason. */
  readonly onFatal: (reason: string) => void;
  /** Called when the node still serves, but needs a restart: to recover a data core, take a new incarnation or write off a set. */
  readonly onRestartNeeded: () => void;
  /** Called when the admin API requests a shutdown, or the pool of a host has left the cluster. */
  readonly onDrain: () => void;
  /** Only in a cluster without an operator: classifies blank disks, and follows the layout. */
  readonly hosts?: HostCluster | undefined;
};
