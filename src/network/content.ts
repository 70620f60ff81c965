/** How a rule picks messages by what they say. */

import { isRecord } from '../base/options/fields.js';
import type { Option } from '../base/options/options.js';

/**
 * A function of the message, or the fields that the message must have, compared by `Object.is`.
 * The message is a `Message` of `balsa/raft`. Its bytes are valid only during the call. If the
 * function throws, the error is an uncaught exception, and the message does not match.
 */
export type ContentPredicate =
  | ((content: unknown) => boolean)
  | Readonly<Record<string, string | number | boolean>>;

/** A checked `ContentPredicate`. */
export type ContentTest =
  | ((content: unknown) => boolean)
  | readonly [name: string, value: unknown][];

export const contentOption: Option<ContentTest> = {
  expected: 'an object with fields, or a function',
  accept: (predicate) => {
    if (typeof predicate === 'function') return predicate as ContentTest;
    return isRecord(predicate) ? Object.entries(predicate) : undefined;
  },
};

export function passes(test: ContentTest, content: unknown): boolean {
  if (typeof test === 'function') return test(content);
  return test.every(([name, value]) => Object.is(Object(content)[name], value));
}
