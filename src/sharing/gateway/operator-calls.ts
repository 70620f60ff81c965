/**
 * Implements the calls with which an _operator_ (a tool in another process, such as the CLI)
 * inspects or changes a running cluster. This code runs in the gateway, the thread that serves the
 * cluster's socket. `sharing/socket/operator-messages.ts` defines the calls.
 *
 * Node status is read from shared memory. Logs, reports and exports are requested from a node.
 * Metrics, faults and membership changes go to the supervisor, which manages the nodes from the
 * application's thread. Arguments come from another process, so each one is validated.
 */

import type { ActorContext } from '../../actor/behavior.ts';
import { type ActorRef, actorRef } from '../../actor/messages/message.ts';
import { supervisorId } from '../../actor/space.ts';
import { isRaftError, RaftError } from '../../base/errors.ts';
import { MemberTable, startsOf } from '../../base/memory/member-table.ts';
import {
  checkOption,
  checkOptions,
  describe,
  integer,
  type Option,
  type OptionTable,
  oneOf,
  optionError,
  unknownNode,
} from '../../base/options/options.ts';
import { sleep, systemClock } from '../../base/time/clock.ts';
import { FailureBoard } from '../../client/routing/failure-board.ts';
import { GaugeBoard } from '../../replica/gauges.ts';
import type {
  NodeCall,
  NodeCallResult,
  NodeCalls,
  NodeHandlers,
} from '../../replica/node/node-calls.ts';
import type { NodeStatus, ReportQuery, Reports } from '../../status/status.ts';
import { type NodeFacts, nodeStatusOf } from '../../status/status-builder.ts';
import type {
  ChangeOrder,
  ClusterUpdates,
  FaultOrder,
  MembersView,
  OperatorHandlers,
  OperatorMethods,
} from '../socket/operator-messages.ts';
import type { Presence } from '../socket/presence.ts';
import type { NodeMemories } from './node-memories.ts';
import type { GatewayRecord } from './startup-record.ts';

export interface CallSignals {
  /** Aborted when the caller no longer waits for the result. */
  readonly signal: AbortSignal;
  /**
   * Aborted when the connection closes. All calls of a connection share this signal, so it also
   * identifies the connection.
   */
  readonly closed: AbortSignal;
}

type Methods = {
  readonly [Name in keyof OperatorMethods]: (
    args: readonly unknown[],
    signals: CallSignals,
  ) => ReturnType<OperatorMethods[Name]> | Promise<ReturnType<OperatorMethods[Name]>>;
};

/** The state of one operator connection. */
interface Caller {
  /** Identifies the connection to the nodes and the supervisor. */
  readonly id: string;
  /** The node that is producing this connection's export, if any. */
  exporter: ActorRef<NodeHandlers> | undefined;
  /**
   * Whether the supervisor may have state for this connection, and must be notified when it closes.
   */
  hasSession: boolean;
  /**
   * The pending request to the supervisor for updates, and a response that the operator has not
   * fetched yet.
   */
  asking: Promise<void> | undefined;
  news: ClusterUpdates | undefined;
}

const supervisor = actorRef<OperatorHandlers>(supervisorId);
/**
 * The timeout for requests to other actors. The operator has its own timeouts, so this one only
 * cleans up abandoned requests.
 */
const requestMsMax = 86_400_000;
/** How long `look` waits for the application's thread before it responds without updates. */
const updatesWaitMsMax = 250;
/** A fault order is dropped if the application's thread has not started it within this time. */
const orderMsMax = 5_000;
const logLength = 20;

