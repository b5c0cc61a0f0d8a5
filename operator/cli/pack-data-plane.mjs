/**
 * Compiles the data plane for this platform, before npm makes a package of a checkout. On other platforms, data-plane.ts compiles the
 * sources in the package.
 *
 *     .dist/native/PLATFORM-ARCHITECTURE.node
 */
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');
const folder = join(root, '.dist', 'native');
const file = join(folder, `${process.platform}-${process.arch}.node`);

const built = spawnSync(process.execPath, [join(root, 'native', 'build.mjs')], { stdio: 'inherit' });
if (built.status !== 0) process.exit(1);
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });
copyFileSync(join(root, 'native', 'openlake.node'), file);
// Debug information is four fifths of the file. If `strip` is missing, the package is just larger.
spawnSync('strip', ['-S', file], { stdio: 'inherit' });
