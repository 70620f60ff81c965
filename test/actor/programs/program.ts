/**
 * Runs a generated actor program. A supervisor, two children and a guest send each other messages
 * in rounds. After each round the faults are healed, and the model checks what happened.
 */
import { setImmediate } from 'node:timers/promises';
import { type Guest, openGuest } from '../../../src/actor/guest.ts';
import { currentThreadHost, type Host, HostThread } from '../../../src/actor/host.ts';
import { Supervisor } from '../../../src/actor/supervisor/supervisor.ts';
import { isRaftError } from '../../../src/base/errors.ts';
import { Dice } from '../../generated/dice.ts';
import { until } from '../../support/until.ts';
import { handle, Journal, party, perform, type Seen, type Send } from '../fixtures/party.ts';
import { type Round, violationsOf } from './model.ts';
import { children, drawRound, parties, type Step } from './steps.ts';

/** Where the children run: in the test's thread, together in one worker, or in a worker each. */
export type Placement = 'inline' | 'hosted' | 'threads';

const worker = new URL('../fixtures/party-thread.ts', import.meta.url);

/** Throws if the model finds a violation. Returns the kinds of results that the senders saw. */
export async function runProgram(
  seed: number,
  placement: Placement,
  rounds: number,
): Promise<Set<Seen>> {
  const dice = new Dice(seed);
  const ringBytes = dice.pick([2 ** 13, 2 ** 13, 2 ** 16, 2 ** 22]);
  await using stage = new Stage(placement, ringBytes);
  await stage.open();
  const kinds = new Set<Seen>();
  for (let at = 1; at <= rounds; at += 1) {
    const steps = drawRound(dice, ringBytes);
    const round = {
      ringBytes,
      steps,
      isInline: placement === 'inline',
      ...(await stage.play(steps)),
    };
    const violations = [...violationsOf(round), ...(await stage.leftovers())];
    if (violations.length > 0) {
      const shown = steps.map((step) => JSON.stringify(step).slice(0, 600));
      const title = `Seed ${seed}, ${placement}, rings of ${ringBytes} bytes, round ${at}:`;
      throw new Error([title, ...violations.slice(0, 5), 'Steps:', ...shown].join('\n'));
    }
    for (const seen of round.seen.values()) kinds.add(seen);
  }
  return kinds;
}

class Stage implements AsyncDisposable {
  readonly #journal = new Journal();
  readonly #supervisor: Supervisor;
  readonly #host: Host | undefined;
  readonly #deaths: Round['deaths'][number][] = [];
  #guest: Guest;

