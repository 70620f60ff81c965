/** The parts of CI, as .ci/parts.json has them, and whose turn it is. */
import { readFileSync } from 'node:fs';

/**
 * A cost is a time in per cent of that of `npm cit`, so it holds on a slower machine too.
 * @typedef {Record<string, number>} Costs By job.
 * @typedef {{ everyRun: Costs, parts: Costs[] }} Table
 */

/** A run takes at most five times `npm cit`. */
export const budget = 500;

/** The parts are planned for this cost, because the same run varies by several per cent. */
export const plannedMax = 475;

export const tableFile = new URL('../../.ci/parts.json', import.meta.url);

/** @returns {Table} */
export function readTable() {
  try {
    const table = JSON.parse(readFileSync(tableFile, 'utf8').trim());
    const costs = [table.everyRun, ...table.parts].flatMap(Object.values);
    if (costs.every(Number.isFinite)) return table;
    throw new TypeError('a cost is not a number');
  } catch (cause) {
    const advice = 'take it from git, and run `npm run parts`';
    throw new RangeError(`.ci/parts.json cannot be read: ${cause.message}; ${advice}`, { cause });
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
  const text = readFileSync(new URL('../../.ci/turn', import.meta.url), 'utf8');
  return turnOf(text, readTable().parts.length);
}

/** @param {Costs} costs */
export function sumOf(costs) {
  return Object.values(costs).reduce((sum, cost) => sum + cost, 0);
}

/**
 * What is wrong with a table, as sentences.
 * @param {Table} table
 * @param {readonly string[]} jobs All that rotate.
 * @returns {string[]}
 */
export function faultsOf({ everyRun, parts }, jobs) {
  const listed = parts.flatMap(Object.keys);
  const runs = parts.map((part) => Math.round(sumOf(everyRun) + sumOf(part)));
  return [
    ...jobs.filter((job) => !listed.includes(job)).map((job) => `${job} is in no part`),
    ...listed.filter((job, at) => listed.indexOf(job) < at).map((job) => `${job} is in two parts`),
    ...listed.filter((job) => !jobs.includes(job)).map((job) => `${job} is no job`),
    ...parts.flatMap((part, at) => (Object.keys(part).length > 0 ? [] : `part ${at + 1} is empty`)),
    ...runs.flatMap((cost, at) =>
      cost <= budget ? [] : `a run of part ${at + 1} costs ${cost}, and the budget is ${budget}`,
    ),
  ];
}

/**
 * Adds jobs to parts, the dearest first, each to the cheapest part.
 * @param {readonly Costs[]} parts
 * @param {Costs} jobs
 * @returns {Costs[]}
 */
function filled(parts, jobs) {
  const result = parts.map((part) => ({ ...part }));
  for (const [job, cost] of Object.entries(jobs).sort(([, a], [, b]) => b - a)) {
    const sums = result.map(sumOf);
    result[sums.indexOf(Math.min(...sums))][job] = cost;
  }
  return result;
}

/**
 * The table with these jobs and measured costs, in the fewest parts that fit. A job that moves may
 * wait for its turn twice, so jobs stay in their parts if they can.
 * @param {Table} table
 * @param {readonly string[]} jobs All that rotate.
 * @param {Costs} measured
 * @returns {Table}
 */
export function divide(table, jobs, measured) {
  const known = Object.assign({}, table.everyRun, ...table.parts, measured);
  // A new job counts as a tenth of `npm cit` until a run has measured it.
  const priced = (names) => Object.fromEntries(names.map((job) => [job, known[job] ?? 10]));
  const everyRun = priced(Object.keys(table.everyRun));
  const room = plannedMax - sumOf(everyRun);
  const fits = (parts) => parts.every((part) => sumOf(part) <= room);
  const all = priced(jobs);
  const tooDear = jobs.find((job) => all[job] > room);
  if (tooDear !== undefined) {
    throw new RangeError(
      `${tooDear} costs ${all[tooDear]}, and a part has room for ${Math.floor(room)}; ` +
        'split it (`largeFolders` or `alone` in test/runner/groups.js)',
    );
  }
  let fewest = [all];
  while (!fits(fewest)) fewest = filled(Array(fewest.length + 1).fill({}), all);

  const homeOf = (job) => table.parts.findIndex((part) => Object.hasOwn(part, job));
  const jobsAt = (home) => priced(jobs.filter((job) => homeOf(job) === home));
  const kept = table.parts.map((_, at) => jobsAt(at));
  const same = kept.length === fewest.length ? filled(kept, jobsAt(-1)) : undefined;
  const parts = same !== undefined && fits(same) ? same : fewest;
  return { everyRun, parts: parts.map((part) => priced(Object.keys(part).sort())) };
}

/**
 * The costs that a run has measured. Groups that ran side by side share the time of their step.
 * @param {string} steps Lines of `SECONDS JOB...`, with one for `quick`.
 * @param {string} groups Lines of `SECONDS GROUP`.
 * @returns {Costs}
 */
export function costsOf(steps, groups) {
  const rowsOf = (text) =>
    text
      .split('\n')
      .slice(0, -1)
      .map((line) => line.split(' '));
  const weights = new Map(rowsOf(groups).map(([seconds, group]) => [`soak:${group}`, +seconds]));
  const weightOf = (job) => weights.get(job) ?? 1;
  const unit = Math.max(1, Number(rowsOf(steps).find(([, job]) => job === 'quick')[0]));
  const costs = rowsOf(steps).flatMap(([seconds, ...jobs]) => {
    const share = seconds / unit / jobs.reduce((sum, job) => sum + weightOf(job), 0);
    return jobs.map((job) => [job, Math.round(1000 * share * weightOf(job)) / 10]);
  });
  return Object.fromEntries(costs);
}
