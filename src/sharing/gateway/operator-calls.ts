/**
 * The calls of operators (`sharing/socket/operator-messages.ts`). They come from another
 * process, so each argument is checked.
 */

import type { ActorContext } from '../../actor/behavior.js';
import { type ActorRef, actorRef } from '../../actor/messages/message.js';
import { supervisorId } from '../../actor/space.js';
import { isRaftError, RaftError } from '../../base/errors.js';
import { MemberTable, startsOf } from '../../base/memory/member-table.js';
import {
  checkOption,
  checkOptions,
  invalidValue,
  type Option,
  type OptionTable,
  oneOf,
  unknownNode,
  whole,
} from '../../base/options/options.js';
import { sleep, systemClock } from '../../base/time/clock.js';
import { FailureBoard } from '../../client/routing/failure-board.js';
import { GaugeBoard } from '../../replica/gauges.js';
import type {
  NodeAnswer,
  NodeCall,
  NodeCalls,
  NodeHandlers,
} from '../../replica/node/node-calls.js';
import { type NodeFacts, nodeStatusOf } from '../../status/reading.js';
import type { NodeStatus, ReportQuery, Reports } from '../../status/status.js';
import type {
  ChangeOrder,
  ClusterUpdates,
  FaultOrder,
  MembersView,
  OperatorHandlers,
  OperatorMethods,
} from '../socket/operator-messages.js';
import type { Presence } from '../socket/presence.js';
import type { NodeMemories } from './node-memories.js';
import type { GatewayRecord } from './record.js';

export interface CallSignals {
  /** Aborts when nobody waits for the result any more. */
  readonly signal: AbortSignal;
  /** Aborts when the connection ends. It is the same for all calls of a connection. */
  readonly closed: AbortSignal;
}

type Methods = {
  readonly [Name in keyof OperatorMethods]: (
    args: readonly unknown[],
    signals: CallSignals,
  ) => ReturnType<OperatorMethods[Name]> | Promise<ReturnType<OperatorMethods[Name]>>;
};

/** What one connection has begun. */
interface Caller {
  /** Its name for the nodes and the supervisor. */
  readonly id: string;
  /** The node that makes its export. */
  exporter: ActorRef<NodeHandlers> | undefined;
  hasSession: boolean;
  /** The look that the supervisor has not answered yet, and an answer that was not fetched. */
  asking: Promise<void> | undefined;
  news: ClusterUpdates | undefined;
}

const supervisor = actorRef<OperatorHandlers>(supervisorId);
/** The operator has its own time limits. This one ends what it has left behind. */
const askMsMax = 86_400_000;
/** A look waits so long for the thread of the program, and then does without it. */
const updatesWaitMsMax = 250;
/** An order that the thread of the program has not begun by then is dropped. */
const orderMsMax = 5_000;
const logLength = 20;

const reportName = oneOf<keyof Reports>([
  'usage',
  'latency',
  'prefixes',
  'keys',
  'locks',
  'election',
]);
const key: Option<string> = {
  expected: 'a string',
  default: '',
  accept: (given) => (typeof given === 'string' ? given : undefined),
};
const reportQuery: OptionTable<Required<ReportQuery>> = { prefix: key, from: key, deeper: key };
const duration = whole({ min: 1, max: askMsMax });

export class OperatorCalls {
  readonly #context: ActorContext<GatewayRecord>;
  readonly #members: MemberTable;
  readonly #failures: FailureBoard;
  readonly #memories: NodeMemories;
  readonly #presence: () => Presence;
  readonly #callers = new WeakMap<AbortSignal, Caller>();
  #callersCount = 0;

  constructor(
    context: ActorContext<GatewayRecord>,
    memories: NodeMemories,
    presence: () => Presence,
  ) {
    this.#presence = presence;
    this.#memories = memories;
    this.#context = context;
    this.#members = new MemberTable(context.data.members);
    this.#failures = new FailureBoard(context.data.failures, this.#members);
  }

