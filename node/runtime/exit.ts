/** Ends a command without losing output: `process.exit` discards what a full pipe has not taken yet. */

/** Exits once standard output and standard error are written, or their readers are gone. */
export async function exitAfterOutput(code: number): Promise<never> {
  // A reader may never read on, so signals must end the process again.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.removeAllListeners(signal);
  await Promise.all([process.stdout, process.stderr].map(flush));
  return process.exit(code);
}

function flush(stream: NodeJS.WriteStream): Promise<void> {
  return new Promise((resolve) => {
    stream.on('error', () => resolve());
    // Writes complete in order.
    stream.write('', () => resolve());
  });
}
