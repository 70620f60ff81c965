/**
 * What other actors can ask a node by messages. Control calls need the thread of the supervisor,
 * which is that of the program and may be blocked. These questions do not.
 */
import type { ActorContext } from '../../actor/behavior.js';
import type { MessageTo } from '../../actor/messages/message.js';
import type { Delivered } from '../../actor/messages/messenger.js';
import { assertNever, RaftError } from '../../errors.js';
import type { MachineNames } from '../../storage/descriptions.js';
import type { StoredLog } from '../../storage/storage.js';
import { systemClock, type Timer } from '../../time/clock.js';
import type { ReplicaRecord } from '../boot.js';
import { notRecordable } from '../input-log/logged-boot.js';
import { type LogTail, tailOf } from '../log-tail.js';
import type { Replica } from '../replica.js';
import { type ExportPart, ExportStream } from '../snapshots/export-stream.js';

/** A node that cannot serve rejects each of them with its reason. */
export type NodeHandlers = {
  readonly ping: () => void;
  readonly 'log-tail': (message: { readonly entriesMax: number }) => LogTail;
  /** The snapshot begins once `minIndex` is applied. The asker chooses the `id`. */
  readonly 'export-begin': (message: {
    readonly id: string;
    readonly minIndex: number;
  }) => MachineNames;
  readonly 'export-read': (message: { readonly id: string }) => ExportPart;
  readonly 'export-end': (message: { readonly id: string }) => void;
};

export interface QuestionParts {
  readonly replica: Replica;
  readonly log: StoredLog;
  readonly machines: MachineNames;
}

type Context = ActorContext<ReplicaRecord & { readonly recordTo?: unknown }>;

/** Each export may come to hold a copy of the state. */
const exportsMax = 2;
/** An export ends if nobody has asked for a part for so long. */
const idleMsMax = 60_000;
const partBytesMax = 2 ** 18;
/** Room in a message for all but the bytes of a part. */
const headBytes = 512;

export class NodeQuestions {
  readonly #context: Context;
  readonly #parts: QuestionParts;
  readonly #exports = new Map<string, { readonly stream: ExportStream; idle: Timer }>();

  constructor(context: Context, parts: QuestionParts) {
    this.#context = context;
    this.#parts = parts;
    context.messenger.onReceive((delivered) => {
      try {
        this.#answer(delivered);
      } catch (error) {
        delivered.fail(error);
      }
    });
  }

  /** Ends all exports, because the node stops. */
  close(): void {
    for (const id of [...this.#exports.keys()]) this.#end(id);
  }

  #answer(delivered: Delivered): void {
    const message = delivered.message as MessageTo<NodeHandlers>;
    switch (message.kind) {
      case 'ping':
        delivered.answer(undefined);
        break;
      case 'log-tail':
        delivered.answer(tailOf(this.#parts.log, message.entriesMax));
        break;
      case 'export-begin':
        this.#begin(message.id, message.minIndex);
        delivered.answer(this.#parts.machines);
        break;
      case 'export-read':
        this.#read(message.id, delivered);
        break;
      case 'export-end':
        this.#end(message.id);
        delivered.answer(undefined);
        break;
      default:
        assertNever(message);
    }
  }

  #begin(id: string, minIndex: number): void {
    const { recordTo, limits, self } = this.#context.data;
    if (recordTo !== undefined) throw notRecordable();
    this.#end(id);
    if (this.#exports.size >= exportsMax) {
      throw new RaftError('RAFT_OVERLOADED', `${self.id} runs ${exportsMax} exports already`);
    }
    // Every link carries an entry.
    const bytesMax = Math.min(partBytesMax, limits.entryBytesMax) - headBytes;
    const stream = new ExportStream({ minIndex, partPath: id }, bytesMax);
    this.#exports.set(id, { stream, idle: this.#endLater(id) });
    this.#parts.replica.queueExport(stream);
  }

  #read(id: string, reader: Delivered): void {
    const running = this.#exports.get(id);
    if (running === undefined) throw this.#ended();
    running.idle[Symbol.dispose]();
    running.idle = this.#endLater(id);
    running.stream.read(reader);
  }

  #endLater(id: string): Timer {
    return systemClock.setTimer(idleMsMax, () => this.#end(id), { keepsAlive: false });
  }

  #end(id: string): void {
    const running = this.#exports.get(id);
    if (running === undefined) return;
    this.#exports.delete(id);
    running.idle[Symbol.dispose]();
    running.stream.fail(this.#ended());
    this.#parts.replica.cancelExport(id, this.#ended());
    // The snapshot may have paused for this reader.
    this.#context.wake();
  }

  #ended(): RaftError {
    const nodeId = this.#context.data.self.id;
    const why = `it has stopped, or nobody has read for ${idleMsMax / 1_000} s`;
    return new RaftError('RAFT_NODE_DOWN', `${nodeId} has ended the export: ${why}`, {
      details: { nodeId },
    });
  }
}
