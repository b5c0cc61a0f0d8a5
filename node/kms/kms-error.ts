/** A failure of the key management service, with its S3 error code. */
export type KmsErrorCode = 'KMS.NotFoundException' | 'AccessDenied' | 'ServiceUnavailable';

/** The message is for the S3 client, which may be anonymous. */
export class KmsError extends Error {
  readonly code: KmsErrorCode;
  /** Only for the node's log: Vault's address, the path and its answer. Undefined if the client's request is at fault. */
  readonly detail: string | undefined;

  constructor(code: KmsErrorCode, message: string, detail?: string) {
    super(message);
    this.name = 'KmsError';
    this.code = code;
    this.detail = detail;
  }
}
