/** What the console's port tells the browser. It imports nothing, because the browser code uses it too. */

/** How often the overview asks for the cluster's status. */
export const STATUS_POLL_MS = 1500;

/** GET /settings.json. Anyone can read it. */
export type PublicSettings = {
  readonly clusterName: string;
  readonly region: string;
  readonly version: string;
  readonly platform: 'kubernetes' | 'hosts' | 'local';
  /** On Kubernetes, the namespace of the OpenLakeCluster. */
  readonly namespace: string | null;
  /** The node's clock, which signatures must agree with. */
  readonly timeMs: number;
  /** Why this node does not serve S3; empty if it does. */
  readonly notReadyReason: string;
  /** The S3 origin for this browser. Null: the page's scheme and host, with `s3Port`. */
  readonly s3Url: string | null;
  readonly s3Port: number;
  /** Origins of some other nodes, in case this one fails. Empty behind a proxy. */
  readonly fallbackUrls: readonly string[];
  readonly oidc: { readonly name: string; readonly roleArns: readonly string[] } | null;
};

/** POST /oidc/authorization */
export type AuthorizationRequest = {
  readonly redirectUri: string;
  readonly state: string;
  readonly nonce: string;
  readonly codeChallenge: string;
};
export type AuthorizationResponse = { readonly url: string };

/** POST /oidc/token. Both routes report errors as `{"message": "..."}`. */
export type TokenRequest = { readonly redirectUri: string; readonly code: string; readonly codeVerifier: string };
export type TokenResponse = { readonly idToken: string };
