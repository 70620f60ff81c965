/**
 * Protects users of the `balsa/level` adapter from deleting all their data by mistake.
 *
 * abstract-level ignores options that it does not understand, and `clear` without a range deletes
 * every key. A misspelled range would therefore wipe the database, so this guard rejects it.
 */

import {
  checkOption,
  describe,
  invalidValue,
  nameAdvice,
  optionError,
} from '../../../base/options/options.ts';
import { rangeFields } from '../../../for-features.ts';

interface Database {
  clear(options?: object): Promise<void>;
  sublevel(name: string, options: object): Database;
}

const ends = ['gt', 'gte', 'lt', 'lte'];
const names = [...ends, 'limit', 'reverse', 'snapshot', 'keyEncoding', 'valueEncoding', 'sync'];
const expected = "a range with 'gt', 'gte', 'lt' or 'lte', or no argument to clear all keys";
const range = rangeFields(names, expected);

/**
 * Wraps `clear` on a database and all its sublevels to validate its argument. The check cannot be
 * in `_clear`, where the mistake is no longer visible.
 */
export function guardClear(database: Database): Database {
  const clear = database.clear.bind(database);
  database.clear = async (options) => await clear(options == null ? {} : checked(options));
  // Wrap `sublevel` instead of using the `newsub` hook, which must stay empty until the application
  // adds to it.
  const sublevel = database.sublevel.bind(database);
  database.sublevel = (name, options) => guardClear(sublevel(name, options));
  return database;
}

function checked(options: unknown): object {
  const fields = checkOption(range, 'range', options);
  const unknownOption = Object.keys(fields).find((name) => !names.includes(name));
  // Unknown options are allowed alongside a range, because Level passes them to listeners and
  // plugins.
  if (unknownOption !== undefined && !ends.some((end) => end in fields)) {
    const problem = `Unknown option ${describe(unknownOption)} for clear(). Nothing was deleted.`;
    throw optionError(unknownOption, `${problem} ${nameAdvice(unknownOption, names)}`);
  }
  const { limit } = fields;
  if (limit == null || Number.isInteger(limit) || limit === Number.POSITIVE_INFINITY) return fields;
  throw invalidValue('limit', limit, 'an integer');
}
