/** Characters that look like others. */

/** What word processors and web pages put in the place of quotes, hyphens and spaces. */
const lookalikes: readonly (readonly [pattern: RegExp, name: string, plain: string])[] = [
  [/[“”„«»]/, 'the curly quote', '"'],
  [/(?<!\p{L})[‘’‚]/u, 'the curly quote', "'"],
  [/(?<!\S)[–—−](?=\w)/, 'the dash', '-'],
  [/[\u00a0\u2007\u202f\u200b]/, 'the special space', 'a plain space'],
];

/** Names the first of them in a text, and what to write instead. `undefined`: it has none. */
export function lookalikeIn(text: string): string | undefined {
  for (const [pattern, name, plain] of lookalikes) {
    const [found] = pattern.exec(text) ?? [];
    if (found === undefined) continue;
    return `${name} ${name.endsWith('space') ? codeOf(found) : found}; write ${plain} instead`;
  }
  return undefined;
}

/** `differ at character 4: U+00E9 and U+0065`. `undefined` for equal texts. */
export function firstDifference(one: string, other: string): string | undefined {
  if (one === other) return undefined;
  const [ones, others] = [[...one], [...other]];
  let at = 0;
  while (ones[at] === others[at]) at += 1;
  const both = [ones[at], others[at]].map((character) =>
    character ? codeOf(character) : 'the end',
  );
  const cause = one.normalize() === other.normalize() ? ', in two forms of Unicode' : '';
  return `differ at character ${at + 1}: ${both.join(' and ')}${cause}`;
}

function codeOf(character: string): string {
  return `U+${character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')}`;
}
