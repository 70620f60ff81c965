/**
 * Tests which client writes a leader accepts when memory or disk is full, and how it packs batches
 * into log entries. A batch is a group of commands that a client sends in one request. It can
 * contain several atomic writes, which the code calls commits.
 *
 * Reserved space is space beyond the store's limit that cleanup work may use. A move is an atomic
 * operation that renames the first keys under one prefix to another prefix.
 */
import test from 'ava';
import { outcomeName } from '../../src/protocol/outcome.ts';
import { ResponseReader } from '../../src/protocol/response.ts';
import { Admission } from '../../src/replica/admission.ts';
import { Proposals } from '../../src/replica/proposals.ts';
import { nobody } from '../../src/replica/responses.ts';
import { shortage } from '../../src/replica/usage-monitor.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, del, move, payloadOf, set } from '../protocol/batches.ts';

const commit = (...parts) => [{ kind: 'atomic', key: '', args: [parts.length] }, ...parts];

test('when memory is full, an atomic write that only deletes is applied, and one that also adds is rejected whole', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [set('a', 1), set('b', 1)] });
  const usage = { measure() {}, shortageOf: () => shortage.memory };
  const options = { machine, raft: { heardPeers: [] }, self: { id: 'n1' } };
  const admission = new Admission(options, usage, { hasSpaceFor: () => true });
  const adding = commit(del('a'), set('c', 1));
  const outcomes = [];

  t.is(admission.admit(payloadOf([{ commands: [...adding, set('d', 1)] }]), 0), 'memory-full');
  const admitted = admission.admit(payloadOf([{ commands: [...adding, ...commit(del('b'))] }]), 0);
  machine.apply(admitted, { index: 2, term: 1 }, (response) => {
    const reader = new ResponseReader();
    reader.reset({ bytes: Buffer.from(response), start: 0, end: response.length });
    while (reader.next()) outcomes.push(outcomeName(reader.outcome));
  });

  t.deepEqual([outcomes[0], outcomes[3]], ['full', 'ok']);
  t.deepEqual([...machine.entries().keys()], ['a']);
});

test('when the disk is full, an atomic write that may use reserved space is admitted only while the log has space', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [set('a', 1), set('b', 1)] });
  const reserved = (...parts) => [{ kind: 'atomic', key: '', args: [parts.length, 0] }, ...parts];
  const admit = (lack, commands, hasSpace = true) => {
    const usage = { measure() {}, shortageOf: () => lack };
    const raft = { heardPeers: [], configuration: { voters: ['n1'] } };
    const options = { machine, raft, self: { id: 'n1' } };
    const admission = new Admission(options, usage, { hasSpaceFor: () => hasSpace });
    return admission.admit(payloadOf([{ commands }]), 0);
  };
  const swap = reserved({ kind: 'deleteSpan', key: 'a', end: 'a\0', args: [] }, set('c', 1));
  const others = [set('d', 1), ...reserved(set('e', 1)), ...reserved(move('b', 'f', 1))];

  t.is(admit(shortage.memory, swap), 'memory-full');
  t.is(admit(shortage.disk, swap, false), 'disk-full');
  machine.apply(admit(shortage.disk, [...swap, ...others]), { index: 2, term: 1 });

  t.deepEqual([...machine.entries().keys()], ['c', 'f']);
});

test('a batch that contains a move is the last batch in its log entry', (t) => {
  const proposals = new Proposals(2 ** 20);

  proposals.add(payloadOf([{ commands: commit(move('a', 'b', 1)) }]), nobody, 0);

  t.true(proposals.isFull);
});

test('a batch with expire(), which copies stored values, is the last batch in its log entry, and the copied bytes are counted', (t) => {
  const proposals = new Proposals(2 ** 20);
  const machine = new StateMachine();
  const expire = { kind: 'expire', key: 'a', args: [1_000] };

  proposals.add(payloadOf([{ commands: [set('a', 'x'.repeat(999))] }]), nobody, 0);
  t.false(proposals.isFull);
  proposals.add(payloadOf([{ commands: [expire, expire] }]), nobody, 0);
  t.true(proposals.isFull);
  const bytes = Buffer.from(proposals.takePayload().payload);
  t.false(proposals.isFull);

  machine.apply({ bytes, start: 0, end: bytes.length }, { index: 1, term: 1 });
  t.deepEqual([machine.takeCopiedBytes(), machine.takeCopiedBytes()], [2_000, 0]);
});
