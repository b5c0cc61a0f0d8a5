/** Installs nginx and Caddy, whose Debian packages would start a server on port 80. */
import { fileURLToPath } from 'node:url';
import { condaEnvironment } from './conda-program.mjs';

const proxies = condaEnvironment('proxies', ['nginx=1.31.1', 'caddy=2.11.2'], { purpose: 'the Python client behind reverse proxies' });

/** The folder that contains `nginx` and `caddy`. */
export const proxiesFolder = proxies.bin;

if (process.argv[1] === fileURLToPath(import.meta.url)) proxies.install();
