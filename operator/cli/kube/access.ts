/** Chooses API server and namespace as kubectl does. */

import { existsSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { KubeConfig } from '@kubernetes/client-node';
import { messageOf } from '../../../node/text/message-of.ts';
import { createClient, type KubeClient } from '../../kube/client.ts';
import { loadKubeconfig, readKubeconfig } from '../../kube/kubeconfig.ts';
import { LocalError } from '../../local/local-error.ts';

export type Access = { readonly client: KubeClient; readonly config: KubeConfig; readonly namespace: string };

/** Throws LocalError if there is no kubeconfig, or no such context in it. */
export function connect(options: {
  readonly namespace?: string | undefined;
  readonly context?: string | undefined;
  readonly kubeconfig?: string | undefined;
}): Access {
  const config = new KubeConfig();
  const named = options.kubeconfig ?? process.env['KUBECONFIG'];
  const preset = path.join(homedir(), '.kube', 'config');
  // Without a kubeconfig, the library would fall back to an unauthenticated server on localhost.
  if (named === undefined && !existsSync(preset))
    throw new LocalError('There is no kubeconfig: expected ~/.kube/config, KUBECONFIG or --kubeconfig FILE');
  try {
    if (options.kubeconfig === undefined) {
      // The library reads and merges these files, but would not name a pasted character.
      const files = (named || preset).split(path.delimiter).filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile());
      for (const file of files) readKubeconfig(file);
      config.loadFromDefault();
    } else loadKubeconfig(config, options.kubeconfig);
  } catch (error) {
    throw new LocalError(`Cannot read the kubeconfig${named === undefined ? '' : ` ${named}`}: ${messageOf(error)}`);
  }
  if (options.context !== undefined) {
    const known = config.getContexts().map((context) => context.name);
    if (!known.includes(options.context)) throw new LocalError(`--context ${options.context}: expected one of ${known.join(', ')}`);
    config.setCurrentContext(options.context);
  }
  if (config.getCurrentCluster() === null) throw new LocalError('The kubeconfig has no current context: expected --context NAME');
  const namespace = options.namespace ?? config.getContextObject(config.getCurrentContext())?.namespace ?? 'default';
  return { client: createClient(config), config, namespace };
}
