/** A console listener on 127.0.0.1 with a small bundle, and a configuration that the test can change. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { type HttpRequest, type HttpResponse, httpRequest } from '../../../node/client/http-request.ts';
import type { ConsoleTable } from '../../../node/config/console.ts';
import type { ConsoleSource } from '../../../node/console/server.ts';
import { ConsoleListener } from '../../../node/main/listeners/console-listener.ts';
import { createLog } from '../../../node/main/log.ts';
import { reservePort } from '../../support/ports.ts';
import { eventually } from '../../support/wait.ts';
import { sampleConfig } from '../config/sample-config.ts';
import { temporaryFolder } from '../engine/node-process.ts';

export const SCRIPT = 'console.log("é");';

export async function consolePort(table: ConsoleTable = {}, more: Partial<ConsoleSource> = {}) {
  const [folder, port, base] = [temporaryFolder(), await reservePort(), sampleConfig()];
  const bundleFile = join(folder.path, 'bundle.json');
  const config = { ...base, listen: { ...base.listen, s3: '127.0.0.1:9000' }, console: { port, ...table } };
  const lines: string[] = [];
  const source: ConsoleSource = {
    version: '1.2.3',
    config: () => config,
    s3Tls: () => undefined,
    readiness: () => ({ ready: true, reason: '' }),
    provider: () => Promise.resolve(undefined),
    ...more,
  };
  const log = createLog({ level: 'debug', wallMs: () => 0, write: (line) => lines.push(line) });
  const listener = new ConsoleListener(source, { loopback: false, log, bundleFile });
  listener.start();
  await eventually(() => lines.length > 0);
  const url = `http://127.0.0.1:${port}`;
  return {
    url,
    config,
    lines,
    build(): void {
      const gzipped = { '/assets/main-1.js': gzipSync(SCRIPT).toString('base64') };
      writeFileSync(bundleFile, JSON.stringify({ script: '/assets/main-1.js', style: '/assets/a.css', icon: '/assets/a.svg', gzipped }));
    },
    get: (path: string, request?: HttpRequest): Promise<HttpResponse> => httpRequest(`${url}${path}`, request),
    post: (path: string, body: object): Promise<HttpResponse> =>
      httpRequest(`${url}${path}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }),
    [Symbol.dispose](): void {
      listener.close();
      folder[Symbol.dispose]();
    },
  };
}
