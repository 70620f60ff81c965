/**
 * Tests the store's state machine by applying arbitrary logs to it and to a simple reference model
 * (model.ts). A "pitfall" is a numbered category of bugs in docs/internals/mutation-tests.md.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import { bytesOf, type StateSnapshot } from '../../src/protocol/snapshot-format.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { applyEach, ask, type Batch, type CommandResult, payloadOf } from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';
import { changesAfter } from '../replica/watcher.ts';
import { withErrorInReport } from '../support/property-report.ts';
import { trials } from '../support/seeds.ts';
import { asWritten, type Entry, keys, logs } from './logs.ts';
import { keysIn, type Row, StoreModel } from './model.ts';
import { type Question, readSpan } from './spans.ts';

const limits = { keysMax: 4, sessionsMax: 3, serialWindowMax: 4, sessionTtlMs: 150 };

/**
 * Applies a log to the model, and passes each entry to `visit` with the model's responses. A batch
 * that reuses a serial number is a retry, so it gets the same commands.
 */
function play(
  log: readonly Entry[],
  model: StoreModel,
  visit: (
    batches: Batch[],
    at: { index: number; term: number },
    responses: CommandResult[],
  ) => void,
): void {
  let term = 0;
  const sent = new Map<string, Batch['commands']>();
  for (const [i, { batches, isNewTerm }] of log.entries()) {
    if (isNewTerm) term += 1;
    const responses: CommandResult[] = [];
    const written = batches.map((batch) => {
      const { clientId, firstSerial } = batch;
      const name = clientId === 0 ? '' : `${clientId} ${firstSerial}`;
      const commands = sent.get(name) ?? asWritten(batch.commands, model);
      if (name !== '') sent.set(name, commands);
      const own = { ...batch, commands };
      responses.push(...model.apply(own, i + 1, term));
      return own;
    });
    visit(written, { index: i + 1, term }, responses);
  }
}

test('any log gives the same responses and state as a plain map that deduplicates retries @slow', async (t) => {
  const property = fc.property(logs, (log) => {
    const machine = new StateMachine(limits);
    const model = new StoreModel(limits);
    play(log, model, (batches, at, responses) => {
      assert.deepStrictEqual(applyEach(machine, at, ...batches).flat(), responses);

      const values = [...model.present].map(([key, { value }]) => [key, value] as const);
      assert.deepEqual(machine.entries(), new Map(values));
      assert.equal(machine.size, model.present.size);
      assert.equal(machine.revision, model.revision);
      assert.equal(machine.sessionCount, model.clients.size);
    });
  });

  await t.notThrowsAsync(fc.assert(property, { numRuns: trials(50, 2_000), ...withErrorInReport }));
});

const question = fc.record<Question>({
  key: keys,
  end: fc.option(keys, { nil: undefined }),
  revision: fc.nat({ max: 25 }),
  limit: fc.integer({ min: 1, max: 4 }),
  isReverse: fc.boolean(),
});

function whyNot({ oldest, revision }: StoreModel, asked: number): unknown[] | undefined {
  if (asked === 0) return undefined;
  if (asked < oldest) return ['compacted', [oldest]];
  return asked > revision ? ['future', [revision]] : undefined;
}

function readsAsModel(machine: StateMachine, model: StoreModel, question: Question): void {
  const { key, revision, isReverse } = question;
  const state = model.states.get(revision || model.revision) ?? new Map<string, Row>();
  const problem = whyNot(model, revision);

  const rows = keysIn(state, question).map((each) => state.get(each));
  assert.deepEqual(readSpan(machine, question), problem ?? (isReverse ? rows.reverse() : rows));
  const [one] = ask(machine, 1, { kind: 'get', key, args: [revision] });
  const value = state.get(key)?.value;
  const expected = problem ?? [value === undefined ? 'absent' : 'ok', value];
  assert.deepEqual([one?.outcome, one?.result], expected);

  const updates = changesAfter(machine, revision, question);
  const isOld = Math.max(1, revision) < model.oldest;
  const changes = model.changes.filter((row) => {
    return row.revision > revision && keysIn(new Map([[row.key, row]]), question).length > 0;
  });
  if (isOld) assert.equal(updates.missed, model.oldest);
  else assert.deepEqual(updates, { changes, missed: undefined });
}

test('gets, range reads and watches match the model at every revision since the last compaction', async (t) => {
  const questions = fc.array(question, { minLength: 5, maxLength: 15, size: 'max' });
  const property = fc.property(logs, questions, (log, asked) => {
    const machine = new StateMachine(limits);
    const model = new StoreModel(limits);
    play(log, model, (batches, at) => applyEach(machine, at, ...batches));

    for (const each of asked) readsAsModel(machine, model, each);
  });

  await t.notThrowsAsync(fc.assert(property, { numRuns: trials(40, 1_500), ...withErrorInReport }));
});

test('replicas have the same state at every index, even if one produces no responses or is restored from snapshots (pitfalls 25, 34) @slow', async (t) => {
  const moments = fc.array(fc.boolean(), { maxLength: 30, size: 'max' });
  const property = fc.property(logs, moments, fc.array(question), (log, when, asked) => {
    const responding = new StateMachine(limits);
    const silent = new StateMachine(limits);
    let restarting = new StateMachine(limits);
    /** These snapshots are read only after the whole log has been applied. */
    const snapshots: [StateSnapshot, Uint8Array][] = [];
    const model = new StoreModel(limits);
    play(log, model, (batches, at) => {
      if (when[at.index]) {
        const snapshot = snapshotOf(restarting);
        restarting = new StateMachine(limits);
        restore(restarting, snapshot);
        snapshots.push([responding.snapshot(), snapshot]);
      }
      const payload = payloadOf(batches);
      for (const machine of [silent, restarting]) machine.apply(payload, at);
      responding.apply(payload, at, () => {});

      assert.equal(silent.digest(), responding.digest());
      assert.equal(restarting.digest(), responding.digest());
      assert.deepEqual(snapshotOf(restarting), snapshotOf(responding));
    });
    for (const each of asked) readsAsModel(restarting, model, each);
    for (const [snapshot, expected] of snapshots) assert.deepEqual(bytesOf(snapshot), expected);
  });

  await t.notThrowsAsync(fc.assert(property, { numRuns: trials(15, 1_500), ...withErrorInReport }));
});
