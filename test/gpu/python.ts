/** The Python of a run: checks that it has a GPU, and runs it with the package and without the user's credentials. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../architecture/sources.ts';
import { cancellation, type Environment } from '../bench/processes.ts';
import { packagePython } from '../provision/python-package.mjs';
import { frameworksFolder } from '../provision/training-frameworks.mjs';
import { testEnvironment } from '../runner/isolation.ts';
import { type Installation, isPacked, provision } from './installation.ts';
import type { SharedOptions } from './options.ts';

export type Python = {
  readonly program: string;
  readonly device: 'cuda:0' | 'cpu';
  readonly description: string;
  /** Its own `sys.path`. */
  readonly folders: readonly string[];
};

const PROBE = `
import importlib.util, json, os, platform, sys
if importlib.util.find_spec("torch") is None:
    sys.exit("has no PyTorch")
import torch
if torch.__version__ < (2, 11):
    sys.exit(f"has PyTorch {torch.__version__}")
on_gpu = sys.argv[1] != "cpu"
if on_gpu and not (torch.version.cuda and torch.cuda.is_available()):
    sys.exit(f"has PyTorch {torch.__version__}, which finds no CUDA GPU")
device = torch.cuda.get_device_name(0) if on_gpu else "Rehearsal on the CPU"
description = f"{device}, {len(os.sched_getaffinity(0))} cores, Python {platform.python_version()}, PyTorch {torch.__version__}"
print(json.dumps({"description": description, "folders": [folder for folder in sys.path if folder]}))
`;

/** Throws unless it is suitable. Builds nothing, except that a rehearsal installs the Python of the test suite. */
export function findPython({ python, rehearse }: SharedOptions): Python {
  const isOfSuite = rehearse && python === undefined && !isPacked;
  if (isOfSuite && !existsSync(join(frameworksFolder, 'ready'))) provision('training frameworks');
  const program = python ?? (isOfSuite ? packagePython : 'python3');
  const device = rehearse ? 'cpu' : 'cuda:0';
  const probe = spawnSync(program, ['-c', PROBE, device], { encoding: 'utf8' });
  if (probe.status !== 0) {
    const lastLine = probe.error?.message ?? probe.stderr.trim().split('\n').at(-1) ?? '';
    const problem = lastLine.startsWith('has ') ? lastLine : `failed (${lastLine})`;
    const remedy = rehearse ? '' : ' with a CUDA GPU. Without a GPU, --rehearse runs the same code on the CPU';
    throw new Error(`${program} ${problem}: --python must have PyTorch 2.11 or newer${remedy}.`);
  }
  const { description, folders } = JSON.parse(probe.stdout.trim().split('\n').at(-1) ?? '') as Pick<Python, 'description' | 'folders'>;
  return { program, device, description, folders: isOfSuite ? [frameworksFolder, ...folders] : folders };
}

/** `folder` is the run's own, and `helpers` are further folders with modules. */
export function pythonEnvironment(python: Python, installed: Installation, folder: string, ...helpers: readonly string[]): Environment {
  // The added libraries come last, so that they replace none that the machine's other packages depend on.
  const folders = [installed.package, ...helpers, installed.streamer, ...python.folders, installed.libraries];
  return {
    ...testEnvironment(process.env),
    PYTHONPATH: folders.join(':'),
    PYTHONUNBUFFERED: '1',
    // The content of native/ decides what a checkout compiles.
    ...(isPacked ? {} : { PYTHONDONTWRITEBYTECODE: '1' }),
    HF_HOME: join(folder, 'huggingface'),
    HF_HUB_OFFLINE: '1',
    HF_HUB_DISABLE_TELEMETRY: '1',
  };
}

/** Runs it with this process's output, and returns its exit code or signal. It has ended when this returns or throws. */
export async function runPython(python: Python, words: readonly string[], env: Environment, limitSeconds = 0): Promise<number | string> {
  cancellation.signal.throwIfAborted();
  const child = spawn(python.program, words, { cwd: root, env, stdio: 'inherit', timeout: limitSeconds * 1000, killSignal: 'SIGKILL' });
  const kill = (): void => void child.kill('SIGKILL');
  cancellation.signal.addEventListener('abort', kill);
  await once(child, 'exit').finally(() => cancellation.signal.removeEventListener('abort', kill));
  cancellation.signal.throwIfAborted();
  return child.exitCode ?? child.signalCode ?? 1;
}
