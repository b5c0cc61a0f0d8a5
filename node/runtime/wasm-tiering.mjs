/**
 * Keeps V8 from optimizing WebAssembly on arm64, where Node.js 26 can crash when it begins to (docs/operating/release.md, "What is tested").
 *
 * The images preload this file through NODE_OPTIONS, which accepts no such flags itself. It is JavaScript, because Node.js strips types
 * with WebAssembly, and the flags apply only to modules that are compiled afterwards.
 */
import { setFlagsFromString } from 'node:v8';

if (process.arch === 'arm64') setFlagsFromString('--no-wasm-dynamic-tiering --no-wasm-tier-up');
