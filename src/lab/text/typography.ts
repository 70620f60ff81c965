/**
 * Explains errors that are caused by look-alike Unicode characters, such as curly quotes pasted
 * from a word processor. The parsers for histories, scripts and JSON files use it to name a
 * character in an error message when the user could not spot it by eye.
 */

/** The characters that word processors and web pages substitute for quotes, hyphens and spaces. */
const lookalikes: readonly (readonly [pattern: RegExp, name: string, plain: string])[] = [
  [/[“”„«»]/, 'a curly quote', 'a straight quote (")'],
  [/(?<!\p{L})[‘’‚]/u, 'a curly quote', "a straight quote (')"],
  [/(?<!\S)(?!-)\p{Dash}(?=\w)/u, 'a typographic dash', 'a hyphen (-)'],
  [/(?! )[\p{Space_Separator}\u200b]/u, 'a special space', 'a plain space'],
];

/**
 * Returns a noun phrase that names a look-alike character in the text and its plain form, or
 * `undefined` if there is none.
 */
export function lookalikeIn(text: string): string | undefined {
  for (const [pattern, name, plain] of lookalikes) {
    const [found] = pattern.exec(text) ?? [];
    if (found === undefined) continue;
    return `${name} (${name.endsWith('space') ? codeOf(found) : found}) instead of ${plain}`;
  }
  return undefined;
}

/**
 * Describes where two texts first differ, as in `differ at character 4 (U+00E9 vs. U+0065)`.
 * Returns `undefined` if they are equal.
 */
export function firstDifference(one: string, other: string): string | undefined {
  if (one === other) return undefined;
  const [ones, others] = [[...one], [...other]];
  let at = 0;
  while (ones[at] === others[at]) at += 1;
  const both = [ones[at], others[at]].map((character) =>
    character ? codeOf(character) : 'end of text',
  );
  const isEquivalent = one.normalize() === other.normalize();
  const cause = isEquivalent ? ' because they use different Unicode normalization forms' : '';
  return `differ at character ${at + 1} (${both.join(' vs. ')})${cause}`;
}

function codeOf(character: string): string {
  return `U+${character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')}`;
}
