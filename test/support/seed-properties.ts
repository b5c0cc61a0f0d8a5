/** Loaded before each test file that uses fast-check, so that the seed of the run determines its cases. */
import * as fc from 'fast-check';
import { seed } from './random.ts';

fc.configureGlobal({ seed });
