/**
 * Tracks the exports (backups of the whole state) that are running on a node. The caller starts an
 * export with `begin`, pulls its parts with `read`, writes them to a file itself, and calls `end`.
 *
 * This class limits the number of concurrent exports, and cancels those whose reader has stopped
 * reading.
 */
import type { ActorContext } from '../../actor/behavior.ts';
import { RaftError } from '../../base/errors.ts';
import { MemberTable } from '../../base/memory/member-table.ts';
import { systemClock, type Timer } from '../../base/time/clock.ts';
import { storeBytesDefault } from '../../state-machine/capacity.ts';
import type { ReplicaRecord } from '../boot.ts';
import { notRecordable } from '../input-log/logged-boot.ts';
import type { Replica } from '../replica.ts';
import { type ExportOptions, type ExportPart, ExportStream } from '../snapshots/export-stream.ts';

type Context = ActorContext<
  ReplicaRecord & { readonly recordTo?: unknown; readonly members: SharedArrayBuffer }
>;

/** The maximum number of concurrent exports. Each may end up buffering a full copy of the state. */
const exportsMax = 2;
/** An export is cancelled if no part has been requested for this long. */
const idleMsMax = 60_000;
/**
 * Under a tight memory limit there is no space to buffer the state, so writes wait for the export's
 * reader instead. This is the longest that they wait for each part.
 */
const waitMsMax = 1_000;
const messageBytesMax = 2 ** 18;
/** The space in a message for everything except the bytes of the part. */
const headBytes = 512;

export class NodeExports {
  readonly #context: Context;
  readonly #replica: Replica;
  readonly #exports = new Map<string, { readonly stream: ExportStream; idle: Timer }>();

  constructor(context: Context, replica: Replica) {
    this.#context = context;
    this.#replica = replica;
  }

  get isRunning(): boolean {
    return this.#exports.size > 0;
  }

  /** Cancels all exports because the node is stopping. */
  close(): void {
    for (const id of [...this.#exports.keys()]) this.end(id);
  }

  begin(options: ExportOptions, partBytesMax?: number): void {
    const { recordTo, limits, self } = this.#context.data;
    const { id } = options;
    if (recordTo !== undefined) throw notRecordable();
    this.end(id);
    if (this.#exports.size >= exportsMax) {
      throw new RaftError(
        'RAFT_OVERLOADED',
        `${self.id} is already running ${exportsMax} snapshot exports, which is the limit. Try ` +
          'again when one has finished.',
      );
    }
    // Every link can carry a message as large as an entry.
    const fitting = Math.min(messageBytesMax, limits.entryBytesMax) - headBytes;
    const stream = new ExportStream(options, partBytesMax ?? fitting);
    this.#exports.set(id, { stream, idle: this.#startIdleTimers(stream) });
    this.#replica.queueExport(stream);
    this.#context.wake();
  }

  read(id: string): Promise<ExportPart> {
    const running = this.#exports.get(id);
    if (running === undefined) throw this.#cancelledError();
    running.idle[Symbol.dispose]();
    running.idle = this.#startIdleTimers(running.stream);
    // The snapshot may have paused to wait for this reader.
    this.#context.wake();
    return new Promise((response, fail) => running.stream.read({ resolve: response, fail }));
  }

  end(id: string): void {
    const running = this.#exports.get(id);
    if (running === undefined) return;
    this.#exports.delete(id);
    running.idle[Symbol.dispose]();
    running.stream.fail(this.#cancelledError());
    this.#replica.cancelExport(id, this.#cancelledError());
    this.#context.wake();
  }

  /**
   * Starts the inactivity timers, after each request from the reader. After `waitMsMax`, writes
   * stop waiting for the reader. After `idleMsMax`, the export is cancelled.
   */
  #startIdleTimers(stream: ExportStream): Timer {
    const later = (ms: number, work: () => void): Timer =>
      systemClock.setTimer(ms, work, { keepsAlive: false });
    const { limits, members } = this.#context.data;
    const leastBytes = limits.leastBytesBySize?.[new MemberTable(members).ids.length - 1];
    stream.setsPace = leastBytes !== undefined && leastBytes < storeBytesDefault;
    const timers = new DisposableStack();
    timers.use(later(waitMsMax, () => Object.assign(stream, { setsPace: false })));
    timers.use(later(idleMsMax, () => this.end(stream.options.id)));
    return timers;
  }

  #cancelledError(): RaftError {
    const nodeId = this.#context.data.self.id;
    const message =
      `${nodeId} cancelled the snapshot export, because the node stopped or the export was not ` +
      `read for ${idleMsMax / 1_000} s. Try the export again.`;
    return new RaftError('RAFT_NODE_DOWN', message, {
      details: { nodeId },
    });
  }
}
