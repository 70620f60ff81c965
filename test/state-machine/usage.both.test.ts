/**
 * Tests the usage hint that a full store adds to its error, which says what kind of data is taking
 * up the space. The hint recognizes the keys of job queues, and is estimated from a sample of the
 * keys.
 */
import { ResponseReader } from '../../src/protocol/response.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, clock, del, payloadOf, set } from '../protocol/batches.ts';
import { soak, test } from '../support/soak.ts';

/** A store filled with groups of keys. Each group is `[keyOf, count, bytes]`. */
class Filled {
  readonly machine = new StateMachine();
  #index = 0;

  constructor(...groups) {
    for (const [keyOf, count, bytes] of groups) {
      const bytesAt = typeof bytes === 'function' ? bytes : () => bytes;
      this.run(count, (at) => set(keyOf(`${at}`.padStart(6, '0')), 'x'.repeat(bytesAt(at))));
    }
  }

  run(count: number, commandOf): this {
    const commands = Array.from({ length: count }, (_, at) => commandOf(at));
    apply(this.machine, ++this.#index, { commands });
    return this;
  }

  /** Writes one more key at a limit. Returns the cached response and the one that is sent. */
  write(bytesMax = this.machine.byteLength) {
    this.run(1, () => ({ kind: 'limit', key: '', args: [bytesMax] }));
    const payload = payloadOf([{ commands: [set('new', 'x'.repeat(1_000))] }]);
    const responses = {};
    this.machine.apply(payload, { index: ++this.#index, term: 1 }, (kept) => {
      Object.assign(responses, {
        kept: Buffer.from(kept),
        sent: this.machine.withDiagnostics(kept),
      });
    });
    return responses;
  }

  note(bytesMax?: number): string {
    const bytes = Buffer.from(this.write(bytesMax).sent);
    const reader = new ResponseReader();
    reader.reset({ bytes, start: 0, end: bytes.length });
    return reader.hint;
  }
}

const jobs = (queue: string, state: string) => (at) => `balsa-queue/v1/${queue}/${state}/${at}`;
const under = (prefix: string) => (at) => `${prefix}${at}`;
const shareIn = (note: string) => Number(/(\d+)%/.exec(note)?.[1]);

test('the hint names the queue and the job state that fill the store, and gives advice', (t) => {
  const expected = {
    failed:
      /^About 100% .* failed jobs in the queue 'a\/b'\. .*remove a\/b --all-failed.*failedMax/,
    completed: /completed jobs .*--all-completed.*shorter 'keepMs'/,
    waiting: /waiting jobs .*Start workers/,
    blocked: /jobs waiting for earlier jobs in their group .*Start workers/,
    delayed: /delayed jobs/,
    active: /active jobs/,
  };

  for (const [state, pattern] of Object.entries(expected)) {
    const note = new Filled([jobs('a%2Fb', state), 20, 100], [jobs('a%2Fb', 'id'), 20, 50]).note();
    t.regex(note, pattern);
    t.is(note.includes('failed jobs'), state === 'failed');
  }
});

test('failed jobs in many queues are counted together, and the largest queues are named', (t) => {
  const queues = Array.from({ length: 30 }, (_, at) => [jobs(`q${at}`, 'failed'), 1 + at, 500]);

  const note = new Filled(...queues, [under('session:'), 250, 500]).note();

  t.regex(note, /^About 66% .* failed jobs in the queues 'q29', 'q28', 'q27' and others\. /);
  t.regex(note, /remove NAME --all-failed.*\. About 34% .* keys that begin with 'session:'\.$/);
});

soak('a few large failed jobs are identified among many small keys and jobs', (t) => {
  const small = [under('a/'), jobs('a', 'waiting'), jobs('z', 'waiting')].map((of) => [
    of,
    6_000,
    0,
  ]);

  const note = new Filled(...small, [jobs('m', 'failed'), 3, 400_000]).note();

  t.regex(note, /^About 54% of the store's space is used by failed jobs in the queue 'm'/);
});

test('many small failed jobs are not blamed, even with one large job among them, if other keys use more space', (t) => {
  const bytesAt = (at) => (at === 0 ? 450_000 : 0);

  const note = new Filled([jobs('q', 'failed'), 8_000, bytesAt], [under('f/'), 12, 450_000]).note();

  t.is(note, "About 85% of the store's space is used by keys that begin with 'f/'.");
});

soak('value sizes that repeat in a cycle do not bias the sampled estimate', (t) => {
  const bytesAt = (at) => (at % 8 === 0 ? 800 : 0);

  const note = new Filled([under('a/'), 8_192, bytesAt], [(at) => `z${at}`, 3, 400_000]).note();

  t.true(Math.abs(shareIn(note) - 49) <= 8, note);
});

test('there is no hint if the stored data is small relative to the limit', (t) => {
  const store = new Filled([jobs('q', 'failed'), 1, 10]);

  t.is(store.note(1_000), '');
  t.is(store.machine.size, 1);
});

test('at the key limit, the hint is based on the number of keys instead of their size', (t) => {
  const store = new Filled([jobs('q', 'failed'), 18, 0], [under('big/'), 2, 9_000]);
  store.run(1, () => ({ ...clock('run'), value: { rules: 6, machines: [], keysMax: 20 } }));

  t.regex(store.note(2 ** 30), /^About 90% .* failed jobs(?!.*big)/);
});

test('a usage hint shows only the first path segment of a key, and only if it is short, printable text', (t) => {
  const noteOn = (keyOf) => new Filled([keyOf, 10, 100]).note();
  const binary = (at) => Buffer.from(`\xff\xfe/${at}`, 'latin1');

  t.regex(noteOn(under('é/secret/')), /begin with 'é\/'\.$/);
  for (const keyOf of [under('secret'), under('a\nb/'), under(`${'x'.repeat(70)}/`), binary]) {
    t.is(noteOn(keyOf), '');
  }
  t.regex(noteOn(jobs('a; b', 'failed')), /queue 'a; b'\. .*remove NAME --all/);
  t.regex(noteOn(jobs('\x1b[2J', 'failed')), /failed jobs\. .*remove NAME --all/);
});

test('a usage hint reflects deletes, and is included only in a rejection', (t) => {
  const store = new Filled([jobs('q', 'failed'), 50, 1_000], [under('a/'), 10, 100]);
  const { kept, sent } = store.write();
  t.deepEqual(sent.subarray(0, kept.length), kept);
  t.false(kept.includes('failed'));

  store.run(50, (at) => del(jobs('q', 'failed')(`${at}`.padStart(6, '0'))));

  t.is(store.note(), "About 100% of the store's space is used by keys that begin with 'a/'.");
  const accepted = store.write(2 ** 30);
  t.is(accepted.sent.length, accepted.kept.length);
});
