/** Reads `openStore` options from a JSON file, for CLI flags such as `--store-options`. */

import { invalidOption } from '../base/options/options.js';
import { parseDocument } from '../lab/text/json-document.js';
import { readInput } from './input-file.js';

/**
 * Returns the object in `file`, or `{}` if no file was named. Rejects with a `RAFT_INVALID_OPTION`
 * error that mentions the flag `option` if the file is unreadable or is not a JSON object.
 */
export async function readOptionsFile(option: string, file: string | undefined): Promise<object> {
  if (file === undefined) return {};
  const expected = 'a JSON file with one object of options';
  let options: unknown;
  try {
    options = parseDocument(await readInput(file));
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw invalidOption(option, `cannot be read (${file}: ${why})`, expected, cause);
  }
  if (typeof options === 'object' && options !== null && !Array.isArray(options)) return options;
  throw invalidOption(option, `names ${file}, which has no object`, expected);
}
