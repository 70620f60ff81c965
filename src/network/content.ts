/**
 * The `content` filter of a network fault rule, which restricts the rule to Raft messages with
 * particular contents, such as `{ term: 2 }`. This file validates the filter and tests a decoded
 * message against it.
 */

import { isRecord } from '../base/options/fields.ts';
import type { Option } from '../base/options/options.ts';

/**
 * The `content` option of a network fault, which limits the fault to matching Raft messages. Pass a
 * predicate function, or an object of the field values that a message must have.
 *
 * Fields are compared with `Object.is`. The function receives the decoded message (the `Message`
 * type of `balsa/raft`). Any byte arrays in the message are valid only during the call. If the
 * function throws, the error becomes an uncaught exception and the message does not match.
 */
export type ContentPredicate =
  ((content: unknown) => boolean) | Readonly<Record<string, string | number | boolean>>;

/** A validated `ContentPredicate`: the function itself, or the required fields as a list. */
export type ContentTest =
  ((content: unknown) => boolean) | readonly [name: string, value: unknown][];

export const contentOption: Option<ContentTest> = {
  expected: 'an object with the field values to match, or a predicate function',
  accept: (predicate) => {
    if (typeof predicate === 'function') return predicate as ContentTest;
    return isRecord(predicate) ? Object.entries(predicate) : undefined;
  },
};

/** Whether a decoded message satisfies the filter. */
export function matchesContent(test: ContentTest, content: unknown): boolean {
  if (typeof test === 'function') return test(content);
  return test.every(([name, value]) => Object.is(Object(content)[name], value));
}
