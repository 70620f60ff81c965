/** abstract-level ignores what it does not understand. For `clear`, that means all keys. */
import { rangeFields } from '../../../api/key-range.js';
import { checkOption, invalidOption, invalidValue } from '../../../base/options/options.js';

interface Database {
  clear(options?: object): Promise<void>;
  sublevel(name: string, options: object): Database;
}

const ends = ['gt', 'gte', 'lt', 'lte'];
const names = [...ends, 'limit', 'reverse', 'snapshot', 'keyEncoding', 'valueEncoding', 'sync'];
const expected = 'a range with gt, gte, lt or lte, or nothing for all keys';
const range = rangeFields(names, expected);

/** Checks the argument of `clear`, also on all sublevels. `_clear` no longer sees the mistake. */
export function guardClear(database: Database): Database {
  const clear = database.clear.bind(database);
  database.clear = async (options) => await clear(options == null ? {} : checked(options));
  // The hook `newsub` must stay empty until the program adds to it.
  const sublevel = database.sublevel.bind(database);
  database.sublevel = (name, options) => guardClear(sublevel(name, options));
  return database;
}

function checked(options: unknown): object {
  const fields = checkOption(range, 'range', options);
  const stranger = Object.keys(fields).find((name) => !names.includes(name));
  // Beside a range, Level allows options for listeners and plugins.
  if (stranger !== undefined && !ends.some((end) => end in fields)) {
    throw invalidOption(stranger, 'does not exist', expected);
  }
  const { limit } = fields;
  if (limit == null || Number.isInteger(limit) || limit === Number.POSITIVE_INFINITY) return fields;
  throw invalidValue('limit', limit, 'a whole number');
}
