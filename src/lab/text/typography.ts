/** Characters that word processors and web pages put in the place of quotes, hyphens and spaces. */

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
    const code = found.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
    return `${name} ${name.endsWith('space') ? `U+${code}` : found}; write ${plain} instead`;
  }
  return undefined;
}
