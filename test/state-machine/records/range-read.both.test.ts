/** Tests that long range reads are split into pages, so that no single read blocks a node. */
import { codecs } from '../../../src/api/codec.ts';
import { entriesOf } from '../../../src/client/batches/responses.ts';
import { commandFlag } from '../../../src/protocol/command.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { apply, ask, set } from '../../protocol/batches.ts';
import { soak, test } from '../../support/soak.ts';
import { readSpan } from '../spans.ts';

const everything = { key: '', end: undefined };
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const nameOf = (at: number): string => `key${String(at).padStart(6, '0')}`;

/** Returns a store in which only every 300th of 15,000 keys remains. */
function sparseStore(): StateMachine {
  const machine = new StateMachine();
  apply(machine, 1, { commands: range(15_000).map((at) => set(nameOf(at), at)) });
  const others = range(15_000).filter((at) => at % 300 !== 0);
  apply(machine, 2, { commands: others.map((at) => ({ kind: 'delete', key: nameOf(at) })) });
  return machine;
}

for (const isReverse of [false, true]) {
  test(`a range read finds every key among many deleted ones, ${isReverse ? 'backwards' : 'forwards'}`, (t) => {
    const machine = sparseStore();
    const left = range(50).map((at) => nameOf(300 * at));

    const question = { ...everything, revision: 0, limit: 1_000_000, isReverse };
    const entries = readSpan(machine, question) as { key: string }[];

    t.deepEqual(
      entries.map(({ key }) => key),
      isReverse ? left.reverse() : left,
    );
  });
}

soak('counting keys returns at most 20,000 per page', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: range(50_000).map((at) => set(nameOf(at), at)) });
  const flags = commandFlag.isCount;
  const counts: number[] = [];

  for (let key = ''; ;) {
    const [page] = ask(machine, 1, {
      kind: 'page',
      key,
      end: undefined,
      args: [1e9, 50_001],
      flags,
    });
    const bytes = page?.result as Buffer;
    counts.push(bytes.readDoubleLE());
    if (page?.outcome === 'ok') break;
    key = `${entriesOf(bytes, codecs.balsa, 8)[0]?.key}\0`;
  }

  t.deepEqual(counts, [20_000, 20_000, 10_000]);
});

test('a page holds at most 256 KiB plus one value', (t) => {
  const machine = new StateMachine();
  for (const at of range(10)) {
    apply(machine, at + 1, { commands: [set(nameOf(at), 'v'.repeat(100_000))] });
  }

  const [page] = ask(machine, 10, { ...everything, kind: 'page', args: [1e9, 0] });

  t.is(page?.outcome, 'done');
  // The last entry only marks where the next page starts.
  t.is(entriesOf(page?.result as Buffer, codecs.balsa).length, 3 + 1);
});
