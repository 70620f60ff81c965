/**
 * Reads .ci/parts.json, which divides the long CI jobs into parts, and .ci/turn, a counter that
 * selects the part for the current run.
 */
import { readFileSync } from 'node:fs';

/**
 * Reads a text file, which may be in UTF-16 if PowerShell 5 saved it.
 * @param {URL} file
 */
function textOf(file) {
  const bytes = readFileSync(file);
  return bytes.toString(bytes[0] === 0xff ? 'utf16le' : 'utf8');
}

/**
 * Returns the jobs of each part. Soak groups start in this order, so the longest come first.
 * @returns {string[][]}
 */
export function readParts() {
  try {
    const file = new URL('../../.ci/parts.json', import.meta.url);
    const parts = JSON.parse(textOf(file).trim());
    if (Array.isArray(parts) && parts.every(Array.isArray)) return parts;
    throw new TypeError('expected a list of parts, each a list of jobs');
  } catch (cause) {
    throw new RangeError(`.ci/parts.json cannot be read: ${cause.message}`, { cause });
  }
}

/**
 * Returns the selected part, counting from 1, and the number of complete rotations before it.
 * @param {string} text The content of .ci/turn.
 * @param {number} count The number of parts.
 * @returns {{ part: number, round: number }}
 */
export function turnOf(text, count) {
  if (!/^[1-9]\d{0,8}$/.test(text.trim())) {
    throw new RangeError(`.ci/turn has ${JSON.stringify(text)}; expected one whole number from 1`);
  }
  const before = Number(text.trim()) - 1;
  return { part: (before % count) + 1, round: Math.floor(before / count) };
}

/** @returns {{ part: number, round: number }} */
export function readTurn() {
  const text = textOf(new URL('../../.ci/turn', import.meta.url));
  return turnOf(text, readParts().length);
}

/**
 * Returns a description of each problem with the parts.
 * @param {readonly (readonly string[])[]} parts
 * @param {readonly string[]} jobs All rotating jobs.
 * @returns {string[]}
 */
export function faultsOf(parts, jobs) {
  const listed = parts.flat();
  return [
    ...jobs.filter((job) => !listed.includes(job)).map((job) => `${job} is in no part`),
    ...listed.filter((job, at) => listed.indexOf(job) < at).map((job) => `${job} is in two parts`),
    ...listed.filter((job) => !jobs.includes(job)).map((job) => `${job} is no job`),
    ...parts.flatMap((part, at) => (part.length > 0 ? [] : `part ${at + 1} is empty`)),
  ];
}
