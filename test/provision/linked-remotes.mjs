/** Installs SeaweedFS and rclone from conda-forge, which the tests of linked buckets use as remotes. */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { condaEnvironment } from './conda-program.mjs';

const remotes = condaEnvironment('linked-remotes', ['seaweedfs=4.18', 'rclone=1.73.3'], { purpose: 'remotes of linked buckets' });

export const weedPath = join(remotes.bin, 'weed');
export const rclonePath = join(remotes.bin, 'rclone');

if (process.argv[1] === fileURLToPath(import.meta.url)) remotes.install();
