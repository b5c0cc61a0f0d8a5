/** The examples under the real Argo CD. */
import { describeGitOps } from './scenario.ts';
import { argoCd } from './tools.ts';

describeGitOps(argoCd);
