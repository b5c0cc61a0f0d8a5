/** The test runner: results, the limit on cores, phases, isolation and `--failed`, with jobs that are real processes. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { after, test } from 'node:test';
import { setImmediate as nextTick } from 'node:timers/promises';
import { root } from '../architecture/sources.ts';
import { nodeTest } from '../stages.ts';
import { readDurationsSeconds, saveDurations } from './durations.ts';
import { type Execution, execute } from './execute.ts';
import { createRunFolder, saveRun, unfinishedJobs } from './history.ts';
import { findIsolation, testEnvironment, withNice } from './isolation.ts';
import { type Job, type Result, withoutRun } from './job.ts';
import { type Phases, runPhases } from './phases.ts';
import { failureLogs, isSuccess, repeatCommand, summary } from './report.ts';
import { runWithinCores } from './schedule.ts';

const folder = mkdtempSync(join(tmpdir(), 'openlake-runner-'));
after(() => rmSync(folder, { recursive: true }));

const job = (name: string, more: Partial<Job> = {}): Job => ({ name, stage: 'stage', suite: 'quick', command: ['true'], ...more });

let logs = 0;
function run(command: readonly string[], more: Partial<Execution> = {}): Promise<Result> {
  const environment = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const log = join(folder, `${(logs += 1)}.log`);
  return execute(job('job', { command }), { log, prefix: [], environment, signal: new AbortController().signal, ...more });
}

/** Runs the phases without processes; `failing` names the jobs that fail. */
async function outcomes(jobs: readonly Job[], failing: readonly string[], more: Partial<Phases> = {}): Promise<readonly string[]> {
  const lines: string[] = [];
  await runPhases(jobs, {
    cores: 1,
    keepGoing: false,
    durationsSeconds: new Map(),
    whyUnavailable: () => undefined,
    execute: (started) => Promise.resolve(withoutRun(started, failing.includes(started.name) ? 'failed' : 'passed', '')),
    record: ({ name, status }) => name === 'install Debian packages' || lines.push(`${name}: ${status}`),
    ...more,
  });
  return lines;
}

test('the time limit of a background job starts when the installations have finished, and that of another job at once', async () => {
  const [events, foreground] = [[] as string[], Promise.withResolvers<void>()];
  await outcomes([job('search', { isBackground: true }), job('server'), job('browser', { needs: ['console'] })], [], {
    execute: async (started, timerStart) => {
      await (started.name === 'install console' ? foreground.promise : timerStart);
      events.push(started.name);
      if (started.name === 'server') setImmediate(foreground.resolve);
      return withoutRun(started, 'passed', '');
    },
  });
  assert.deepEqual(
    events.filter((name) => name !== 'browser'),
    ['install Debian packages', 'server', 'install console', 'search'],
  );
});

test('a job does not see the temporary files of an earlier one, and they are deleted', async () => {
  const command = ['sh', '-c', 'mkdir "$TMPDIR/named-after-pid-3" && printf %s "$TMPDIR"'];
  for (const { status, log = '' } of [await run(command), await run(command)]) {
    assert.equal(status, 'passed');
    assert.equal(existsSync(readFileSync(log, 'utf8')), false);
  }
});

test('an exit code, a signal and a missing program fail a job, and its output is kept', async () => {
  const failed = [await run(['sh', '-c', 'echo why >&2; exit 3']), await run(['sh', '-c', 'kill -9 $$']), await run(['openlake-missing'])];
  for (const result of failed) assert.equal(result.status, 'failed');
  assert.match(failureLogs(failed).join('\n'), /^why$[\s\S]*openlake-missing/m);
  assert.equal(isSuccess(failed, { failOnSkip: false }), false);
  assert.equal((await run(['true'])).status, 'passed');
});

test('a skipped test is a result of its own, with its reason, and fails a run only as CI asks', async () => {
  const file = join(folder, 'skips.test.mjs');
  const tests = "test('a', { skip: 'needs a GPU' }, () => {}); test('b', async (t) => t.test('c', (t) => t.skip())); test('d', () => {});";
  writeFileSync(file, `import { test } from 'node:test'; ${tests}`);
  const result = await run(nodeTest(relative(root, file)));
  assert.deepEqual([result.status, result.reasons], ['skipped', ['needs a GPU (a)', 'no reason given (c)']]);
  assert.match(summary([result], 61).join('\n'), /^SKIPPED job: needs a GPU \(a\)$[\s\S]*^0 passed, 1 skipped in 1 min 1 s$/m);
  assert.deepEqual([isSuccess([result], { failOnSkip: false }), isSuccess([result], { failOnSkip: true })], [true, false]);
  assert.equal((await run(['sh', '-c', 'echo "SKIPPED: no root"; false'])).status, 'failed');
});

