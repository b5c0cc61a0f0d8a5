/** The environment variables that S3 tools share. */

export type Environment = Readonly<Record<string, string | undefined>>;

/** Strips line endings: sourcing a file that was saved on Windows leaves a carriage return at the end of each value. */
export function awsEnvironment(environment: Environment): Environment {
  return Object.fromEntries(Object.entries(environment).map(([name, value]) => [name, value?.replace(/[\r\n]+$/, '')]));
}
