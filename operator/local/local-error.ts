/** An error that the user can fix. Only its message is printed, without a stack trace. */
export class LocalError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'LocalError';
  }
}

/** Turns an error of the operating system, such as a missing permission, into a LocalError. Returns other errors as they are. */
export function explainSystemError(error: unknown, what: string): unknown {
  const refused = error instanceof Error && 'syscall' in error && 'code' in error;
  return refused ? new LocalError(`${what}: ${error.message}`) : error;
}
