/**
 * Tests that no internal limit, such as a buffer or batch size, is overlooked. Ordinary tests
 * rarely reach such limits, so each must either be a parameter that randomized tests set to very
 * small values, or be listed in `bounds.ts` as a fixed constant. The limits that users can reach
 * must also be documented.
 */

import { readFileSync } from 'node:fs';
import test from 'ava';
import { clientBounds } from '../../src/client/bounds.ts';
import { etcdLimits } from '../../src/etcd/limits.ts';
import { cacheLimits } from '../../src/features/cache/limits.ts';
import { queueLimits } from '../../src/features/queue/limits.ts';
import { simBounds } from '../../src/lab/sim/bounds.ts';
import { smallBounds } from '../../src/lab/sim/swarm/bound-swarm.ts';
import { nodeBounds } from '../../src/replica/bounds.ts';
import { gatewayLimits } from '../../src/sharing/gateway/bounds.ts';
import { storageLimits } from '../../src/storage/bounds.ts';
import { smallCacheLimits, smallQueueLimits } from '../support/small-limits.ts';
import { database, fixed, promised } from './bounds.ts';
import { readSources } from './source.ts';

const root = new URL('../../', import.meta.url);
const lines = ['limits.md', 'etcd/differences.md', 'edge-cases/etcd.md'].flatMap((name) =>
  readFileSync(new URL(`docs/${name}`, root), 'utf8').split('\n'),
);

/** The expression of each constant, by `PATH NAME`. */
const constants = new Map<string, string>();
for (const { path, text } of readSources(new URL('src/', root), /\.ts$/)) {
  if (!database.test(path)) continue;
  for (const [, name, value] of text.matchAll(/^(?:export )?const (\w+Max)\b[^=]*= (.*)$/gm)) {
    if (!name.endsWith('MsMax')) constants.set(`${path.slice(0, -3)} ${name}`, value);
  }
}

const listed = Object.values(fixed)
  .flat()
  .flatMap((row) => {
    const [path, ...names] = row.split(' ');
    return names.length === 0 ? path : names.map((name) => `${path} ${name}`);
  });

function covers(row: string, constant: string): boolean {
  return row.endsWith('/') ? constant.startsWith(row) : `${constant} `.startsWith(`${row} `);
}

/** Whether a line of the pages with these words has the value, as a count or as bytes. */
function isOnPage(words: string, value: number): boolean {
  const bytes = ['KiB', 'MiB', 'GiB'].map((unit, at) => `${value / 1_024 ** (at + 1)} ${unit}`);
  const forms = [value.toLocaleString('en-US'), ...bytes].join('|');
  const figure = new RegExp(`(?<![\\d,.])(?:${forms})(?![\\d]|[,.]\\d| [KMG]iB)`);
  return lines.some((line) => line.includes(words) && figure.test(line));
}

test('every constant named …Max is listed in bounds.ts, and the list has no outdated entry', (t) => {
  const rows = [...listed, ...Object.keys(promised)];
  const names = [...constants.keys()];

  const unlisted = names.filter((name) => !rows.some((row) => covers(row, name)));
  const outdated = rows.filter((row) => !names.some((name) => covers(row, name)));

  t.deepEqual({ unlisted, outdated }, { unlisted: [], outdated: [] });
});

test('each limit that is a parameter has a unique name, and its small test values are below its default', (t) => {
  const names = [nodeBounds, storageLimits, clientBounds, gatewayLimits].flatMap(Object.keys);
  const notSmall = (defaults, small) =>
    Object.keys(defaults).filter((name) => !small[name]?.every((one) => one < defaults[name]));

  t.deepEqual([...names, 'batchMax'].sort(), Object.keys(simBounds).sort());
  t.deepEqual(notSmall(simBounds, smallBounds), []);
  t.deepEqual(notSmall(queueLimits, smallQueueLimits), []);
  t.deepEqual(notSmall(cacheLimits, smallCacheLimits), []);
});

test('the limits documentation gives the value of each limit that a user can reach', (t) => {
  const ofConstants = Object.entries(promised).map(([name, words]) => {
    return [words, new Function(`return ${constants.get(name)}`)()];
  });
  const ofParameters = [
    ['Unconfirmed responses of one client', simBounds.sessionBytes],
    ['all clients, first threshold', simBounds.allBytes],
    ['all clients, second threshold', simBounds.reserveEndBytes],
    ['The limit for each client drops', simBounds.leastBytes],
    ['all named sessions together', simBounds.namedBytes],
    ['all named sessions together', simBounds.keptBytes],
    ['except for clients that have at most', simBounds.uncountedBytes],
    ['Stored values that one batch may copy', simBounds.storedBytesMax],
    ['reads to etcd at a time', etcdLimits.runningMax],
    ['Keys deleted per step', simBounds.applyStepsMax],
    ['Values in one response to `getMany`', simBounds.readBytesWanted],
    ['Rows that `locks()`', simBounds.leaseRowsWanted],
    ['Newest log entries', simBounds.cacheBytesMax],
    ['One page of a range read', simBounds.pageEntriesMax],
    ['One page of a range read', simBounds.pageBytesMax],
    ['Data buffered in all connections', simBounds.bufferedBytesMax],
    ['`add` calls waiting to be committed', queueLimits.waitingBytesMax],
    ['Delayed jobs that become ready', queueLimits.pageJobs],
    ['Cache writes waiting to be committed', cacheLimits.waitingBytesMax],
  ];

  const missing = [...ofConstants, ...ofParameters].filter((row) => !isOnPage(...row));

  t.deepEqual(missing, []);
});
