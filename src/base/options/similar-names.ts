/**
 * Finds the valid names that a mistaken one was probably meant to be, for "Did you mean …?".
 *
 * The comparison ignores case, separators, word order and unit suffixes, so `max_attempts` finds
 * `attemptsMax` and `ttl` finds `ttlMs`. It also tolerates typos and missing words.
 */

/** Words that only state a unit, or that users write for one. */
const units = new Set(
  'ms millis milliseconds s sec secs seconds minutes ticks bytes kb mb kib mib in'.split(' '),
);

/** The most names that one message suggests. */
const suggestionCount = 4;

/** No valid name is longer. The limit keeps the search fast for any input. */
const longestName = 64;

/** The words of a name, in lower case. */
type Words = readonly string[];

/** The ways in which a given name can resemble a valid one, from the closest to the loosest. */
const resemblances: readonly ((given: Words, valid: Words) => boolean)[] = [
  (given, valid) => isAnagramOfWords(given.join(''), valid),
  (given, valid) => isAnagramOfWords(withoutUnits(given).join(''), withoutUnits(valid)),
  (given, valid) => isTypoOf(given, valid, 1),
  (given, valid) => isPartOf(given, valid),
  (given, valid) => isTypoOf(given, valid, 2),
  (given, valid) => isPartOf(withoutUnits(given), valid),
];

/** Returns the valid names that are closest to `given`, or none if nothing is close. */
export function similarNames(given: string, names: readonly string[]): string[] {
  const words = given.length > longestName ? [] : wordsOf(given);
  if (words.length === 0) return [];
  for (const resembles of resemblances) {
    const found = names.filter((name) => name !== given && resembles(words, wordsOf(name)));
    if (found.length > 0) return found.slice(0, suggestionCount);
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
export function isWithinEdits(a: string, b: string, edits: number): boolean {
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
function withoutUnits(words: Words): Words {
  const rest = words.filter((word) => !units.has(word));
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

/** Whether `valid` contains all the given words, as `storeBytesMax` contains `maxBytes`. */
function isPartOf(given: Words, valid: Words): boolean {
  return given.join('').length > 2 && given.every((word) => valid.includes(word));
}

function isTypoOf(given: Words, valid: Words, edits: number): boolean {
  // Another number is another name: `n4` is not a typo of `n1`.
  const digitsOf = (words: Words): string => words.join('').replace(/\D/g, '');
  if (digitsOf(given) !== digitsOf(valid)) return false;
  const spellings = (words: Words): string[] =>
    [words, withoutUnits(words)].flatMap((form) => [form.join(''), [...form].sort().join('')]);
  // In a short name, a few edits lead to an unrelated word.
  return spellings(given).some(
    (a) => a.length > 3 * edits && spellings(valid).some((b) => isWithinEdits(a, b, edits)),
  );
}
