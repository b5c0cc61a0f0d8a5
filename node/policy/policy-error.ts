/** How S3's message begins for a bucket policy that is too large. That error has no code of its own, so clients compare this. */
export const TOO_LARGE_MESSAGE = 'Normalized policy document exceeds the maximum allowed size';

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
