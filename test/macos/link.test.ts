/**
 * The addon and the wheel compile and link for macOS on ARM, with zig instead of Apple's SDK. Nothing here runs them.
 * rustc's warning that it cannot find the SDK is expected.
 *
 * Both link with `-undefined dynamic_lookup`, which also accepts a function that macOS lacks. So the tests check what is left undefined.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { run } from '../../helm/release/workspace.ts';
import { readSymbols } from './mach-o.ts';
import { macosWorkspace, TARGET } from './tools.ts';

const workspace = macosWorkspace();
const target = process.env['CARGO_TARGET_DIR'] ?? join(workspace.source, 'native/target');
const options = ['--locked', '--target', TARGET, '--target-dir', target];

test('the addon needs only the libraries of macOS and Node-API', () => {
  // maturin appends these, and cargo shares a crate only between builds with equal flags.
  const flags = `RUSTFLAGS=${workspace.env['RUSTFLAGS']} -C link-arg=-undefined -C link-arg=dynamic_lookup`;
  run(workspace, 'env', flags, 'cargo', 'build', '--manifest-path', 'native/addon/Cargo.toml', ...options);
  const { exported, lookedUp } = readSymbols(readFileSync(join(target, TARGET, 'debug/libopenlake_addon.dylib')));
  assert.ok(exported.includes('napi_register_module_v1'));
  const missing = lookedUp.filter((name) => !/^(napi|node_api)_/.test(name));
  assert.deepEqual(missing, []);
});

test('the wheel needs only the libraries of macOS and CPython', (context) => {
  const out = mkdtempSync(join(tmpdir(), 'openlake-wheel-'));
  context.after(() => rmSync(out, { recursive: true }));
  run(workspace, 'maturin', 'build', '--manifest-path', 'native/python/Cargo.toml', ...options, '--out', out);
  const [wheel = ''] = readdirSync(out);
  assert.match(wheel, /^openlake_client-[^-]+-cp310-abi3-macosx_11_0_arm64\.whl$/);
  run(workspace, 'python3', '-m', 'zipfile', '--extract', join(out, wheel), out);
  const { exported, lookedUp } = readSymbols(readFileSync(join(out, 'openlake/_native.abi3.so')));
  assert.ok(exported.includes('PyInit__native'));
  assert.ok(lookedUp.includes('PyErr_SetObject'), 'undefined symbols are recognized');
  const missing = lookedUp.filter((name) => !/^_?Py/.test(name));
  assert.deepEqual(missing, []);
});
