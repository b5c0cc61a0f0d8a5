/** The examples under the real Flux. */
import { describeGitOps } from './scenario.ts';
import { flux } from './tools.ts';

describeGitOps(flux);
