/**
 * Finds the valid names that a mistaken one was probably meant to be, for "Did you mean …?".
 *
 * The comparison ignores case, separators, word order and unit suffixes, so `max_attempts` finds
 * `attemptsMax` and `ttl` finds `ttlMs`. It also tolerates typos, abbreviations, and missing or
 * extra words.
 */

/** Units and other words that do not tell one name from another. */
const fillers = new Set(
  'ms millis milliseconds s sec secs seconds minutes ticks bytes kb mb kib mib in the'.split(' '),
);

/** No valid name is longer. The limit keeps the search fast for any input. */
const longestName = 64;

/** The words of a name, in lower case. */
type Words = readonly string[];

/** The ways in which a given name can resemble a valid one, from the closest to the loosest. */
const resemblances: readonly ((given: Words, valid: Words) => boolean)[] = [
  (given, valid) => isAnagramOfWords(given.join(''), valid),
  (given, valid) => isAnagramOfWords(withoutFillers(given).join(''), withoutFillers(valid)),
  (given, valid) => isTypoOf(given, valid, 1),
  (given, valid) => isPartOf(given, valid),
  (given, valid) => isPartOf(withoutFillers(valid), given),
  (given, valid) => isTypoOf(given, valid, 2),
  (given, valid) => isPartOf(withoutFillers(given), valid),
  (given, valid) => isAbbreviated(withoutFillers(given), withoutFillers(valid)),
];

/** Returns the valid names that are closest to `given`, or none if nothing is close. */
export function similarNames(given: string, names: readonly string[]): string[] {
  const words = given.length > longestName ? [] : wordsOf(given);
  if (words.length === 0) return [];
  const candidates = names.filter((name) => name !== given && !isOpposite(words, wordsOf(name)));
  for (const resembles of resemblances) {
    const found = candidates.filter((name) => resembles(words, wordsOf(name)));
    if (found.length > 0) return found;
  }
  return [];
}

/** Returns "Did you mean 'a' or 'b'?", or `undefined` if none of `names` is close to `given`. */
export function suggestion(given: string, names: readonly string[]): string | undefined {
  const quoted = similarNames(given, names).map((name) => `'${name}'`);
  const last = quoted.pop();
  if (last === undefined) return undefined;
  return `Did you mean ${quoted.length === 0 ? '' : `${quoted.join(', ')} or `}${last}?`;
}

/**
 * Whether at most `edits` insertions, deletions, replacements or swaps of adjacent characters turn
 * one string into the other.
 */
function isWithinEdits(a: string, b: string, edits: number): boolean {
  if (Math.abs(a.length - b.length) > edits) return false;
  if (a === '' || b === '') return true;
  if (a[0] === b[0]) return isWithinEdits(a.slice(1), b.slice(1), edits);
  return (
    isWithinEdits(a.slice(1), b, edits - 1) ||
    isWithinEdits(a, b.slice(1), edits - 1) ||
    isWithinEdits(a.slice(1), b.slice(1), edits - 1) ||
    (a[0] === b[1] && a[1] === b[0] && isWithinEdits(a.slice(2), b.slice(2), edits - 1))
  );
}

/** Splits `maxTTLSeconds`, `max_ttl_seconds` or `--max-ttl-seconds` into its words. */
function wordsOf(name: string): Words {
  const words = name.match(/\p{Lu}+(?!\p{Ll})|\p{Lu}?\p{Ll}+|\p{N}+|\p{L}+/gu) ?? [];
  return words.map((word) => word.toLowerCase());
}

/** `bytesMax` keeps its unit, because `max` alone names nothing. */
function withoutFillers(words: Words): Words {
  const rest = words.filter((word) => !fillers.has(word));
  return rest.every((word) => word === 'max' || word === 'min') ? words : rest;
}

/** Whether `letters` consists of exactly these words, in any order. */
function isAnagramOfWords(letters: string, words: Words): boolean {
  if (words.length === 0) return letters === '';
  return words.some(
    (word, at) =>
      letters.startsWith(word) &&
      isAnagramOfWords(letters.slice(word.length), [...words.slice(0, at), ...words.slice(at + 1)]),
  );
}

/** Whether `whole` contains all the words of `part`, as `storeBytesMax` contains `maxBytes`. */
function isPartOf(part: Words, whole: Words): boolean {
  return (
    part.some((word) => word.length > 1 && !fillers.has(word)) &&
    part.every((word) => whole.includes(word))
  );
}

/** Whether one name shortens words of the other, as `dataDir` does with `dataDirectory`. */
function isAbbreviated(a: Words, b: Words): boolean {
  const shortens = (short = '', long = ''): boolean => short.length > 2 && long.startsWith(short);
  return (
    a.length === b.length && a.every((word, at) => shortens(word, b[at]) || shortens(b[at], word))
  );
}

/** `--write` is spelt much like `--no-write`, and `minMs` like `maxMs`, but neither is meant. */
function isOpposite(a: Words, b: Words): boolean {
  const limitOf = (words: Words) => words.find((word) => word === 'min' || word === 'max');
  const [one, other] = [limitOf(a), limitOf(b)];
  return (a[0] === 'no') !== (b[0] === 'no') || (one !== other && !!one && !!other);
}

function isTypoOf(given: Words, valid: Words, edits: number): boolean {
  // Another number is another name: `n4` is not a typo of `n1`.
  const digitsOf = (words: Words): string => words.join('').replace(/\D/g, '');
  if (digitsOf(given) !== digitsOf(valid)) return false;
  const spellings = (words: Words): string[] =>
    [words, withoutFillers(words)].flatMap((form) => [form.join(''), [...form].sort().join('')]);
  // In a short name, a few edits lead to an unrelated word: `learner` is not a typo of `leader`.
  const isLongEnough = (a: string, b: string): boolean =>
    Math.max(a.length, b.length) >= (edits === 1 ? 3 : 8);
  return spellings(given).some((a) =>
    spellings(valid).some((b) => isLongEnough(a, b) && isWithinEdits(a, b, edits)),
  );
}