test('a job that is interrupted has not run', async () => {
  const stop = new AbortController();
  const result = await run(['sh', '-c', 'echo started; sleep 3600'], { signal: stop.signal, follow: () => stop.abort('SIGINT') });
  assert.deepEqual([result.status, result.reasons], ['not run', ['stopped: SIGINT']]);
});

test('jobs fill the cores and never exceed them, and one that uses all of them runs alone', async () => {
  for (const cores of [1, 2, 5]) {
    const jobs = Array.from({ length: 40 }, (_, index) => job(String(index), { usesAllCores: index % 13 === 7 }));
    const inUse: number[] = [];
    let used = 0;
    await runWithinCores(jobs, {
      cores,
      run: async ({ name, usesAllCores }) => {
        const needed = usesAllCores ? cores : 1;
        used += needed;
        if (!usesAllCores || used > cores) inUse.push(used);
        for (let tick = 0; tick <= Number(name) % 4; tick += 1) await nextTick();
        used -= needed;
      },
    });
    assert.deepEqual([Math.max(...inUse), inUse.length, used], [cores, 37, 0]);
  }
});

test('checks run first, and tests after their installations, longest first; a failure prevents what depends on it', async () => {
  const jobs = [job('short', { needs: ['python', 'chromium'] }), job('long', { needs: ['python'] }), job('lint', { isCheck: true })];
  const durationsSeconds = new Map([['long', 60]]);
  assert.deepEqual(await outcomes(jobs, [], { durationsSeconds }), [
    'lint: passed',
    'install python: passed',
    'long: passed',
    'short: passed',
  ]);
  assert.deepEqual(await outcomes(jobs, ['lint']), ['lint: failed', 'short: not run', 'long: not run']);
  assert.deepEqual((await outcomes(jobs, ['lint'], { keepGoing: true })).slice(-2), ['short: passed', 'long: passed']);
  const wheel = ['install pytorch: not run', 'install python package: not run', 'wheel: not run'];
  assert.deepEqual((await outcomes([job('wheel', { needs: ['python package'] })], ['install python'])).slice(1), wheel);
  assert.deepEqual((await outcomes(jobs, ['install python'])).slice(-2), ['short: not run', 'long: not run']);
  assert.deepEqual((await outcomes(jobs, ['install Debian packages'])).slice(-2).toSorted(), ['long: passed', 'short: not run']);
});

/** Runs the phases, and lets the job `held` end only after all of `awaited` have run. */
function holding(jobs: readonly Job[], held: string, awaited: readonly string[]): Promise<readonly string[]> {
  const others = Promise.withResolvers<void>();
  const missing = new Set(awaited);
  return outcomes(jobs, [], {
    execute: async (started) => {
      if (started.name === held) await others.promise.then(() => nextTick());
      if (missing.delete(started.name) && missing.size === 0) others.resolve();
      return withoutRun(started, 'passed', '');
    },
  });
}

test('tests run while later installations do; what needs those, cargo or the whole machine waits', async () => {
  const jobs = [
    job('alone', { usesAllCores: true }),
    job('clippy', { needs: ['crates'] }),
    job('upgrade', { needs: ['data plane', 'previous release'] }),
    job('optional', { uses: ['previous release'] }),
    job('cluster', { needs: ['data plane', 'python'] }),
    job('unit'),
  ];
  const order = await holding(jobs, 'install previous release', ['cluster', 'unit']);
  const later = order.slice(order.indexOf('install previous release: passed') + 1).map((line) => line.replace(': passed', ''));
  assert.deepEqual([later.slice(0, -1).toSorted(), later.at(-1)], [['clippy', 'optional', 'upgrade'], 'alone']);
});

test('a background job takes no core from a test of servers', async () => {
  const jobs = [job('simulation', { isBackground: true }), job('first'), job('second')];
  assert.equal((await holding(jobs, 'simulation', ['first', 'second'])).at(-1), 'simulation: passed');
});

test('a job can run at a lower priority', async () => {
  const { log = '' } = await run(['nice'], { prefix: withNice(19) });
  assert.equal(readFileSync(log, 'utf8'), '19\n');
});

test('durations outlast runs in which a job fails or is missing', () => {
  const file = join(folder, 'cache', 'durations.json');
  const save = (status: Result['status'], durationSeconds: number, ...jobs: readonly Job[]) =>
    saveDurations(
      file,
      jobs,
      new Map(jobs.map((each) => [each.name, { ...withoutRun(each, status, ''), durationSeconds, cpuSeconds: 1 }])),
    );
  save('passed', 7, job('a'), job('b'), job('background', { isBackground: true }));
  save('failed', 2, job('a'));
  save('passed', 9, job('b'));
  assert.deepEqual(Object.fromEntries(readDurationsSeconds(file)), { a: 7, b: 9, background: 1 });
});

