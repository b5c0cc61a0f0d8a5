/** Types for package.tsconfig.json: what node/runtime/older-node.ts adds to Node 20, and what the sources expect to be absent there. */
import 'crypto';

declare module 'crypto' {
  interface X509Certificate {
    readonly validFromDate: Date;
    readonly validToDate: Date;
  }
}

declare global {
  interface ImportMeta {
    readonly main: boolean;
  }
}
