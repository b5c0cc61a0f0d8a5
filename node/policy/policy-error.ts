/** The error for a rejected policy. The caller maps it to an error code of S3 or IAM. */
export class PolicyError extends Error {
  /** The statement, field and value that are wrong, and what is expected. The message is a sentence of AWS, which programs compare. */
  readonly detail: string;
  /** AWS would accept the policy, but it uses a feature that is not implemented. */
  readonly isMissing: boolean;

  constructor(message: string, detail: string, isMissing = false) {
    super(message);
    this.name = 'PolicyError';
    this.detail = detail;
    this.isMissing = isMissing;
  }
}
