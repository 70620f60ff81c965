/**
 * Provides the application that each simulated process runs on the shared store. It increments,
 * writes, reads, locks and watches.
 */
import type { Lock } from '../../../../src/api/store.ts';
import { isRaftError } from '../../../../src/base/errors.ts';
import type { Prng } from '../../../../src/base/prng.ts';
import { sleep } from '../../../../src/base/time/clock.ts';
import type { EmbeddedClient } from '../../../../src/client/embedded-client.ts';
import { Caller } from '../../../../src/lab/faults/caller.ts';
import type { OperationResponse, Request } from '../../../../src/lab/faults/request.ts';
import type { HistoryWriter } from '../../../../src/lab/sim/process.ts';
import type { SimulatedProcess } from '../system/process.ts';
import type { Member, Role, SharingMachine } from './machine.ts';

export const counterKey = 'n';
export const registerKey = 'k';
/** The longest round trip of a call, if no process is frozen. */
const wayMsMax = 50;

/** What all applications of a run share. */
export interface Stage {
  readonly machine: SharingMachine;
  readonly writer: HistoryWriter;
  readonly applications: readonly Application[];
  /** The longest pause between two calls. */
  readonly pauseMs: number;
  /** The time after which no new call starts. */
  readonly untilMs: number;
}

export class Application implements Member {
  readonly process: SimulatedProcess;
  readonly role: Role;
  isSick = false;
  /** The store, once it is open. */
  store: EmbeddedClient | undefined;
  /**
   * Whether a cleanup tool has deleted this process's liveness file, which can cost it its lock and
   * its retained revisions.
   */
  wasLost = false;
  isClosing = false;
  /** The number of pending calls, including opening and closing the store. */
  pending = 0;
  /** The last counter value that the watch delivered, or `undefined` if there is no watch. */
  watched: number | undefined;
  readonly #stage: Stage;
  readonly #prng: Prng;
  #lock: Lock | undefined;
  /** Whether the process has failed to reach a host, in which case its watch may fail too. */
  #wasCutOff = false;
  /**
   * The error code with which a host with different options rejected this process. Its calls may
   * fail with that code.
   */
  #refusal: string | undefined;
  /**
   * The first counter values that the watch delivered, and that the process's own increment
   * returned.
   */
  readonly #first: { watched?: number; counted?: number; countedAtMs?: number } = {};

  constructor(stage: Stage, role: Role) {
    this.#stage = stage;
    this.role = role;
    this.process = stage.machine.kernel.spawn();
    this.#prng = stage.machine.world.prng.fork(`process ${this.process.pid}`);
    this.#begin(() => this.#run());
  }

  /** Whether the process is alive and has not started to shut down. */
  get isActive(): boolean {
    return this.process.isAlive && !this.isClosing;
  }

  kill(): void {
    this.#stage.machine.kill(this.process);
  }

  /** Closes the store, and exits. */
  close(): void {
    if (this.isClosing) return;
    this.isClosing = true;
    if (this.store !== undefined) this.process.later(() => this.#begin(() => this.#leave()));
  }

  /** Makes a call, and writes it into the history. */
  async call(request: Request, timeoutMs?: number): Promise<OperationResponse> {
    const { writer } = this.#stage;
    const process = writer.nextProcess();
    writer.add({ process, client: `process ${this.process.pid}`, type: 'invoke', ...request });
    const caller = new Caller(this.store as EmbeddedClient, this.process.clock);
    const { response, index } = await caller.execute(request, timeoutMs ? { timeoutMs } : {});
    if (response.type === 'ok' && index !== undefined) writer.acknowledged(index);
    const { op, key } = request;
    if (this.process.isAlive) writer.add({ process, op, key, ...response }, this.#refusal);
    return response;
  }

  #begin(work: () => Promise<void>): void {
    this.pending += 1;
    void work()
      .catch((error: unknown) => {
        if (this.process.isAlive) this.#report('a process meets only errors of balsa', `${error}`);
      })
      .finally(() => {
        this.pending -= 1;
      });
  }

  async #run(): Promise<void> {
    const { machine } = this.#stage;
    const peer = await machine.open(this).catch(unlessOfBalsa);
    if (peer === undefined) {
      machine.world.countCoverage('opening refused');
      this.kill();
      return;
    }
    this.store = peer.store;
    peer.events.onAny((event) => {
      const { kind } = event;
      machine.world.countCoverage(kind);
      this.#wasCutOff ||= kind === 'takeover-failed' || kind === 'host-stepped-down';
      const isMisfit = kind === 'takeover-failed' && event.message.includes('syncPolicy');
      if (isMisfit) this.#refusal = event.code;
    });
    if (this.isClosing) return await this.#leave();
    void this.#watch(peer.store);
    for (const step of [this.#count, this.#use, this.#hold]) {
      this.#begin(() => this.#repeat(() => step.call(this, peer.store)));
    }
  }

  async #leave(): Promise<void> {
    this.#lock = undefined;
    await this.store?.close();
    if (this.#stage.machine.hostIn(this.process))
      this.#report('a close ends the nodes', 'they run');
    this.kill();
  }

  async #repeat(step: () => Promise<unknown>): Promise<void> {
    const { machine, untilMs } = this.#stage;
    while (this.isActive && machine.world.time.nowMs() < untilMs) {
      await step();
      await this.#pause();
    }
  }