const reportName = oneOf<keyof Reports>([
  'usage',
  'latency',
  'prefixes',
  'keys',
  'locks',
  'election',
  'write',
]);
const key: Option<string> = {
  expected: 'a string',
  default: '',
  accept: (given) => (typeof given === 'string' ? given : undefined),
};
const counter = integer({ min: 0, default: 0 });
const reportQuery: OptionTable<Required<ReportQuery>> = {
  prefix: key,
  from: key,
  deeper: key,
  clientId: counter,
  firstSerial: counter,
  afterIndex: counter,
};
const duration = integer({ min: 1, max: requestMsMax });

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

  /**
   * Runs a call and resolves to a JSON-serializable result. Rejects with `RAFT_INVALID_OPTION` for
   * an unknown method.
   */
  async call(method: string, args: unknown[], signals: CallSignals): Promise<unknown> {
    if (!Object.hasOwn(this.#methods, method)) {
      throw optionError(
        'method',
        `The process that hosts the store does not support the call ${describe(method)}. Run ` +
          'the same balsa release in all processes.',
      );
    }
    return await this.#methods[method as keyof Methods](args, signals);
  }

  readonly #methods: Methods = {
    nodes: () => this.#nodes(),
    members: () => this.#view(),
    metrics: (_args, { signal }) =>
      this.#context.ask(
        supervisor,
        { kind: 'operator-metrics' },
        { timeoutMs: requestMsMax, signal },
      ),
    ping: async ([node, timeoutMs], { signal }) => {
      const limit = { timeoutMs: checkOption(duration, 'timeoutMs', timeoutMs), signal };
      await this.#callNode(this.#node(node), ['ping'], limit);
    },
    log: ([node, timeoutMs], { signal }) => {
      const limit = { timeoutMs: checkOption(duration, 'timeoutMs', timeoutMs), signal };
      return this.#callNode(this.#node(node), ['logTail', logLength], limit);
    },
    report: ([node, name, query], { signal }) => {
      const call = [
        'report',
        checkOption(reportName, 'name', name),
        checkOptions(reportQuery, query, 'query'),
      ] as const;
      return this.#callNode(this.#node(node), call, { timeoutMs: requestMsMax, signal });
    },
    presence: () => this.#presence(),
    beginExport: ([node, given], { signal, closed }) => {
      const minIndex = checkOption(integer({ min: 0 }), 'minIndex', given);
      const caller = this.#caller(closed);
      this.#endExport(caller);
      caller.exporter = this.#node(node);
      const call = ['beginExport', { id: caller.id, minIndex }] as const;
      return this.#callNode(caller.exporter, call, { timeoutMs: requestMsMax, signal });
    },
    readExport: (_args, { signal, closed }) => this.#readExport(this.#caller(closed), signal),
    endExport: (_args, { closed }) => this.#endExport(this.#caller(closed)),
    look: (_args, { closed }) => this.#poll(this.#caller(closed), closed),
    order: ([order], { signal, closed }) => {
      const caller = this.#caller(closed);
      caller.hasSession = true;
      const untilMs = systemClock.nowMs() + orderMsMax;
      const message = { id: caller.id, order: order as FaultOrder, untilMs };
      const limit = { timeoutMs: requestMsMax, signal };
      return this.#context.ask(supervisor, { kind: 'operator-order', ...message }, limit);
    },
    undo: (_args, { signal, closed }) => {
      const message = { kind: 'operator-leave', id: this.#caller(closed).id } as const;
      return this.#context.ask(supervisor, message, { timeoutMs: requestMsMax, signal });
    },
    change: ([order, given], { signal }) => {
      const timeoutMs = checkOption(duration, 'timeoutMs', given);
      const untilMs = systemClock.nowMs() + timeoutMs;
      const message = { order: order as ChangeOrder, timeoutMs, untilMs };
      const limit = { timeoutMs: timeoutMs + requestMsMax, signal };
      return this.#context.ask(supervisor, { kind: 'operator-change', ...message }, limit);
    },
  };

  /** Returns the nodes and the configuration, both from the same version of the member table. */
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
      if (gauges === undefined)
        throw new RaftError(
          'RAFT_OVERLOADED',
          `The status of ${id} cannot be read right now. Try again.`,
        );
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

  #callNode<Name extends keyof NodeCalls>(
    node: ActorRef<NodeHandlers>,
    call: NodeCall<Name>,
    limit: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<NodeCallResult<Name>> {
    return this.#context.ask(node, { kind: 'call', call }, limit) as Promise<NodeCallResult<Name>>;
  }

  async #readExport(
    caller: Caller,
    signal: AbortSignal,
  ): Promise<ReturnType<OperatorMethods['readExport']>> {
    const { id, exporter } = caller;
    // The operator may have started the export on a previous host, which has since exited.
    if (exporter === undefined) {
      const message =
        'The snapshot export is no longer in progress, possibly because the process that hosted ' +
        'the store exited. Start the export again.';
      throw new RaftError('RAFT_NODE_DOWN', message);
    }
    const limit = { timeoutMs: requestMsMax, signal };
    const part = await this.#callNode(exporter, ['readExport', id], limit);
    const { name, bytes, isLast } = part;
    if (isLast) this.#endExport(caller);
    const base64 = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
    return { name, base64, isLast };
  }

  #endExport(caller: Caller): void {
    const { id, exporter } = caller;
    caller.exporter = undefined;
    const message = { kind: 'call', call: ['endExport', id] } as const;
    if (exporter) this.#sendBestEffort(() => this.#context.tell(exporter, message));
  }

  async #poll(caller: Caller, signal: AbortSignal): Promise<ReturnType<OperatorMethods['look']>> {
    // Send one request at a time, so that the supervisor's ring buffer does not fill up while the
    // application's thread is blocked.
    if (caller.asking === undefined && caller.news === undefined) {
      caller.asking = this.#requestUpdates(caller, signal);
      await sleep(systemClock, updatesWaitMsMax, { until: caller.asking });
    }
    const { news: updates } = caller;
    caller.news = undefined;
    return { nowMs: systemClock.nowMs(), ...this.#view(), ...(updates && { news: updates }) };
  }

  /**
   * Requests updates from the supervisor. A failure is ignored, because the operator still gets the
   * node status.
   */
  async #requestUpdates(caller: Caller, signal: AbortSignal): Promise<void> {
    caller.hasSession = true;
    const limit = { timeoutMs: requestMsMax, signal };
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
      this.#sendBestEffort(() => this.#context.tell(supervisor, { kind: 'operator-leave', id }));
    });
    return caller;
  }

  /**
   * Sends a cleanup message on a best-effort basis. If it is lost, the export or session expires
   * after its idle timeout.
   */
  #sendBestEffort(send: () => unknown): void {
    try {
      send();
    } catch (error) {
      if (!isRaftError(error)) throw error;
    }
  }
}
