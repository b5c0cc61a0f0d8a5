/**
 * Builds MinIO, which `npm run bench` compares against. Without Go, the benchmark runs without the comparison.
 * Plain JavaScript, because the machine's own Node may be as old as 20.
 */
import { buildGoTools, whyNoTools } from './go-tools.mjs';

const reason = whyNoTools(['minio']);
if (reason === undefined) buildGoTools(['minio']);
else console.log(`provision: skipping the MinIO comparison: it ${reason}`);