  #pause(): Promise<unknown> {
    return sleep(this.process.clock, 1 + this.#prng.next() * this.#stage.pauseMs);
  }

  async #count(): Promise<void> {
    const { type, value } = await this.call({ op: 'increment', key: counterKey, value: 1 });
    if (type === 'ok') this.#first.counted ??= Number(value);
    if (type === 'ok') this.#first.countedAtMs ??= this.#stage.machine.world.time.nowMs();
    this.#checkBeginning();
  }

  #use(): Promise<unknown> {
    const value = this.#prng.int(1, 1_000_000);
    const key = registerKey;
    return this.call(this.#prng.chance(0.3) ? { op: 'set', key, value } : { op: 'get', key });
  }

  async #hold(store: EmbeddedClient): Promise<void> {
    const { machine, applications } = this.#stage;
    const limits = { ttlMs: 50, timeoutMs: machine.world.setup.options.requestTimeoutMs };
    const lock = await store.lock('l', limits).catch(unlessOfBalsa);
    if (lock === undefined || !this.isActive) return;
    machine.world.countCoverage('lock taken');
    const rival = applications.find((other) => other.#lock && other.isActive && !other.wasLost);
    if (rival !== undefined && !this.wasLost) {
      this.#report('one holder of a lock', `process ${rival.process.pid} has it too`);
    }
    this.#lock = lock;
    await this.#pause();
    this.#lock = undefined;
    await lock.release().catch(unlessOfBalsa);
  }

  async #watch(store: EmbeddedClient): Promise<void> {
    const { world, host } = this.#stage.machine;
    const calledAtMs = world.time.nowMs();
    this.watched = 0;
    try {
      for await (const { changes } of store.watch<number>(counterKey)) {
        for (const change of changes) this.#see(change.type === 'delete' ? 0 : change.value);
      }
    } catch (error) {
      const isExcused = !this.isActive || this.wasLost || this.#wasCutOff;
      const isOfNodes = isRaftError(error, 'RAFT_NO_QUORUM');
      // The revision may be compacted while the call is in flight, or be lost with an unresponsive
      // host.
      const { countedAtMs = world.time.nowMs() } = this.#first;
      const { endedAtMs = Number.NaN } = host ?? {};
      const wasAwaitingResponse = endedAtMs > calledAtMs - wayMsMax && endedAtMs < countedAtMs;
      const isSoon = world.time.nowMs() - calledAtMs < wayMsMax;
      const wasOnItsWay = this.watched === 0 && (isSoon || wasAwaitingResponse);
      const isOutrun = isRaftError(error, 'RAFT_COMPACTED') && wasOnItsWay;
      if (!isExcused && !isOfNodes && !isOutrun) this.#report('a watch goes on', `${error}`);
    }
    this.watched = undefined;
  }

  #see(value: number): void {
    const { watched = 0 } = this;
    if (watched > 0 && value !== watched + 1) {
      this.#report('a watch tells every change once', `${value} follows ${watched}`);
    }
    this.watched = value;
    this.#first.watched ??= value;
    this.#checkBeginning();
  }

  #checkBeginning(): void {
    const { watched = 0, counted = Number.POSITIVE_INFINITY } = this.#first;
    if (watched > counted) this.#report('a watch begins at its call', `it has missed ${counted}`);
  }

  #report(invariant: string, text: string): void {
    this.#stage.machine.world.report(invariant, `process ${this.process.pid}: ${text}`);
  }
}

function unlessOfBalsa(error: unknown): undefined {
  if (!isRaftError(error) || error.code === 'RAFT_BROKEN_INVARIANT') throw error;
}
