/**
 * Replays a log in data format 1, balsa's oldest on-disk format, to determine what each command did
 * under that format's rules. The log upgrade (`format-1-log.ts`) then rewrites the log with just
 * those effects.
 *
 * This is not a full state machine. It tracks only the state that decides whether a command took
 * effect: client sessions (for detecting duplicates), an unfinished snapshot import, and the values
 * of keys that a compare-and-swap (cas) will read.
 */
import { isRaftError } from '../base/errors.ts';
import { decodeValue } from '../protocol/value.ts';
import {
  type Format1Batch,
  type Format1Command,
  format1Flag,
  format1Op,
} from './format-1-batch.ts';
import {
  type Format1Session,
  readFormat1Snapshot,
  type SnapshotSource,
} from './format-1-snapshot.ts';

/** The cluster options that affect which commands are applied. */
export interface Format1Limits {
  readonly sessionsMax: number;
  readonly serialWindowMax: number;
}

export interface ReplayOptions extends Format1Limits {
  /**
   * Whether the cluster was a key-value store. If false, it had a custom state machine and no keys.
   */
  readonly isStore: boolean;
  /**
   * The keys of all cas commands in the log, as latin1 strings. Only these keys' values are
   * tracked.
   */
  readonly casKeys: ReadonlySet<string>;
}

/**
 * A state change that a command caused. An import into a custom state machine takes effect only if
 * the state machine accepts it.
 */
export type Format1Effect =
  | { readonly kind: 'set' | 'delete' | 'command'; readonly command: Format1Command }
  | { readonly kind: 'import'; readonly state: SnapshotSource };

interface Staged {
  readonly importId: number;
  readonly pieces: Uint8Array[];
  byteLength: number;
}

/** The offset value that cancels an import. */
const abandoned = -1;

export class Format1Replay {
  readonly #options: ReplayOptions;
  /** Client sessions by id, ordered from least to most recently used. */
  readonly #sessions = new Map<number, Format1Session>();
  #lastClientId = 0;
  #values = new Map<string, Buffer>();
  #staged: Staged | undefined;

  /**
   * Starts from the snapshot, if there is one. Throws `RAFT_STORAGE_CORRUPT` if it cannot be read.
   */
  constructor(options: ReplayOptions, snapshot: SnapshotSource | undefined) {
    this.#options = options;
    for (const part of snapshot ? readFormat1Snapshot(snapshot) : []) {
      if (part.kind === 'header') this.#lastClientId = part.lastClientId;
      else if (part.kind === 'record') this.#keep(this.#values, part.key, part.value);
      else if (part.kind === 'session') this.#sessions.set(part.clientId, part.session);
      else if (part.kind === 'staged' && part.importId !== 0) {
        const { importId, bytes } = part;
        this.#staged = { importId, pieces: [Buffer.from(bytes)], byteLength: bytes.length };
      }
    }
  }

  /** Applies the next batch and returns its effects. A duplicate command has none. */
  apply(batch: Format1Batch): Format1Effect[] {
    const { clientId, firstSerial, commands = [] } = batch;
    const session = clientId === 0 ? undefined : this.#open(batch, commands.length);
    if (clientId !== 0 && session === undefined) return [];
    const effects: Format1Effect[] = [];
    for (const [at, command] of commands.entries()) {
      const serial = firstSerial + at;
      if (session && (serial < session.floor || session.applied.has(serial))) continue;
      session?.applied.add(serial);
      if (command.op === format1Op.register && clientId === 0) this.#register();
      const effect = this.#applyCommand(command);
      if (effect !== undefined) effects.push(effect);
    }
    return effects;
  }

  #register(): void {
    if (this.#sessions.size >= this.#options.sessionsMax) {
      const [oldest = 0] = this.#sessions.keys();
      this.#sessions.delete(oldest);
    }
    this.#lastClientId += 1;
    this.#sessions.set(this.#lastClientId, { floor: 1, highest: 0, applied: new Set() });
  }

  #open(batch: Format1Batch, count: number): Format1Session | undefined {
    const { clientId, firstSerial, lowestSerial } = batch;
    const session = this.#sessions.get(clientId);
    if (session === undefined) return undefined;
    this.#sessions.delete(clientId);
    this.#sessions.set(clientId, session);
    const highest = Math.max(session.highest, firstSerial + count - 1);
    const slid = Math.min(firstSerial, highest - this.#options.serialWindowMax + 1);
    const floor = Math.max(session.floor, lowestSerial, slid);
    for (let serial = session.floor; serial < floor && serial <= session.highest; serial += 1) {
      session.applied.delete(serial);
    }
    return Object.assign(session, { floor, highest });
  }

  #applyCommand(command: Format1Command): Format1Effect | undefined {
    const { op, key, value } = command;
    if (op === format1Op.adopt) return this.#adopt(command);
    if (op === format1Op.stage) this.#stage(command);
    if (!this.#options.isStore) {
      return op === format1Op.command ? { kind: 'command', command } : undefined;
    }
    if (op === format1Op.set || (op === format1Op.cas && this.#isExpected(command))) {
      this.#keep(this.#values, key, value);
      return { kind: 'set', command };
    }
    if (op !== format1Op.delete) return undefined;
    this.#values.delete(key.toString('latin1'));
    return { kind: 'delete', command };
  }

  #isExpected({ flags, key, expected }: Format1Command): boolean {
    const current = this.#values.get(key.toString('latin1'));
    if ((flags & format1Flag.expectsAbsent) !== 0) return current === undefined;
    return current?.equals(expected) === true;
  }

  #keep(values: Map<string, Buffer>, key: Buffer, value: Buffer): void {
    if (this.#options.casKeys.size === 0) return;
    const text = key.toString('latin1');
    if (this.#options.casKeys.has(text)) values.set(text, Buffer.from(value));
  }

  #stage(command: Format1Command): void {
    const [importId, offset] = tokenOf(command);
    if (!(importId > 0)) return;
    const bytes = decodeValue(command.value, 0, command.value.length);
    if (!(bytes instanceof Uint8Array)) return;
    if (offset === 0) this.#staged = { importId, pieces: [], byteLength: 0 };
    const staged = this.#staged;
    if (staged?.importId !== importId) return;
    if (offset === abandoned) this.#staged = undefined;
    if (offset !== staged.byteLength) return;
    staged.pieces.push(bytes);
    staged.byteLength += bytes.length;
  }

  #adopt(command: Format1Command): Format1Effect | undefined {
    const [importId, byteLength] = tokenOf(command);
    const staged = this.#staged;
    if (staged?.importId !== importId || staged.byteLength !== byteLength) return undefined;
    this.#staged = undefined;
    const whole = Buffer.concat(staged.pieces);
    const state = { parts: () => [whole] };
    const values = new Map<string, Buffer>();
    try {
      for (const part of readFormat1Snapshot(state)) {
        if (part.kind === 'header' && part.isStore !== this.#options.isStore) return undefined;
        if (part.kind === 'record') this.#keep(values, part.key, part.value);
      }
    } catch (error) {
      // The nodes rejected a corrupt import and kept their state.
      if (isRaftError(error, 'RAFT_STORAGE_CORRUPT')) return undefined;
      throw error;
    }
    this.#values = values;
    return { kind: 'import', state };
  }
}

function tokenOf({ key }: Format1Command): [importId: number, offset: number] {
  const [importId = 0, offset = Number.NaN] = key.toString('latin1').split(':').map(Number);
  return [importId, offset];
}
