/**
 * What a node finds again after a crash: its term and vote, a snapshot, and the recent entries.
 *
 * Each line of the file is a checksum and one change. A line is synced before the next is written,
 * so a crash can tear only the last one, and the node has promised nothing that is in it.
 */
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import type { Entry, HardState } from 'balsa/raft';
import { decode, encode } from './json.ts';

/** The state after all entries up to `index`, whose term is `term`. */
export interface Snapshot {
  readonly index: number;
  readonly term: number;
  readonly bytes: Uint8Array;
}

interface Change {
  readonly starts?: number;
  readonly snapshot?: Snapshot;
  readonly hardState?: HardState | undefined;
  readonly entries: readonly Entry[];
}

export class LogFile {
  /** How often the file has been opened. */
  starts = 0;
  hardState: HardState = { currentTerm: 0 };
  snapshot: Snapshot = { index: 0, term: 0, bytes: new Uint8Array() };
  /** Consecutive entries. The oldest ones may also be covered by the snapshot. */
  entries: Entry[] = [];
  readonly #path: string;
  #unsynced: Change[] = [];

  constructor(path: string) {
    this.#path = path;
    if (fs.existsSync(path)) for (const change of readChanges(path)) this.#apply(change);
    this.starts += 1;
    // This also drops a torn line, which would otherwise spoil the next one.
    this.#rewrite();
  }

  entryAt(index: number): Entry {
    const entry = this.entries[this.#offsetOf(index)];
    if (entry === undefined) throw new RangeError(`The log has no entry at index ${index}.`);
    return entry;
  }

  /** The change can be read at once, and is durable after `sync()`. */
  append(hardState: HardState | undefined, entries: readonly Entry[]): void {
    if (hardState === undefined && entries.length === 0) return;
    this.#apply({ hardState, entries });
    this.#unsynced.push({ hardState, entries });
  }

  /** An error must end the process: after a failed fsync, nobody knows what the disk has. */
  sync(): void {
    for (const change of this.#unsynced.splice(0)) {
      fs.appendFileSync(this.#path, lineOf(change), { flush: true });
    }
  }

  /** Stores the snapshot durably and deletes the entries before `firstIndex`. */
  saveSnapshot(snapshot: Snapshot, firstIndex: number = snapshot.index + 1): void {
    const { index, term } = snapshot;
    // §7: entries stay only if the log agrees with the snapshot about its last entry.
    const isMatch = this.entries.some((entry) => entry.index === index && entry.term === term);
    this.entries = isMatch ? this.entries.filter((entry) => entry.index >= firstIndex) : [];
    this.snapshot = snapshot;
    this.#rewrite();
  }

  /** The position of a log index in `entries`. An empty array can start at any index. */
  #offsetOf(index: number): number {
    return index - (this.entries[0]?.index ?? index);
  }

  #apply({ starts, snapshot, hardState, entries }: Change): void {
    this.starts = starts ?? this.starts;
    this.snapshot = snapshot ?? this.snapshot;
    this.hardState = hardState ?? this.hardState;
    for (const entry of entries) {
      // §5.3: an entry replaces the one at its index, and all that follow.
      this.entries.length = this.#offsetOf(entry.index);
      this.entries.push(entry);
    }
  }

  /** The rename is atomic, so a crash leaves either the old file or the new one. */
  #rewrite(): void {
    const { starts, snapshot, hardState, entries } = this;
    const next = `${this.#path}.next`;
    fs.writeFileSync(next, lineOf({ starts, snapshot, hardState, entries }), { flush: true });
    fs.renameSync(next, this.#path);
    this.#unsynced = [];
    // The new name is durable once the directory is. Windows cannot sync a directory.
    if (process.platform === 'win32') return;
    const directory = fs.openSync(dirname(this.#path), 'r');
    fs.fsyncSync(directory);
    fs.closeSync(directory);
  }
}

function readChanges(path: string): Change[] {
  const lines = fs.readFileSync(path, 'utf8').trimEnd().split('\n');
  return lines.flatMap((line, at) => {
    const json = line.slice(line.indexOf(' ') + 1);
    if (line === `${checksumOf(json)} ${json}`) return [decode(json) as Change];
    // The first line came by a rename, so it is never torn.
    if (at > 0 && at === lines.length - 1) return [];
    throw new Error(
      `Line ${at + 1} of ${path} is corrupt. ` +
        'The node cannot start, because it lost data that it had acknowledged.',
    );
  });
}

function lineOf(change: Change): string {
  const json = encode(change);
  return `${checksumOf(json)} ${json}\n`;
}

function checksumOf(json: string): string {
  return createHash('sha256').update(json).digest('hex').slice(0, 16);
}
