/** Source maps that are small enough for the package. */
import { decode, encode } from '@jridgewell/sourcemap-codec';

/**
 * Keeps one position for each line of a source, where esbuild has one for each word. That leaves a
 * quarter of the size, and a stack trace still names the right file and line.
 * @param {string} text A source map of esbuild.
 * @returns {string}
 */
export function compactMap(text) {
  const map = JSON.parse(text);
  const lines = decode(map.mappings).map((segments) =>
    segments
      .filter(([, source, line], at) => {
        const [, sourceBefore, lineBefore] = segments[at - 1] ?? [];
        return at === 0 || source !== sourceBefore || line !== lineBefore;
      })
      .map((segment) => segment.slice(0, 4)),
  );
  return JSON.stringify({ ...map, names: [], mappings: encode(lines) });
}
