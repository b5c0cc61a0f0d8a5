/** The node's configuration: what is accepted, and how every mistake is named. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { describeProblem } from '../../../node/config/check.ts';
import { configHash } from '../../../node/config/hash.ts';
import { ConfigError, loadNodeConfig, parseNodeConfig } from '../../../node/config/load.ts';
import { compareConfigs } from '../../../node/config/reload.ts';
import { renderNodeConfig } from '../../../node/config/render.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { MAX_CONFIG_BYTES } from '../../../node/config/toml.ts';
import { anyConfig, sampleConfig } from './sample-config.ts';

function problemsOf(text: string): string[] {
  const result = parseNodeConfig(text);
  return result.kind === 'ok' ? [] : result.problems.map(describeProblem);
}

function edited(change: (text: string) => string): string {
  const text = renderNodeConfig(sampleConfig());
  const after = change(text);
  assert.notEqual(after, text, 'the edit changed nothing');
  return after;
}

test('a rendered configuration parses back to itself', async () => {
  await fc.assert(
    fc.property(anyConfig, (config) => {
      const result = parseNodeConfig(renderNodeConfig(config));
      assert.deepEqual(result, { kind: 'ok', config });
    }),
  );
});

test('a rendered configuration is the same text whatever the order of keys', () => {
  const config = sampleConfig();
  const shuffled = Object.fromEntries(Object.entries(config).toReversed()) as NodeConfig;
  assert.equal(renderNodeConfig(shuffled), renderNodeConfig(config));
  assert.equal(configHash(shuffled), configHash(config));
  assert.notEqual(configHash(sampleConfig(1)), configHash(config));
});

test('absent keys get their defaults', () => {
  const text = renderNodeConfig(sampleConfig())
    .replace(/\[listen\][^[]*/, '')
    .replace(/\[limits\][^[]*/, '')
    .replace(/\[io\][^[]*/, '')
    .replace(/\[log\][^[]*/, '');
  assert.ok(!text.includes('[limits]'));
  assert.deepEqual(parseNodeConfig(text), { kind: 'ok', config: sampleConfig() });
});

test('an unknown key names the nearest known one', () => {
  assert.deepEqual(problemsOf(edited((text) => text.replace('head_timeout_ms', 'head_timout_ms'))), [
    'limits.head_timout_ms is an unknown key: expected head_timeout_ms (the nearest known key)',
  ]);
});

test('a key that stands in the wrong table is told where it belongs', () => {
  assert.deepEqual(problemsOf(edited((text) => text.replace('[secrets]\n', ''))), [
    'layout.admin_token is an unknown key: expected secrets.admin_token',
    'layout.peer_secrets is an unknown key: expected secrets.peer_secrets',
    'secrets.peer_secrets is missing: expected a list from 1 to 2 entries',
    'secrets.admin_token is missing: expected 16 to 128 printable characters without spaces',
  ]);
});

test('all problems are reported at once, each with field, value and expectation', () => {
  const problems = problemsOf(
    edited((text) =>
      text
        .replace('engine = "auto"', 'engine = "fast"')
        .replace('max_connections = 4096', 'max_connections = 3')
        .replace('name = "sample"', 'name = "Sample!"')
        .replace('path = "/data/p0-0/d0"', 'path = ""')
        .replace('s3 = "10.0.0.1:9000"', 's3 = "localhost"'),
    ),
  );
  assert.deepEqual(problems, [
    'cluster.name = "Sample!": expected a lower-case DNS name',
    'listen.s3 = "localhost": expected an IP address and a port, as 10.0.0.1:9000 or [fd00::1]:9000; host names are not resolved',
    'drives[0].path = "": expected an absolute path of a directory',
    'io.engine = "fast": expected one of "auto", "uring", "poll"',
    'limits.max_connections = 3: expected an integer from 16 to 1000000',
  ]);
});

test('a missing key is named', () => {
  assert.deepEqual(problemsOf(edited((text) => text.replace(/admin_token = .*\n/, ''))), [
    'secrets.admin_token is missing: expected 16 to 128 printable characters without spaces',
  ]);
});

test('text that is not TOML is named by its line', () => {
  assert.deepEqual(problemsOf('[secrets]\nadmin_token = "abc\n'), ['line 2, column 19: expected TOML (the closing quote is missing)']);
  assert.deepEqual(problemsOf('[secrets]\nadmin_token: "abc"\n'), ['line 2, column 12: expected TOML (illegal character in key)']);
});

test('what came along with pasted text is named', () => {
  assert.deepEqual(problemsOf('[log]\nlevel = “info”\n'), [
    'line 2, column 9: expected TOML (the line has a typographic quote (U+201C); enclose strings in " or \')',
  ]);
  assert.deepEqual(problemsOf('[log]\nlevel =\u00a0"info"\n'), [
    'line 2, column 8: expected TOML (the line has a no-break space (U+00A0); use a plain space)',
  ]);
  const pasted = [
    ['\u00a0\u00a0level = "info"', 'U+00A0'],
    ['level = "info"\u00a0# why', 'U+00A0'],
    ['level = "info\u201d', 'U+201D'],
    ['le\u200bvel = "info"', 'U+200B'],
    ['delivery_seconds = 60\u2060', 'U+2060'],
  ] as const;
  for (const [line, code] of pasted) {
    const [problem = ''] = problemsOf(`[log]\n${line}\n`);
    assert.ok(problem.startsWith('line 2, ') && problem.includes(code), problem);
  }
  assert.deepEqual(problemsOf('# all gone\n'), ['the whole file is empty: expected the configuration of a node; was the file truncated?']);
});

test('text that would take long to parse is refused by its length or depth', () => {
  assert.deepEqual(problemsOf('#'.repeat(MAX_CONFIG_BYTES + 1)), ['the whole file has 2097153 characters: expected at most 2097152']);
  assert.match(problemsOf(`a = ${'['.repeat(17)}`).join(), /^line 1, column 21: expected TOML \(document contains excessively nested/);
});

test('a file of nothing but mistakes names a hundred of them', () => {
  const text = Array.from({ length: 50_000 }, (_, index) => `wrong_${index} = 1\n`).join('');
  assert.equal(problemsOf(text).length, 100);
});

test('overlapping drives are refused', () => {
  const twice = sampleConfig();
  const drives = [
    { path: '/data/d0', mount_check: 'directory' as const },
    { path: '/data//d0/', mount_check: 'directory' as const },
    { path: '/data/d0/inner', mount_check: 'directory' as const },
    { path: '/data/d00', mount_check: 'directory' as const },
  ];
  assert.deepEqual(problemsOf(renderNodeConfig({ ...twice, drives })), [
    'drives[1].path = "/data//d0/": expected a separate path, neither equal to nor inside drives[0] (/data/d0)',
    'drives[2].path = "/data/d0/inner": expected a separate path, neither equal to nor inside drives[0] (/data/d0)',
  ]);
});

test('a drive is a directory or a device', () => {
  const config = sampleConfig();
  const both = problemsOf(renderNodeConfig({ ...config, drives: [{ path: '/a', device: '/dev/b', mount_check: 'strict' }] }));
  assert.deepEqual(both, ['drives[0] = "path and device /dev/b": expected exactly one of path and device']);
  const neither = problemsOf(renderNodeConfig({ ...config, drives: [{ mount_check: 'strict' }] }));
  assert.deepEqual(neither, ['drives[0] is missing: expected exactly one of path and device']);
});

test('a domain is for S3 clients or for visitors of websites', () => {
  const s3 = { domains: ['s3.example.com'], website_domains: ['web.example.com', 's3.example.com'] };
  assert.deepEqual(problemsOf(renderNodeConfig({ ...sampleConfig(), s3 })), [
    's3.website_domains = "s3.example.com": expected a name that s3.domains does not have',
  ]);
});

const networkProblems = (network: object): string[] => problemsOf(renderNodeConfig({ ...sampleConfig(), network }));

test('storage networks are of one address family', () => {
  assert.deepEqual(networkProblems({ storage_networks: ['fd00::/64', 'fd01::/64'] }), []);
  assert.deepEqual(networkProblems({ storage_networks: ['10.2.0.0/16', 'fd00::/64'] }), [
    'network.storage_networks = ["10.2.0.0/16","fd00::/64"]: expected ranges that are all IPv4 or all IPv6',
  ]);
});

test('only named client networks can be trusted', () => {
  assert.deepEqual(networkProblems({ rdma_client_networks_trusted: true }), [
    'network.rdma_client_networks is missing: expected the CIDR ranges to trust, because network.rdma_client_networks_trusted is true',
  ]);
});

test('references between tables are checked', () => {
  const config = sampleConfig();
  assert.match(
    problemsOf(renderNodeConfig({ ...config, node: { ...config.node, id: 9 } })).join('\n'),
    /^node\.id = 9: expected an id listed/,
  );
  const set = config.sets[0];
  assert.ok(set !== undefined);
  const slots = [
    { node: 0, drive: 0 },
    { node: 0, drive: 0 },
    { node: 7, drive: 0 },
  ];
  const problems = problemsOf(renderNodeConfig({ ...config, sets: [{ ...set, slots }] }));
  assert.deepEqual(problems.slice(0, 3), [
    'sets[0].slots = 3 entries: expected data + parity = 4 entries',
    'sets[0].slots[2].node = 7: expected an id listed in [[nodes]]',
    'sets[0].slots[1] = "node 0 drive 0": expected a drive that sets[0].slots[0] does not use',
  ]);
  assert.match(problems[3] ?? '', /^layout\.hash = /);
});

test('a file that cannot be read is named', () => {
  assert.throws(
    () => loadNodeConfig('/nonexistent/node.toml'),
    (error) => error instanceof ConfigError && /nonexistent/.test(error.message),
  );
});

test('reload tells live keys from those that wait for a restart and those that are refused', async () => {
  const config = sampleConfig();
  const next: NodeConfig = {
    ...config,
    cluster: { ...config.cluster, id: 'f'.repeat(32) },
    credentials: [{ access_key: 'OTHER', secret_key: 'other-secret' }],
    nodes: config.nodes.map((node) => ({ ...node, address: `10.0.1.${node.id}` })),
    io: { ...config.io, cores: 4 },
    log: { level: 'debug' },
  };
  assert.deepEqual(compareConfigs(config, next), {
    live: ['credentials', 'log.level', 'nodes'],
    restart: ['io.cores'],
    refused: ['cluster.id'],
  });
  await fc.assert(
    fc.property(anyConfig, (any) => {
      assert.deepEqual(compareConfigs(any, structuredClone(any)), { live: [], restart: [], refused: [] });
    }),
  );
});
