/**
 * Checks whether instances of a user's state machine share state through module-level variables, as
 * part of `simulate`.
 *
 * The check loads the module in a new worker thread, where it and its imports are still unused. In
 * the test's own thread, the nodes have already modified any shared state, and replaying the same
 * commands might not change it again.
 *
 * The worker applies the recorded commands to two instances in turn, while a third stays idle.
 * State is shared if the idle instance's query results change, or if the second instance behaves
 * differently from the first.
 */
import { deserialize, serialize } from 'node:v8';
import { Preloads } from '../../../actor/supervisor/preloads.js';
import { runTrial } from '../../../actor/supervisor/trial-thread.js';
import { compareReplies, decode, mismatchText, type Reply, replyOf } from './compare.js';
import type { Command } from './history.js';
import { applyText, queryText, type Script } from './replay.js';

const timeoutMs = 5_000;
/** The total size of the commands that the worker replays, counted from the first command. */
const commandBytesMax = 2 ** 18;

/** A serialized result, or `undefined` if the call threw. */
type Sent = Uint8Array | undefined;
/**
 * What one instance returned: `results` for the commands, and `answers` for the queries after them.
 */
type Run = Record<'results' | 'answers', Sent[]>;

interface Seen {
  /** The idle instance's query results: twice at the start, and once after the first run. */
  readonly idle: readonly [Sent[], Sent[], Sent[]];
  /** The results of two instances that apply the commands one after the other. */
  readonly runs: readonly [Run, Run];
}

/**
 * The worker's code, which computes a `Seen` from `url` and `input`. It is a string so that no
 * compiler or bundler transforms it.
 */
const program = `
  const { serialize, deserialize } = await import('node:v8');
  const now = Date.now();
  Date.now = () => now;
  globalThis.Date = new Proxy(Date, {
    construct: (real, args, target) => Reflect.construct(real, args.length ? args : [now], target),
  });
  performance.now = process.uptime = () => 0;
  process.hrtime = Object.assign(() => [0, 0], { bigint: () => 0n });
  const sequence = (seed = 1) => () => (seed = (seed * 48271) % 2147483647) / 2147483647;
  const realRandom = Math.random;
  let queryRandom;
  Math.random = () => (queryRandom ?? realRandom)();
  const { default: crypto } = await import('node:crypto');
  let hasDrawn = false;
  for (const name of ['randomInt', 'randomBytes', 'randomFillSync', 'getRandomValues']) {
    const owner = name in crypto.webcrypto ? crypto.webcrypto : crypto;
    const real = owner[name].bind(owner);
    owner[name] = (...args) => ((hasDrawn = true), real(...args));
  }
  (await import('node:module')).syncBuiltinESMExports();
  const module = await import(url);
  const create = module.createStateMachine ?? module.default.createStateMachine;
  const read = () => deserialize(Buffer.from(input, 'base64'));
  const reply = (call) => {
    try { return serialize(call()); } catch {}
  };
  const ask = (machine) => {
    hasDrawn = false;
    const answers = read().queries.map((one) => {
      queryRandom = sequence();
      return reply(() => machine.query(one));
    });
    queryRandom = undefined;
    if (hasDrawn) throw new Error('A query used random numbers, so its results cannot be compared.');
    return answers;
  };
  const run = (machine) => ({
    results: read().commands.map(({ value, index, nowMs, version, draws }) => {
      const further = sequence();
      const random = () => draws.shift() ?? further();
      return reply(() => machine.apply(value, index, { nowMs, version, random }));
    }),
    answers: ask(machine),
  });
  const witness = create();
  const [before, again, first] = [ask(witness), ask(witness), run(create())];
  return { idle: [before, again, ask(witness)], runs: [first, run(create())] };`;

/**
 * Resolves to a description of the evidence for shared state, or to `undefined` if there is none.
 * Rejects if the worker cannot load or check the module.
 */
export async function sharingInFreshModule(
  url: string,
  script: Script,
): Promise<string | undefined> {
  const { rounds, queries } = script;
  let bytes = 0;
  const commands = rounds.flat().filter((command) => {
    bytes += command.bytes.length;
    return bytes <= commandBytesMax;
  });
  const findDifference = (): Promise<Difference | undefined> =>
    observe(url, commands, queries).then((seen) => firstDifference(seen, commands, queries));
  const first = await findDifference();
  // Require the same difference in a second worker. Clocks are frozen there, and a difference from
  // another source, such as a UUID, does not recur.
  const second = first && (await findDifference());
  const isRepeated = second?.replies.every(
    (reply, at) => compareReplies(reply, first?.replies[at] ?? 'throws') === 'equal',
  );
  return isRepeated ? first?.text : undefined;
}

async function observe(
  url: string,
  commands: Command[],
  queries: readonly Buffer[],
): Promise<Seen> {
  const input = serialize({
    commands: commands.map(({ bytes, reply: _, ...rest }) => ({ ...rest, value: decode(bytes) })),
    queries: queries.map(decode),
  });
  const body = `const [url, input] = ${JSON.stringify([url, input.toString('base64')])};${program}`;
  const preloads = Preloads.ofThisThread();
  return (await runTrial(body, {
    inheritance: preloads.only(preloads.loaders),
    timeoutMs,
  })) as Seen;
}

interface Difference {
  readonly text: string;
  readonly replies: readonly Reply[];
}

function firstDifference(
  seen: Seen,
  commands: Command[],
  queries: readonly Buffer[],
): Difference | undefined {
  const [before, again, after] = seen.idle;
  const [first, second] = seen.runs;
  const last = commands.at(-1);
  if (last === undefined) return undefined;
  const then = '\nThen, on the second instance,';
  const idle = `Only the first instance applied the commands, up to ${applyText(last)}.${then}`;
  const next = `Both instances applied the same commands, up to ${applyText(last)}.${then}`;
  const steady = [...queries.entries()].filter(([at]) => !differenceOf('', again[at], before[at]));
  return [
    ...steady.map(([at, one]) => differenceOf(`${idle} ${queryText(one)}`, after[at], before[at])),
    ...commands.map((one, at) =>
      differenceOf(`${next} ${applyText(one)}`, second.results[at], first.results[at]),
    ),
    // Skip queries that may differ because the instance was created later, such as one that returns
    // its age.
    ...steady
      .filter(([at]) => !differenceOf('', second.answers[at], before[at]))
      .map(([at, one]) =>
        differenceOf(`${next} ${queryText(one)}`, second.answers[at], first.answers[at]),
      ),
  ].find(Boolean);
}

function differenceOf(call: string, one: Sent, other: Sent): Difference | undefined {
  const [found, expected] = [received(one), received(other)];
  if (compareReplies(found, expected) === 'equal') return undefined;
  const text = `${call} ${mismatchText(found, expected)}.`;
  return { text, replies: [found, expected] };
}

function received(sent: Sent): Reply {
  return sent === undefined ? 'throws' : replyOf(() => deserialize(sent));
}
