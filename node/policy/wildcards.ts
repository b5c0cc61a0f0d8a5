/** Wildcard matching for policies: `*` matches any text, `?` one character. */

/** The ARN of a bucket or an object, up to the bucket's name. Its region and account are empty, which `*` matches too. */
export const S3_ARN_START = /^arn:aws:(s3|\*):\**:\**:/;

/**
 * Whether a text fits a pattern. Not a regular expression, since users write the patterns: after a mismatch only the last `*` takes one more
 * character, which is enough. The texts are names of actions, so the time is linear in the pattern, plus the square of a short name.
 */
export function fits(pattern: string, text: string): boolean {
  let [inPattern, inText] = [0, 0];
  let [star, starEnd] = [-1, 0];
  while (inText < text.length) {
    const wanted = pattern[inPattern];
    if (wanted === '*') {
      [star, starEnd] = [inPattern, inText];
      inPattern += 1;
    } else if (wanted === '?' || wanted === text[inText]) {
      inPattern += 1;
      inText += 1;
    } else if (star >= 0) {
      starEnd += 1;
      [inPattern, inText] = [star + 1, starEnd];
    } else {
      return false;
    }
  }
  return /^\**$/.test(pattern.slice(inPattern));
}
