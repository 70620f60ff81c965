/** The parts of CI, as .ci/parts.json has them, and whose turn it is. */
import { readFileSync } from 'node:fs';

/**
 * PowerShell 5 saves UTF-16.
 * @param {URL} file
 */
function textOf(file) {
  const bytes = readFileSync(file);
  return bytes.toString(bytes[0] === 0xff ? 'utf16le' : 'utf8');
}

/**
 * The jobs of each part. Its groups of the soak start in their order, so the longest come first.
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
 * The part of a turn, from 1, and how often all parts have run before it.
 * @param {string} text That of .ci/turn.
 * @param {number} count Of the parts.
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
 * What is wrong with the parts, as sentences.
 * @param {readonly (readonly string[])[]} parts
 * @param {readonly string[]} jobs All that rotate.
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