  constructor(placement: Placement, bulkBytes: number) {
    const options = { intensity: 1e6, backoff: { initialMs: 0 }, linkOptions: { bulkBytes } };
    const supervisor = new Supervisor(options);
    this.#supervisor = supervisor;
    if (placement === 'inline') this.#host = currentThreadHost(supervisor.loop, async () => party);
    if (placement === 'hosted') this.#host = new HostThread(worker, supervisor.space, 0);
    supervisor.subscribe((event) => event.kind === 'down' && this.#deaths.push(event));
    supervisor.messenger.onReceive(({ message, answer }) => {
      const result = handle(message.send, { incarnation: 1, exit() {} }, this.#journal);
      return result instanceof Promise ? result.then(answer) : answer(result);
    });
  }

  async open(): Promise<void> {
    const spec = { worker, host: this.#host, data: this.#journal.memory };
    await Promise.all(children.map((id) => this.#supervisor.start({ id, ...spec })));
    await this.#openGuest();
    await this.#heal();
  }

  async play(steps: readonly Step[]): Promise<Omit<Round, 'ringBytes' | 'steps' | 'isInline'>> {
    const seen = new Map<number, Seen>();
    const pending: Promise<void>[] = [];
    for (const step of steps) {
      if (step.kind !== 'send') await this.#disturb(step);
      else {
        const record = (result: Seen, at: number): unknown =>
          seen.set(step.sends[at].serial, result);
        pending.push(this.#send(step.sends).then((results) => results.forEach(record)));
      }
    }
    for (const id of children) this.#supervisor.resume(id);
    this.#read('unhold');
    await Promise.all(pending);
    for (const { kind, id } of steps) {
      if (kind === 'stop' && this.#supervisor.child(id).state === 'down') await this.#restart(id);
    }
    await this.#heal();
    const sends = steps.flatMap((step) => step.sends ?? []);
    return { sends, seen, deaths: this.#deaths.splice(0), journal: this.#journal };
  }

  /** Between rounds, no request is pending and no response is waiting. */
  async leftovers(): Promise<string[]> {
    const ofChildren = await Promise.all(this.#supervisor.children.map((one) => one.counters()));
    return [this.#supervisor, this.#guest.context]
      .map(({ messenger }) => messenger.counters)
      .concat(ofChildren.map(({ messenger }) => messenger))
      .filter(({ asksPending, answersWaiting }) => asksPending + answersWaiting !== 0)
      .map((counters) => `left over: ${JSON.stringify(counters)}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#supervisor[Symbol.asyncDispose]();
    await this.#host?.close();
  }

  async #disturb({ kind, id }: Exclude<Step, { kind: 'send' }>): Promise<void> {
    const supervisor = this.#supervisor;
    if (kind === 'yield') await setImmediate();
    else if (kind === 'hold') this.#read('hold');
    else if (kind === 'crash') {
      // The supervisor reads the responses after the death, but before the notice of it.
      await Promise.all([supervisor.crash(id), this.#read('unhold')]);
    } else if (kind === 'reopen-guest' || kind === 'disconnect') {
      // Connections change only once both actors have been told, which a paused one is not.
      for (const child of children) supervisor.resume(child);
      if (kind === 'disconnect') return await supervisor.disconnect('a', 'b');
      await this.#guest.close();
      await this.#openGuest();
    } else if (kind === 'restart') await this.#restart(id);
    else await supervisor[kind](id);
  }

  /** Makes the supervisor stop or resume reading what its children send. */
  #read(method: 'hold' | 'unhold'): void {
    for (const { actor } of this.#supervisor.children) this.#supervisor.mailbox[method](actor);
  }

  /** A message that is already in the mailbox may end the child before it is reported as ready. */
  async #restart(id: string): Promise<void> {
    await this.#supervisor.restart(id).catch((error) => {
      if (!isRaftError(error, 'RAFT_WORKER_FAILED')) throw error;
    });
  }

  async #openGuest(): Promise<void> {
    const port = this.#supervisor.openPort(children);
    this.#guest = await openGuest(port, (context) => party(context, this.#journal.memory));
  }

  /** Sends messages that have one sender and one recipient. Has no results if the sender dies. */
  async #send(sends: readonly Send[]): Promise<Seen[]> {
    const [{ from, to }] = sends;
    const supervisor = this.#supervisor;
    const own = { supervisor, guest: this.#guest.context };
    const actor = children.includes(to) ? supervisor.child(to).actor : (own[to].id ?? 0);
    if (own[from]) return await Promise.all(sends.map((send) => perform(own[from], actor, send)));
    const calling = supervisor.child(from).call('perform', [actor, sends]) as Promise<Seen[]>;
    return await calling.catch(() => []);
  }

  /** Resolves once all parties are running and have handled everything that was sent to them. */
  async #heal(): Promise<void> {
    const supervisor = this.#supervisor;
    const probe = { serial: 0, method: 'ask', act: 'return', timing: 'later', request: 0 } as const;
    const probes = parties.flatMap((from) =>
      parties.filter((to) => to !== from).map((to) => ({ ...probe, from, to, response: 0 })),
    );
    await supervisor.connect('a', 'b');
    let passes = 0;
    // The second pass finds an actor that a handler has ended after the first probe reached it.
    await until(async () => {
      const results = await Promise.all(probes.map((one) => this.#send([one])));
      passes = results.every(([seen]) => seen === 'answer') ? passes + 1 : 0;
      return passes === 2;
    });
  }
}
