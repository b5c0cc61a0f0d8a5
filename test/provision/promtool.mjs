/** Extracts promtool, which tests alerting rules, from Debian's package. Installing the package would start a server on this machine. */
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run } from '../../operator/local/prepare.mjs';
import { cache } from './cache.mjs';

const folder = join(cache, 'promtool');

/** Where `promtool` lies once this program ran. */
export const promtoolPath = join(folder, 'promtool');

function fetchPromtool() {
  if (existsSync(promtoolPath)) return;
  console.log("provision: promtool from Debian's package prometheus: tests the alerting rules");
  mkdirSync(folder, { recursive: true });
  const scratch = mkdtempSync(join(folder, 'package-'));
  try {
    // The list of packages may be older than the package.
    const fetch = 'apt-get download -qq -o APT::Sandbox::User=root prometheus';
    run('sh', ['-c', `cd "$0" && { ${fetch} || { apt-get update -qq && ${fetch}; }; }`, scratch]);
    const file = readdirSync(scratch).find((name) => name.endsWith('.deb'));
    run('dpkg-deb', ['--extract', join(scratch, file ?? ''), scratch]);
    copyFileSync(join(scratch, 'usr', 'bin', 'promtool'), join(scratch, 'promtool'));
    renameSync(join(scratch, 'promtool'), promtoolPath);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) fetchPromtool();
