/**
 * Serializes the whole state of the store's state machine into a snapshot, and restores it from
 * one. Both directions work incrementally, a piece at a time.
 *
 *     | header | session … | shard of evicted session names … | contents (`contents-snapshot.ts`) |
 *
 * `replica/snapshots/checkpoint.ts` decides when a snapshot is taken, and passes its pieces to
 * storage.
 */
import {
  corruptSnapshot,
  PieceCursor,
  type SnapshotReader,
  type StateSnapshot,
  valuePieces,
} from '../../protocol/snapshot-format.ts';
import type { RaftMembership } from '../../raft/index.ts';
import type { ShardSnapshot } from '../sessions/evicted-names.ts';
import type { SessionRow } from '../sessions/session.ts';
import { SessionTable } from '../sessions/session-table.ts';
import type { StoreSettings } from '../settings.ts';
import type { State } from '../state.ts';
import { StoreTime, type TimeRow } from '../store-time.ts';
import { contentsReaderOf, contentsSnapshotOf, type EntriesWriter } from './contents-snapshot.ts';

/**
 * The version of the snapshot format. Versions from 6 on differ only in lacking later additions, so
 * the same code reads them all.
 */
const version = 11;
const versionMin = 6;

/** The first value in a snapshot. */
export interface Header extends TimeRow {
  readonly version: number;
  /** The number of session rows that follow. */
  readonly sessions: number;
  /** The number of shards of evicted session names. Absent in version 6. */
  readonly shards?: number;
  readonly lastClientId: number;
  readonly term: number;
  /** Absent before version 9. */
  readonly settings?: StoreSettings;
  /** Absent if the members have never changed. */
  readonly membership?: RaftMembership;
  /** See `Contents.reserveStart`. Absent while the store is not full. */
  readonly reserveStart?: number;
  /**
   * The bytes of the idempotency records of custom state machine commands, if there are any. When a
   * backup is restored, they need no space within the store's limit.
   */
  readonly commandBytes?: number;
}

/** See `StateMachine.snapshot`. */
export function snapshotOf(state: State, bytesMax: number, entries?: EntriesWriter): StateSnapshot {
  const contents = contentsSnapshotOf(state.contents, state.machines, bytesMax, entries);
  const { lastClientId, snapshot: rows } = state.sessions;
  const time = { ...state.time.row, term: state.term };
  const { snapshot: shards } = state.sessions.evicted;
  const counts = { sessions: rows.rowCount, shards: shards.length };
  const { membership, settings } = state;
  const { reserveStart } = state.contents;
  const { commandBytes } = state.contents.records.once;
  const members = membership && { membership };
  const rare = {
    ...members,
    ...(reserveStart !== undefined && { reserveStart }),
    ...(commandBytes > 0 && { commandBytes }),
  };
  const header: Header = { version, ...counts, lastClientId, ...time, settings, ...rare };
  const before = valuePieces([header], rows, shards);
  return {
    next: () => before.next().value ?? contents.next(),
    close: () => {
      before.return(undefined);
      contents.close();
    },
  };
}

/**
 * Returns a reader that loads a snapshot into empty contents. `done` receives the new state once
 * all of it has arrived. The settings in `empty` are used only if the snapshot has none.
 */
export function snapshotReaderOf(
  empty: Pick<State, 'settings' | 'contents' | 'machines' | 'bounds'>,
  done: (restored: Omit<State, 'machines' | 'budget' | 'deferrals' | 'bounds'>) => void,
): SnapshotReader {
  let { settings } = empty;
  let sessions: SessionTable;
  const cursor = new PieceCursor();
  const contents = contentsReaderOf(empty.contents, empty.machines);
  let header: Header | undefined;
  let sessionsLeft = 0;
  let shardsLeft = 0;
  const read = (): void => {
    if (header === undefined) {
      header = readHeader(cursor);
      if (header === undefined) return;
      settings = header.settings ?? settings;
      empty.contents.keysMax = settings.keysMax;
      empty.contents.reserveStart = header.reserveStart;
      sessions = new SessionTable(settings, empty.bounds);
      sessions.lastClientId = header.lastClientId;
      sessionsLeft = header.sessions;
      shardsLeft = header.shards ?? 0;
    }
    for (; sessionsLeft > 0; sessionsLeft -= 1) {
      const row = cursor.value() as SessionRow | undefined;
      if (row === undefined) return;
      sessions.restore(row);
    }
    for (; shardsLeft > 0; shardsLeft -= 1) {
      const shard = cursor.value() as ShardSnapshot | undefined;
      if (shard === undefined) return;
      sessions.evicted.restore(shard);
    }
    contents.read(cursor);
  };
  return {
    write: (bytes) => cursor.feed(bytes, read),
    finish: () => {
      if (header === undefined || sessionsLeft + shardsLeft > 0 || cursor.left > 0) {
        throw corruptSnapshot(
          cursor.left === 0
            ? 'it is truncated'
            : `the data is truncated (it ends ${cursor.left} bytes into a section)`,
        );
      }
      contents.finish();
      const { term, membership } = header;
      const time = new StoreTime(header);
      done({ settings, sessions, time, term, membership, contents: empty.contents });
    },
  };
}

/**
 * Reads a snapshot's header, or returns `undefined` if it has not fully arrived. Throws
 * `RAFT_STORAGE_CORRUPT` if the bytes are not a snapshot of a known version.
 */
export function readHeader(cursor: PieceCursor): Header | undefined {
  const value = cursor.value();
  if (value === undefined) return undefined;
  const header = Object(value) as Header;
  if (header.version >= versionMin && header.version <= version) return header;
  if (typeof header.version !== 'number')
    throw corruptSnapshot('the data does not start with a valid header');
  throw corruptSnapshot(
    `the data has format version ${header.version}, but this release ` +
      `of balsa supports only versions ${versionMin} to ${version}`,
    'Use the release that wrote the snapshot.',
  );
}
