/** A real Vault in development mode on a free port of this machine, with a transit engine. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { vaultPath } from '../../provision/vault.mjs';
import { reservePort } from '../../support/ports.ts';

export const ROOT_TOKEN = 'root-of-the-test';
/** Why there is no Vault; undefined if there is one. */
export const noVault: string | undefined = existsSync(vaultPath) ? undefined : 'Vault is not installed: node test/provision/vault.mjs';

export type VaultServer = AsyncDisposable & {
  readonly address: string;
  /** A request as its owner; the answer's JSON. */
  readonly call: (method: string, path: string, body?: object) => Promise<Readonly<Record<string, unknown>>>;
};

export async function startVault(): Promise<VaultServer> {
  const home = mkdtempSync(join(tmpdir(), 'openlake-vault-'));
  const listen = `127.0.0.1:${await reservePort()}`;
  const options = [`-dev-root-token-id=${ROOT_TOKEN}`, `-dev-listen-address=${listen}`, '-dev-no-store-token'];
  const child = spawn(vaultPath, ['server', '-dev', ...options], { env: { HOME: home }, stdio: 'ignore' });
  const ended = once(child, 'exit');
  const address = `http://${listen}`;
  const call: VaultServer['call'] = async (method, path, body) => {
    const reply = await fetch(`${address}/v1/${path}`, {
      method,
      headers: { 'x-vault-token': ROOT_TOKEN },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await reply.text();
    if (!reply.ok) throw new Error(`${method} ${path} answers ${reply.status}: ${text}`);
    return text === '' ? {} : (JSON.parse(text) as Readonly<Record<string, unknown>>);
  };
  const isUp = async (): Promise<boolean> =>
    await call('GET', 'sys/health').then(
      () => true,
      () => false,
    );
  while (child.exitCode === null && !(await isUp())) await new Promise((resolve) => setTimeout(resolve, 50));
  if (child.exitCode !== null) throw new Error(`Vault ended with ${child.exitCode}`);
  await call('POST', 'sys/mounts/transit', { type: 'transit' });
  return {
    address,
    call,
    [Symbol.asyncDispose]: async () => {
      child.kill();
      await ended;
      rmSync(home, { recursive: true, force: true });
    },
  };
}
