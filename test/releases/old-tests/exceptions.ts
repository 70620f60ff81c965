/**
 * Lists the changes and exceptions that the last release's tests need to pass against the current
 * package. Only changes that docs/compatibility.md allows justify an entry. Empty the three lists
 * after each release.
 */

/** The replacements in each compiled file. A file is named below test/, without its extension. */
type Edits = Record<string, Record<string, string>>;

/** The changelog's upgrade steps, applied to the old tests so that these still run. */
export const upgradeSteps: Record<string, Edits> = {};

/** The titles of the tests that check the very behavior that has changed, by the reason. */
export const exceptions: Record<string, string[]> = {};

/**
 * Today's wording for the texts that `wording.ts` cannot recognize as messages, usually because an
 * old test searches for them itself. The keys are test files, without `.test`.
 */
export const searchedTexts: Edits = {};
