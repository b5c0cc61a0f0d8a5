/** Loads a node's file for a command. The layout of hosts comes from the hosts, because their state files may be unreadable to the user. */
import { readConfigText } from '../config/file.ts';
import type { HostWishes } from '../config/host/pools.ts';
import { ConfigError, parseNodeConfig } from '../config/load.ts';
import type { NodeConfig } from '../config/schema.ts';
import { askHost, knownHosts, newestRecord } from '../main/hosts/other-hosts.ts';

/** `wishes` is absent if an operator wrote the file. */
export async function loadRunningConfig(file: string): Promise<{ readonly config: NodeConfig; readonly wishes?: HostWishes | undefined }> {
  const text = readConfigText(file);
  const alone = parseNodeConfig(text);
  if (alone.kind === 'invalid') throw new ConfigError(file, alone.problems);
  const { config, wishes } = alone;
  if (wishes === undefined) return { config };
  const answers = await Promise.all(knownHosts(config, wishes).map((host) => askHost(config, host, wishes)));
  const record = newestRecord(answers);
  if (record === undefined) throw new Error(`no host of a fully formed cluster answers: ${answers[0]?.problem || 'it is still forming'}`);
  const parsed = parseNodeConfig(text, record);
  if (parsed.kind === 'invalid') throw new ConfigError(file, parsed.problems);
  return parsed;
}
