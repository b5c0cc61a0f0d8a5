/** The errors of the IAM and STS APIs, with AWS's codes, statuses and messages, because programs compare them. */

const statuses = {
  AccessDenied: 403,
  ConcurrentModification: 409,
  DeleteConflict: 409,
  EntityAlreadyExists: 409,
  ExpiredTokenException: 400,
  IDPCommunicationError: 400,
  InsufficientStorage: 507,
  InvalidAction: 400,
  InvalidClientTokenId: 403,
  InvalidIdentityToken: 400,
  InvalidInput: 400,
  LimitExceeded: 409,
  MalformedInput: 400,
  MalformedPolicyDocument: 400,
  MissingAuthenticationToken: 403,
  MissingParameter: 400,
  NoSuchEntity: 404,
  PackedPolicyTooLarge: 400,
  PolicyNotAttachable: 400,
  ServiceFailure: 500,
  ServiceUnavailable: 503,
  ValidationError: 400,
} as const satisfies Record<string, number>;

export type IamErrorCode = keyof typeof statuses;

export class IamError extends Error {
  readonly code: IamErrorCode;
  /** An additional explanation for the user. */
  readonly detail: string | undefined;

  constructor(code: IamErrorCode, message: string, detail?: string) {
    super(message);
    this.name = 'IamError';
    this.code = code;
    this.detail = detail;
  }

  get status(): number {
    return statuses[this.code];
  }
}

/** A parameter has a value that it can't have. `field` as in Java: `userName`. */
export function invalidValue(field: string, constraint: string, value?: string): IamError {
  const shown = value === undefined ? 'Value' : `Value '${value}'`;
  return new IamError('ValidationError', `1 validation error detected: ${shown} at '${field}' failed to satisfy constraint: ${constraint}`);
}

/** The response to an internal fault. */
export function internalError(): IamError {
  return new IamError('ServiceFailure', 'An internal error occurred. Try again.');
}

export function limitExceeded(quota: string, most: number): IamError {
  return new IamError('LimitExceeded', `Cannot exceed quota for ${quota}: ${most}`);
}
