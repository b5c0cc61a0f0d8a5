/** A real image registry (CNCF Distribution), without authentication. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { type Service, startService, waitForService } from '../kube/service.ts';
import { registryProgram } from '../provision/release-tools.mjs';

/** Resolves when it listens on `address`, which is HOST:PORT. `tls` has the paths of its files. */
export async function startRegistry(
  folder: string,
  { address, tls }: { readonly address: string; readonly tls?: { readonly certificate: string; readonly key: string } },
): Promise<Service> {
  const settings = join(folder, 'registry.yaml');
  const storage = { filesystem: { rootdirectory: join(folder, 'registry') } };
  writeFileSync(settings, stringify({ version: '0.1', storage, http: { addr: address, tls } }));
  const registry = startService('registry', { command: registryProgram, args: ['serve', settings], logFile: join(folder, 'registry.log') });
  await waitForService(registry, async () => readFileSync(registry.logFile, 'utf8').includes('listening on') || undefined);
  return registry;
}