  /** The result is JSON. Rejects with `RAFT_INVALID_OPTION` for a call that it does not know. */
  async call(method: string, args: unknown[], signals: CallSignals): Promise<unknown> {
    if (!Object.hasOwn(this.#methods, method)) {
      throw invalidValue('method', method, Object.keys(this.#methods).join(', '));
    }
    return await this.#methods[method as keyof Methods](args, signals);
  }

  readonly #methods: Methods = {
    nodes: () => this.#nodes(),
    members: () => this.#view(),
    metrics: (_args, { signal }) =>
      this.#context.ask(supervisor, { kind: 'operator-metrics' }, { timeoutMs: askMsMax, signal }),
    ping: async ([node, timeoutMs], { signal }) => {
      const limit = { timeoutMs: checkOption(duration, 'timeoutMs', timeoutMs), signal };
      await this.#ask(this.#node(node), ['ping'], limit);
    },
    log: ([node, timeoutMs], { signal }) => {
      const limit = { timeoutMs: checkOption(duration, 'timeoutMs', timeoutMs), signal };
      return this.#ask(this.#node(node), ['logTail', logLength], limit);
    },
    report: ([node, name, query], { signal }) => {
      const call = [
        'report',
        checkOption(reportName, 'name', name),
        checkOptions(reportQuery, query, 'query'),
      ] as const;
      return this.#ask(this.#node(node), call, { timeoutMs: askMsMax, signal });
    },
    presence: () => this.#presence(),
    beginExport: ([node, given], { signal, closed }) => {
      const minIndex = checkOption(whole({ min: 0 }), 'minIndex', given);
      const caller = this.#caller(closed);
      this.#endExport(caller);
      caller.exporter = this.#node(node);
      const call = ['beginExport', { id: caller.id, minIndex }] as const;
      return this.#ask(caller.exporter, call, { timeoutMs: askMsMax, signal });
    },
    readExport: (_args, { signal, closed }) => this.#readExport(this.#caller(closed), signal),
    look: (_args, { closed }) => this.#look(this.#caller(closed), closed),
    order: ([order], { signal, closed }) => {
      const caller = this.#caller(closed);
      caller.hasSession = true;
      const untilMs = systemClock.nowMs() + orderMsMax;
      const message = { id: caller.id, order: order as FaultOrder, untilMs };
      const limit = { timeoutMs: askMsMax, signal };
      return this.#context.ask(supervisor, { kind: 'operator-order', ...message }, limit);
    },
    change: ([order, given], { signal }) => {
      const timeoutMs = checkOption(duration, 'timeoutMs', given);
      const untilMs = systemClock.nowMs() + timeoutMs;
      const message = { order: order as ChangeOrder, timeoutMs, untilMs };
      const limit = { timeoutMs: timeoutMs + askMsMax, signal };
      return this.#context.ask(supervisor, { kind: 'operator-change', ...message }, limit);
    },
  };

  /** Both parts are of one version of the table. */
  #view(): MembersView {
    for (;;) {
      const { version, configuration } = this.#members;
      const nodes = this.#nodes();
      if (this.#members.version === version) return { nodes, configuration };
    }
  }

  #nodes(): NodeStatus[] {
    const { space } = this.#context;
    return this.#members.all.flatMap((row) => {
      const { id, actor } = row;
      const memory = this.#memories.of(id);
      if (memory === undefined) return [];
      const incarnation = space.incarnation(actor);
      const failure = this.#failures.failureOf(id);
      const board = new GaugeBoard(memory.gauges, this.#members);
      const gauges = board.read();
      if (gauges === undefined) throw new RaftError('RAFT_OVERLOADED', `${id} cannot be seen now`);
      const facts: NodeFacts = {
        id,
        incarnation: startsOf(row, incarnation),
        state: incarnation === 0 ? 'down' : space.isPaused(actor) ? 'paused' : 'running',
        isDiverged: board.isDiverged,
        failure,
      };
      return nodeStatusOf(gauges, facts, this.#members.configuration);
    });
  }

  #node(id: unknown): ActorRef<NodeHandlers> {
    const member = this.#members.all.find((one) => one.id === id);
    if (member === undefined) throw unknownNode(String(id), this.#members.ids);
    return actorRef<NodeHandlers>(member.actor);
  }

  #ask<Name extends keyof NodeCalls>(
    node: ActorRef<NodeHandlers>,
    call: NodeCall<Name>,
    limit: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<NodeAnswer<Name>> {
    return this.#context.ask(node, { kind: 'call', call }, limit) as Promise<NodeAnswer<Name>>;
  }

  async #readExport(
    caller: Caller,
    signal: AbortSignal,
  ): Promise<ReturnType<OperatorMethods['readExport']>> {
    const { id, exporter } = caller;
    // The operator may have come here from a process that has ended.
    if (exporter === undefined) throw new RaftError('RAFT_NODE_DOWN', 'this export has ended');
    const limit = { timeoutMs: askMsMax, signal };
    const part = await this.#ask(exporter, ['readExport', id], limit);
    const { name, bytes, isLast } = part;
    if (isLast) this.#endExport(caller);
    const base64 = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
    return { name, base64, isLast };
  }

  #endExport(caller: Caller): void {
    const { id, exporter } = caller;
    caller.exporter = undefined;
    const message = { kind: 'call', call: ['endExport', id] } as const;
    if (exporter) this.#tell(() => this.#context.tell(exporter, message));
  }

  async #look(caller: Caller, signal: AbortSignal): Promise<ReturnType<OperatorMethods['look']>> {
    // One question at a time: the ring of a program that is blocked must not fill up.
    if (caller.asking === undefined && caller.news === undefined) {
      caller.asking = this.#requestUpdates(caller, signal);
      await sleep(systemClock, updatesWaitMsMax, { until: caller.asking });
    }
    const { news: updates } = caller;
    caller.news = undefined;
    return { nowMs: systemClock.nowMs(), ...this.#view(), ...(updates && { news: updates }) };
  }

  /** Without news, the operator still sees the nodes. */
  async #requestUpdates(caller: Caller, signal: AbortSignal): Promise<void> {
    caller.hasSession = true;
    const limit = { timeoutMs: askMsMax, signal };
    const asking = this.#context.ask(supervisor, { kind: 'operator-look', id: caller.id }, limit);
    caller.news = await asking.catch(() => undefined);
    caller.asking = undefined;
  }

  #caller(closed: AbortSignal): Caller {
    const known = this.#callers.get(closed);
    if (known !== undefined) return known;
    this.#callersCount += 1;
    const id = `${this.#context.incarnation}.${this.#callersCount}`;
    const caller = {
      id,
      exporter: undefined,
      hasSession: false,
      asking: undefined,
      news: undefined,
    };
    this.#callers.set(closed, caller);
    closed.addEventListener('abort', () => {
      this.#endExport(caller);
      if (!caller.hasSession) return;
      this.#tell(() => this.#context.tell(supervisor, { kind: 'operator-leave', id }));
    });
    return caller;
  }

  /** If the message does not arrive, what it would have ended ends after its idle time. */
  #tell(send: () => unknown): void {
    try {
      send();
    } catch (error) {
      if (!isRaftError(error)) throw error;
    }
  }
}
