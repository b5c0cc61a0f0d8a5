/** What a machine without Rust or a C compiler gets: its own, from a server that stands in for the Rust project's, and clear words when not. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';

const run = promisify(execFile);
const module = (name: string): string => pathToFileURL(join(import.meta.dirname, '../../native', name)).href;

/** Does what rustup's installer does with these words, as far as anyone looks: a toolchain that tells its version, in RUSTUP_HOME. */
const INSTALLER = `#!/bin/sh
set -e
case "$*" in *--no-modify-path*--profile\\ minimal*) ;; *) exit 9;; esac
for version; do :; done
bin="$RUSTUP_HOME/toolchains/$version-$(uname -m)-unknown-linux-gnu/bin"
mkdir -p "$bin" "$CARGO_HOME"
printf '#!/bin/sh\\necho "cargo %s.0 (stand-in)"\\n' "$version" > "$bin/cargo"
chmod +x "$bin/cargo"
`;

type Machine = { readonly home: string; readonly env: NodeJS.ProcessEnv };

/** A home, and a PATH on which only `commands` are, beside the plainest of Unix. */
function machine(context: TestContext, commands: Readonly<Record<string, string>> = {}): Machine {
  const home = mkdtempSync(join(tmpdir(), 'openlake-home-'));
  context.after(() => rmSync(home, { recursive: true, force: true }));
  const bin = join(home, 'bin');
  mkdirSync(bin);
  for (const name of ['sh', 'mkdir', 'chmod', 'uname']) {
    const folder = ['/bin', '/usr/bin'].find((place) => readdirSync(place).includes(name)) as string;
    symlinkSync(join(folder, name), join(bin, name));
  }
  for (const [name, script] of Object.entries(commands)) writeFileSync(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return { home, env: { HOME: home, PATH: bin } };
}

/** Serves the installer, and counts how often it was fetched. `published`: its SHA-256 as the server tells it. */
async function distribution(context: TestContext, published = createHash('sha256').update(INSTALLER).digest('hex')) {
  const fetched: string[] = [];
  const server = createServer((request, response) => {
    fetched.push(request.url ?? '');
    response.end(request.url?.endsWith('.sha256') ? `${published} *rustup-init\n` : INSTALLER);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  context.after(() => server.close());
  return { fetched, root: `http://127.0.0.1:${(server.address() as AddressInfo).port}/rustup` };
}

/** Prepares a Rust as the build does, in a process of that machine; resolves with the first folder of the PATH that it gives. */
async function prepareRust({ home, env }: Machine, root: string): Promise<{ readonly path: string; readonly said: string }> {
  const code = `import { prepareRust } from '${module('rust-toolchain.mjs')}';
    const env = await prepareRust({ folder: process.env.HOME + '/tools', say: console.error });
    console.log(env.PATH);`;
  const words = ['--input-type=module', '--eval', code];
  const { stdout, stderr } = await run(process.execPath, words, { cwd: home, env: { ...env, RUSTUP_UPDATE_ROOT: root } });
  return { path: stdout.trim().split(delimiter)[0] as string, said: stderr };
}

test('a machine without Rust gets the version that Cargo.toml names, once, in a folder of its own', async (context) => {
  const [here, server] = [machine(context), await distribution(context)];
  const first = await prepareRust(here, server.root);
  assert.match(first.said, /Rust is not installed\. Installing it in .*tools\/rust/);
  assert.match(first.path, /tools\/rust\/rustup\/toolchains\/1\.\d+-.*\/bin$/);
  assert.deepEqual(await prepareRust(here, server.root), { path: first.path, said: '' });
  assert.equal(server.fetched.length, 2);
  assert.deepEqual(readdirSync(here.home).toSorted(), ['bin', 'tools']);
});

test('a Rust that is too old stays, and is not used; a newer one is', async (context) => {
  const server = await distribution(context);
  const old = await prepareRust(machine(context, { cargo: 'echo "cargo 1.80.1 (376290515 2024-07-16)"' }), server.root);
  assert.match(old.said, /the installed version is 1\.80\.1/);
  const newer = machine(context, { cargo: 'echo "cargo 2.0.0-nightly"' });
  assert.deepEqual(await prepareRust(newer, server.root), { path: newer.env['PATH'], said: '' });
});

test('an installer that is not what was published is not run', async (context) => {
  const [here, server] = [machine(context), await distribution(context, '0'.repeat(64))];
  await assert.rejects(prepareRust(here, server.root), /does not have the SHA-256[^]*Install Rust 1\.\d+ or newer yourself/);
});

test('without a C compiler, and with a registry that has none either, the words say what to install', async (context) => {
  const here = machine(context, { npm: 'echo "npm error network" >&2; exit 1' });
  const code = `import { prepareCompiler } from '${module('c-compiler.mjs')}';
    await prepareCompiler({ env: process.env, folder: process.env.HOME + '/tools', say: console.error });`;
  const tried = run(process.execPath, ['--input-type=module', '--eval', code], here);
  await assert.rejects(tried, /A C compiler is needed[^]*npm error network[^]*Install one with /);
});

test('a compiler that was fetched is not told to be lenient about warnings it does not know', async (context) => {
  const here = machine(context);
  const gcc = join(here.home, 'tools', 'gcc', 'gcc', 'bin');
  mkdirSync(gcc, { recursive: true });
  // Stands in for the old GCC: it makes a program unless it meets such a word.
  const script = '#!/bin/sh\ncase "$*" in *-Wno-error=*) exit 1 ;; esac\n';
  writeFileSync(join(gcc, 'x86_64-unknown-linux-gnu-gcc'), script, { mode: 0o755 });
  const code = `import { prepareCompiler } from '${module('c-compiler.mjs')}';
    import { execFileSync } from 'node:child_process';
    const env = await prepareCompiler({ env: process.env, folder: process.env.HOME + '/tools', say: console.error });
    execFileSync('cc', ['-O3', '-Wno-error=date-time', '-c', 'a file.c'], { env });`;
  assert.deepEqual(await run(process.execPath, ['--input-type=module', '--eval', code], here), { stdout: '', stderr: '' });
});