test('the command that repeats a run names the shares that ran', () => {
  assert.equal(
    repeatCommand(['system', 'ARM kernels'], { seed: 7, shares: ['kube', 'linked'], failOnSkip: true }),
    "npm test -- --fail-on-skip --seed 7 --share kube,linked system 'ARM kernels'",
  );
});

test('the phases of a further share install only what is new', async () => {
  const installed = new Set<never>();
  await outcomes([job('first', { needs: ['python'] })], [], { installed });
  assert.deepEqual(await outcomes([job('second', { needs: ['python', 'vault'] })], [], { installed }), [
    'install vault: passed',
    'second: passed',
  ]);
});

test('a job is skipped if a need is unavailable, and nothing is installed for it; an optional need skips nothing', async () => {
  const jobs = [job('kube', { needs: ['root', 'kubernetes'] }), job('cluster', { needs: ['python'], uses: ['dex'] })];
  const reasons: Record<string, string> = { root: 'needs root', dex: 'needs Go' };
  const whyUnavailable = (need: string) => reasons[need];
  assert.deepEqual(await outcomes(jobs, [], { whyUnavailable }), ['kube: skipped', 'install python: passed', 'cluster: passed']);
});

test('--failed repeats what has not passed since the last suite, with its seed', () => {
  const history = join(folder, 'history');
  let second = 0;
  const save = (isSuite: boolean, seed: number, statuses: Record<string, Result['status']>, failOnSkip = false) => {
    const results = Object.entries(statuses).map(([name, status]) => withoutRun(job(name), status, ''));
    saveRun(createRunFolder(history, new Date((second += 1) * 1000)), { isSuite, seed, failOnSkip, results });
  };
  assert.equal(unfinishedJobs(history), undefined);
  save(true, 5, { earlier: 'failed' });
  save(true, 7, { a: 'failed', b: 'not run', c: 'skipped', d: 'passed', e: 'failed' });
  save(false, 7, { a: 'passed' });
  save(false, 1, { e: 'passed', d: 'failed' });
  for (let count = 0; count < 30; count += 1) save(false, 1, { other: 'passed' });
  assert.deepEqual(unfinishedJobs(history), { names: ['b', 'e'], seed: 7, failOnSkip: false, otherSeedsCount: 1 });
  save(false, 7, { b: 'passed', e: 'passed' });
  assert.deepEqual(unfinishedJobs(history), { names: ['d'], seed: 1, failOnSkip: false, otherSeedsCount: 0 });
  save(true, 8, { a: 'passed', c: 'skipped' }, true);
  assert.deepEqual(unfinishedJobs(history), { names: ['c'], seed: 8, failOnSkip: true, otherSeedsCount: 0 });
  for (let count = 0; count < 30; count += 1) save(true, count, { a: 'passed' });
  assert.deepEqual(unfinishedJobs(history)?.names, []);
  assert.equal(readdirSync(history).length, 21);
  assert.match(readFileSync(join(history, 'latest', 'results.json'), 'utf8'), /"seed": 29/);
});

const isolation = findIsolation();

test('an isolated job reaches no server but its own, and leaves no process', {
  skip: 'problem' in isolation && isolation.problem,
}, async () => {
  assert.ok('prefix' in isolation);
  await using server = createServer((socket) => socket.end()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const connect = [process.execPath, '-e', `net.connect(${(server.address() as AddressInfo).port}, '127.0.0.1').resume()`];
  assert.equal((await run(connect)).status, 'passed');
  assert.match(failureLogs([await run(connect, isolation)]).join('\n'), /ECONNREFUSED/);

  const marker = join(folder, 'left-behind');
  assert.equal((await run(['sh', '-c', `sh -c 'sleep 3600; :' ${marker} &`], isolation)).status, 'passed');
  assert.equal((await run(['sh', '-c', `! grep -qs '${marker.slice(0, -1)}[d]' /proc/[0-9]*/cmdline`])).status, 'passed');
});

test("tests inherit none of the user's credentials, clusters and proxies", () => {
  const user = { PATH: '/bin', AWS_PROFILE: 'production', AWS_ENDPOINT_URL: 'x', KUBECONFIG: 'x', VAULT_ADDR: 'x', https_proxy: 'x' };
  const environment = testEnvironment(user);
  assert.deepEqual(
    Object.keys(user).filter((name) => name in environment),
    ['PATH'],
  );
  assert.equal(environment['AWS_EC2_METADATA_DISABLED'], 'true');
});
