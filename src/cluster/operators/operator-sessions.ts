/**
 * Handles, on the thread that created the cluster, the requests of operators: other processes, such
 * as CLI commands, that inspect or change this cluster. The gateway, the thread that listens on the
 * cluster's socket, forwards their requests (`operator-messages.ts`).
 *
 * Metrics and membership changes need no state. An operator that polls for updates
 * (`operator-look`) or injects faults gets a session, which buffers the updates between polls and
 * remembers the faults. When the operator leaves or stops polling, the session ends and its faults
 * are undone.
 */
import type { MessageTo } from '../../actor/messages/message.ts';
import type { Delivered } from '../../actor/messages/messenger.ts';
import { RaftError } from '../../base/errors.ts';
import { systemClock, type Timer } from '../../base/time/clock.ts';
import type {
  FaultCondition,
  NumberedFault,
  OperatorHandlers,
} from '../../sharing/socket/operator-messages.ts';
import type { Assembly } from '../assembly.ts';
import type { LeaderWaitParts } from '../faults/leader-wait.ts';
import type { Fault } from '../faults/network-faults.ts';
import type { MemberChanges } from '../membership/member-changes.ts';
import type { ClusterObserver } from '../observer.ts';
import { Waits } from '../waits.ts';
import { busyTooLong, carryOutChange } from './operator-change.ts';
import { OperatorFaults } from './operator-faults.ts';
import { UpdateBuffer } from './update-buffer.ts';

const sessionsMax = 32;
/**
 * A session expires after this long without a request. Its operator is then frozen, or the gateway
 * is gone.
 */
const idleMsMax = 30_000;

interface Session {
  readonly updates: UpdateBuffer;
  readonly faults: OperatorFaults;
  idle: Timer | undefined;
}

export class OperatorSessions {
  readonly #assembly: Assembly;
  readonly #observer: ClusterObserver;
  readonly #changes: MemberChanges;
  readonly #parts: LeaderWaitParts;
  readonly #sessions = new Map<string, Session>();
  readonly #numbers = new WeakMap<Fault, number>();
  #lastNumber = 0;

  constructor(assembly: Assembly, observer: ClusterObserver, changes: MemberChanges) {
    this.#changes = changes;
    this.#assembly = assembly;
    this.#observer = observer;
    this.#parts = { assembly, observer, waits: new Waits(assembly, observer) };
    assembly.closing.addEventListener('abort', () => {
      for (const id of [...this.#sessions.keys()]) void this.#end(id);
    });
  }

  /**
   * Handles a request from the gateway. Errors go back in the response, so no request can crash the
   * application.
   */
  receive({ message, answer, relay }: Delivered): void {
    this.#handle(message as MessageTo<OperatorHandlers>).then(answer, relay);
  }

  async #handle(message: MessageTo<OperatorHandlers>): Promise<unknown> {
    if (message.kind === 'operator-leave') return await this.#end(message.id);
    if (message.kind === 'operator-metrics') return await this.#observer.metrics();
    if (message.kind === 'operator-change') {
      return await carryOutChange(this.#assembly, this.#changes, message);
    }
    const { updates, faults } = this.#session(message.id);
    if (message.kind === 'operator-look') {
      const traffic = this.#observer.traffic().map(({ source, destination, messages }) => {
        return [source, destination, messages];
      });
      return { condition: this.#activeFaults(), traffic, ...updates.take() };
    }
    if (systemClock.nowMs() > message.untilMs) throw busyTooLong();
    const { order } = message;
    const fault =
      order.kind === 'release' ? this.#release(order.fault) : await faults.carryOut(order);
    return { fault: fault && this.#numbered(fault), condition: this.#activeFaults() };
  }

  /** Returns an operator's session, creating it if necessary, and restarts its idle timer. */
  #session(id: string): Session {
    this.#assembly.assertOpen();
    const session = this.#sessions.get(id) ?? this.#begin(id);
    session.idle?.[Symbol.dispose]();
    session.idle = systemClock.setTimer(idleMsMax, () => void this.#end(id), { keepsAlive: false });
    return session;
  }

  #begin(id: string): Session {
    if (this.#sessions.size >= sessionsMax) {
      throw new RaftError(
        'RAFT_OVERLOADED',
        `The cluster already has ${sessionsMax} CLI or dashboard sessions attached, which is ` +
          'the limit. Close one and try again.',
      );
    }
    const faults = new OperatorFaults(this.#parts);
    const session = { updates: new UpdateBuffer(this.#assembly), faults, idle: undefined };
    this.#sessions.set(id, session);
    return session;
  }

  async #end(id: string): Promise<void> {
    const session = this.#sessions.get(id);
    if (session === undefined) return;
    this.#sessions.delete(id);
    session.idle?.[Symbol.dispose]();
    session.updates[Symbol.dispose]();
    if (!this.#assembly.closing.aborted) await session.faults.undo();
  }

  /** Heals the network fault with this number, if it is still installed. */
  #release(number: number): undefined {
    this.#assembly.networkFaults.all
      .find((fault) => this.#numbers.get(fault) === number)
      ?.release();
  }

  /** Describes the faults that are currently active, whoever injected them. */
  #activeFaults(): FaultCondition {
    const { networkFaults, failures } = this.#assembly;
    const { nodes } = this.#observer.status();
    return {
      atMs: systemClock.nowMs(),
      hopMs: networkFaults.hopMs,
      faults: networkFaults.all.map((fault) => this.#numbered(fault)),
      starting: nodes.filter(({ state }) => state === 'starting').map(({ id }) => id),
      disks: [...failures.diskFaults],
    };
  }

  /**
   * Converts a fault into a form that can be sent, with a stable number by which operators refer to
   * it.
   */
  #numbered(fault: Fault): NumberedFault {
    if (!this.#numbers.has(fault)) {
      this.#lastNumber += 1;
      this.#numbers.set(fault, this.#lastNumber);
    }
    // A rule installed by the application may contain functions, which cannot be sent in a message.
    const effect = JSON.parse(JSON.stringify(fault.effect)) as Fault['effect'];
    return { number: this.#numbers.get(fault) ?? 0, name: fault.name, effect };
  }
}
