/** Reads `openStore` options from a JSON file, for CLI flags such as `--store-options`. */

import { optionError } from '../base/options/options.ts';
import { parseDocument } from '../lab/text/json-document.ts';
import { readInput } from './input-file.ts';

/**
 * Returns the object in `file`, or `{}` if no file was named. Rejects with a `RAFT_INVALID_OPTION`
 * error that mentions the flag `option` if the file is unreadable or is not a JSON object.
 */
export async function readOptionsFile(option: string, file: string | undefined): Promise<object> {
  if (file === undefined) return {};
  let options: unknown;
  try {
    options = parseDocument(await readInput(file));
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw optionError(
      option,
      `Cannot read the JSON file ${file} given for ${option}: ${why}`,
      cause,
    );
  }
  if (typeof options === 'object' && options !== null && !Array.isArray(options)) return options;
  throw optionError(
    option,
    `The file ${file} given for ${option} must contain a JSON object of options.`,
  );
}
