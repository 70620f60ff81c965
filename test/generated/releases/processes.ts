/**
 * Runs a generated program's clients as processes that share one store, each with its own release.
 */

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { deserialize } from 'node:v8';
import { Prng } from '../../../src/base/prng.ts';
import type { Event, Outcome } from '../agent.ts';
import { type Clients, type Listeners, observer } from '../clients.ts';
import type { Call } from '../dice.ts';
import type { StoreSetup } from '../rounds.ts';
import { offersOf } from './surface.ts';

export interface Fleet {
  readonly seed: number;
  readonly dataDir: string;
  /** The checkout of each client, and of the observer. `a` hosts first. */
  readonly checkouts: Readonly<Record<string, string>>;
  readonly store?: StoreSetup;
}

class Process {
  readonly #child;
  readonly #responses = new Map<number, (outcome: Outcome) => void>();
  /** Resolves to the exit code when all its output is read. */
  readonly closed: Promise<number | null>;
  errors = '';

  constructor(checkout: string, options: object, onEvent: (event: Event) => void) {
    const args = [checkout, JSON.stringify(options)];
    const child = fork(new URL('child.ts', import.meta.url), args, {
      ...{ serialization: 'advanced', silent: true, execArgv: [] },
    });
    this.#child = child;
    this.closed = once(child, 'close').then(([code]) => code);
    child.stderr.on('data', (text) => {
      this.errors += text;
    });
    createInterface(child.stdout).on('line', (line) => {
      const { event, id, outcome } = messageIn(line);
      if (event) onEvent(event);
      else this.#responses.get(id)?.(outcome);
    });
  }

  perform(call: Call): Promise<Outcome> {
    return new Promise((resolve) => {
      const id = this.#responses.size;
      this.#responses.set(id, resolve);
      this.#child.send({ id, call }, () => {});
    });
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }
}

/** Parses a line of output. A kill may truncate the last one. */
function messageIn(line: string): object {
  try {
    return deserialize(Buffer.from(line, 'base64'));
  } catch {
    return {};
  }
}

export class Processes implements Clients, AsyncDisposable {
  readonly isRealTime = true;
  readonly isMixed: boolean;
  readonly storeBytesMax: number | undefined;
  /** The checkouts that have hosted, in their order. */
  readonly hosts: string[] = [];
  /** Rejects if a process exits without being killed. */
  readonly failure = Promise.withResolvers<never>();
  readonly #fleet: Fleet;
  readonly #prng: Prng;
  readonly #running = new Map<string, Process>();
  readonly #offers = new Map<string, (call: Call) => boolean>();
  #listeners: Listeners;
  #faults: Promise<unknown> = Promise.resolve();
  #host: Process | undefined;
  #isFirstFault = true;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
    this.isMixed = new Set(Object.values(fleet.checkouts)).size > 1;
    this.storeBytesMax = fleet.store?.storeBytesMax;
    this.#prng = new Prng(fleet.seed).fork('processes');
    for (const [name, checkout] of Object.entries(fleet.checkouts)) {
      this.#offers.set(name, offersOf(checkout));
    }
  }

  /** Attaches the listeners, in the form that `runProgram` expects. */
  readonly with = (listeners: Listeners): this => {
    this.#listeners = listeners;
    return this;
  };

  readonly knows = (name: string, call: Call): boolean => this.#offers.get(name)(call);

  readonly perform = async (name: string, call: Call): Promise<Outcome> =>
    await (this.#running.get(name) ?? this.#start(name)).perform(call);

  readonly crash = async (name: string): Promise<void> => {
    const process = this.#running.get(name);
    process?.signal('SIGKILL');
    await process?.closed;
  };

  /** Injects faults one at a time. The first makes the newer release take over as the host. */
  readonly hurt = (name: string): Promise<void> => {
    const later = this.#prng.pick([() => this.#endHost(), () => this.#freeze(name)]);
    const fault = this.#isFirstFault ? () => this.#upgrade() : later;
    this.#isFirstFault = false;
    this.#faults = this.#faults.then(fault);
    return this.#faults;
  };

  /** Starts the first host. */
  async begin(): Promise<void> {
    this.#start('a');
    await this.#findHost();
  }

  /** Resolves to the host's name, once there is a host. */
  async #findHost(): Promise<string> {
    for (; ; await sleep(10)) {
      for (const [name, process] of this.#running) {
        const asked = process.perform({ method: 'isHost', args: [] });
        if (!(await Promise.race([asked, process.closed]))?.result) continue;
        if (process !== this.#host) this.hosts.push(this.#fleet.checkouts[name]);
        this.#host = process;
        return name;
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#listeners = undefined;
    await Promise.all([...this.#running.keys()].map(this.crash));
  }

  #start(name: string): Process {
    const { dataDir, checkouts, seed, store } = this.#fleet;
    const options = { dataDir, shared: true, size: seed % 2 ? 1 : 3, requestTimeoutMs: 50_000 };
    const process = new Process(checkouts[name], { ...options, ...store }, (event) => {
      this.#listeners?.onEvent(name, event);
    });
    this.#running.set(name, process);
    void process.closed.then((code) => {
      this.#running.delete(name);
      if (code !== null) this.failure.reject(new Error(`${name} has exited: ${process.errors}`));
      else this.#listeners?.onCrash(name);
    });
    return process;
  }

  async #upgrade(): Promise<void> {
    do await this.#endHost();
    while (this.hosts.at(-1) !== this.#fleet.checkouts[observer]);
  }

  async #endHost(): Promise<void> {
    const name = await this.#findHost();
    if (name === observer) return;
    const process = this.#running.get(name);
    if (this.#prng.chance(0.3)) {
      await Promise.race([process.perform({ method: 'close', args: [] }), process.closed]);
    }
    await this.crash(name);
    await this.#findHost();
  }

  async #freeze(name: string): Promise<void> {
    const process = this.#running.get(name);
    process?.signal('SIGSTOP');
    await sleep(this.#prng.pick([20, 200, 1_500]));
    process?.signal('SIGCONT');
  }
}
