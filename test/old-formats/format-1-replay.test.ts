/**
 * Tests that replaying a log in the oldest data format (format 1) applies exactly the commands that
 * the release that wrote it applied.
 *
 * To detect duplicates, each client has a session and numbers its commands. The nodes remember a
 * limited number of sessions, and a window of recent serial numbers for each. The data directories
 * in test/releases/stored/ cannot cover these cases.
 */
import test from 'ava';
import { type Format1Batch, format1Op } from '../../src/old-formats/format-1-batch.ts';
import { Format1Replay } from '../../src/old-formats/format-1-replay.ts';

const nothing = Buffer.alloc(0);

function batchOf(serials: readonly number[], op: number, ...keys: string[]): Format1Batch {
  const [clientId = 0, firstSerial = 0, lowestSerial = 1] = serials;
  const commands = keys.map((key) => {
    return { op, flags: 0, key: Buffer.from(key), value: nothing, expected: nothing };
  });
  return { bytes: nothing, clientId, firstSerial, lowestSerial, hasTime: false, commands };
}

const register = batchOf([], format1Op.register, '');
/** Builds a batch of sets. `serials` is `[clientId, firstSerial, lowestSerial]`. */
const sets = (serials: readonly number[], ...keys: string[]): Format1Batch =>
  batchOf(serials, format1Op.set, ...keys);

const cases: readonly (readonly [string, readonly Format1Batch[], string])[] = [
  [
    'a duplicate command is applied only once',
    [register, sets([1, 1], 'a', 'b'), sets([1, 2], 'b', 'c')],
    'abc',
  ],
  [
    'a command that arrives out of order is applied',
    [register, sets([1, 2], 'b'), sets([1, 1], 'a')],
    'ba',
  ],
  [
    'a command that its client abandoned is skipped',
    [register, sets([1, 2, 2], 'b'), sets([1, 1], 'a')],
    'b',
  ],
  [
    'a command older than the serial number window is skipped',
    [register, sets([1, 9], 'b'), sets([1, 1], 'a')],
    'b',
  ],
  ['a command from an unknown session is skipped', [sets([1, 1], 'a')], ''],
  [
    'the least recently used session is evicted',
    [register, register, sets([1, 1], 'a'), register, sets([2, 1], 'x'), sets([1, 2], 'b')],
    'ab',
  ],
];

for (const [what, batches, expected] of cases) {
  test(`${what} during replay, as in data format 1`, (t) => {
    const options = {
      isStore: true,
      sessionsMax: 2,
      serialWindowMax: 4,
      casKeys: new Set<string>(),
    };
    const replay = new Format1Replay(options, undefined);

    const effects = batches.flatMap((batch) => replay.apply(batch));

    t.is(effects.map((effect) => effect.kind === 'set' && effect.command.key).join(''), expected);
  });
}
