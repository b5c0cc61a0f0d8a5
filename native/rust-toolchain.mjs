/**
 * Finds the Rust that compiles the data plane, and installs it where the machine has none or too old a one.
 *
 * The system's Rust is preferred. Otherwise rustup installs the version that Cargo.toml requires into a separate folder: PATH, settings and
 * any other Rust of the machine stay as they are, and deleting the folder undoes it. RUSTUP_UPDATE_ROOT and RUSTUP_DIST_SERVER name
 * another server than the Rust project's, as they do for rustup itself.
 */
import { execFile, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { homedir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { withProgress } from './progress.mjs';

const workspace = dirname(fileURLToPath(import.meta.url));
const run = promisify(execFile);

/** The version that Cargo.toml asks for, such as 1.100. */
function wantedVersion() {
  return /^rust-version = "([\d.]+)"/m.exec(readFileSync(join(workspace, 'Cargo.toml'), 'utf8'))[1];
}

function isAtLeast(version, wanted) {
  const [have, want] = [version, wanted].map((text) => text.split('.').map(Number));
  return have[0] > want[0] || (have[0] === want[0] && have[1] >= want[1]);
}

/** The version of the cargo that `env` finds, undefined if there is none that runs. A missing toolchain must not be installed by asking. */
function cargoVersion(env) {
  const asked = spawnSync('cargo', ['--version'], { cwd: workspace, env: { ...env, RUSTUP_AUTO_INSTALL: '0' }, encoding: 'utf8' });
  return asked.status === 0 ? /^cargo ([\d.]+)/.exec(asked.stdout)?.[1] : undefined;
}

/** The name that the Rust project gives this platform; undefined where its toolchain could not link a Node module. */
function platformName() {
  const architecture = { x64: 'x86_64', arm64: 'aarch64' }[process.arch];
  const system = { linux: 'unknown-linux-gnu', darwin: 'apple-darwin' }[process.platform];
  const hasOtherLibc = process.platform === 'linux' && process.report.getReport().header.glibcVersionRuntime === undefined;
  return architecture === undefined || system === undefined || hasOtherLibc ? undefined : `${architecture}-${system}`;
}

async function download(url) {
  http.setGlobalProxyFromEnv();
  const answer = await fetch(url).catch((error) => {
    throw new Error(`${url} cannot be reached: ${error.cause?.message ?? error.message}`);
  });
  if (!answer.ok) throw new Error(`${url} returned HTTP ${answer.status}`);
  return Buffer.from(await answer.arrayBuffer());
}

/** Fetches rustup's installer into `folder` and checks it against the SHA-256 that is published with it. */
async function fetchInstaller(folder, platform) {
  const root = process.env.RUSTUP_UPDATE_ROOT ?? 'https://static.rust-lang.org/rustup';
  const url = `${root}/dist/${platform}/rustup-init`;
  const [program, published] = await Promise.all([download(url), download(`${url}.sha256`)]);
  const hash = createHash('sha256').update(program).digest('hex');
  if (published.toString().trim().split(/\s/)[0] !== hash) throw new Error(`${url} does not have the SHA-256 published in ${url}.sha256`);
  const file = join(folder, 'rustup-init');
  writeFileSync(file, program, { mode: 0o755 });
  return file;
}

/** Installs `version` below `folder`, with nothing but the compiler, the standard library and cargo. */
async function install({ folder, version, platform }) {
  mkdirSync(folder, { recursive: true });
  const installer = await fetchInstaller(folder, platform);
  const env = {
    ...process.env,
    RUSTUP_HOME: join(folder, 'rustup'),
    CARGO_HOME: join(folder, 'cargo'),
    RUSTUP_INIT_SKIP_PATH_CHECK: 'yes',
    RUSTUP_TOOLCHAIN: undefined,
  };
  const args = ['-y', '--no-modify-path', '--profile', 'minimal', '--default-host', platform, '--default-toolchain', version];
  try {
    await run(installer, args, { env, maxBuffer: 1 << 26 });
  } catch (error) {
    throw new Error(`rustup could not install Rust ${version}:\n${error.stderr || error.message}`, { cause: error });
  } finally {
    rmSync(installer, { force: true });
  }
}

/**
 * An environment in which `cargo` is one that compiles this workspace.
 * @param {{ folder: string, say: (text: string) => void }} options `folder`: where a Rust of our own goes
 * @returns {Promise<NodeJS.ProcessEnv>}
 */
export async function prepareRust({ folder, say }) {
  const wanted = wantedVersion();
  const found = cargoVersion(process.env);
  if (found !== undefined && isAtLeast(found, wanted)) return process.env;
  const platform = platformName();
  const lack = found === undefined ? 'Rust is not installed' : `the installed version is ${found}`;
  if (platform === undefined) {
    throw new Error(`The data plane needs Rust ${wanted} or newer, but ${lack}: install it with this system's packages.`);
  }
  const own = join(folder, 'rust');
  const bin = join(own, 'rustup', 'toolchains', `${wanted}-${platform}`, 'bin');
  const env = { ...process.env, PATH: `${bin}${delimiter}${process.env.PATH ?? ''}`, RUSTUP_TOOLCHAIN: undefined };
  // An existing CARGO_HOME is kept, as it may configure a mirror or a proxy.
  if (process.env.CARGO_HOME === undefined && !existsSync(join(homedir(), '.cargo'))) env.CARGO_HOME = join(own, 'cargo');
  if (!existsSync(join(bin, 'cargo'))) {
    say(`The data plane needs Rust ${wanted} or newer, but ${lack}. Installing it in ${own}; nothing else is changed.`);
    await withProgress(`installing Rust ${wanted}`, () => install({ folder: own, version: wanted, platform })).catch((error) => {
      throw new Error(`${error.message}\nInstall Rust ${wanted} or newer yourself (https://rustup.rs), then run this again.`, {
        cause: error,
      });
    });
    if (cargoVersion(env) === undefined) throw new Error(`Rust was installed in ${own}, but its cargo does not run.`);
  }
  return env;
}
