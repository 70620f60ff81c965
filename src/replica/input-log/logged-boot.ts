/**
 * Starts a node with input recording enabled (the `recordTo` option). The node writes everything
 * that it receives to an input log (`input-log.ts`), from which the simulator can reproduce its
 * execution.
 */

import { RaftError } from '../../base/errors.ts';
import { systemClock } from '../../base/time/clock.ts';
import { type BootedReplica, bootReplica, type Incarnation, type ReplicaRecord } from '../boot.ts';
import { contentsOf, InputLog } from './input-log.ts';
import { inputLogName, openInputLogFile } from './input-log-file.ts';

export interface InputLogDestination {
  readonly directory: string;
  /** Identifies the run of the cluster. It is the same in the input logs of all its nodes. */
  readonly run: string;
}

export interface LoggedReplica extends BootedReplica {
  /**
   * The recorder, which must be given every frame, loop iteration and control call. Absent if
   * recording is off.
   */
  readonly inputLog?: InputLog;
}

/**
 * Boots a replica like `bootReplica`, but also creates its input log and writes the first record,
 * which contains the node's configuration and a copy of its storage.
 */
export function bootWithInputLog(
  record: ReplicaRecord,
  resources: Incarnation,
  { directory, run }: InputLogDestination,
): LoggedReplica {
  const {
    self,
    seed,
    raft,
    store,
    limits,
    tickMs,
    calendarOffsetMs: wallClockOffsetMs = 0,
  } = record;
  const { incarnation, storage } = resources;
  const write = openInputLogFile(directory, inputLogName(self.id, incarnation));
  const inputLog = new InputLog(write, () => systemClock.nowMs());
  const clients = [...resources.clients];
  const image = contentsOf(storage);
  const { logBytesMax, entryBytesMax, entriesMax, snapshotBytesMax } = storage.usage;
  const sizes = { logBytesMax, entryBytesMax, entriesMax, snapshotBytesMax };
  const exchange = inputLog.exchange(resources.exchange);
  const booted = bootReplica(record, { ...resources, clients, exchange });
  const members = resources.members.all.map(({ id, actor }) => ({ id, actor }));
  const time = {
    tickMs,
    calendarOffsetMs: wallClockOffsetMs,
    startedAtMs: booted.startedAtMs,
    run: record.run,
  };
  const { initialLimits, replayFormat, bounds } = record;
  const logged = { self, members, seed, raft, store, initialLimits, replayFormat, limits, ...time };
  const loggedRecord = bounds ? { ...logged, bounds } : logged;
  inputLog.begin({ run, record: loggedRecord, incarnation, clients, sizes, image });
  return { ...booted, inputLog };
}

/**
 * Creates the error for an export while recording. Input logs do not record exports, and an export
 * can delay a checkpoint, so playback would differ.
 */
export function notRecordable(): RaftError {
  return new RaftError(
    'RAFT_INVALID_OPTION',
    'Cannot export a snapshot while the cluster records input logs. Create the cluster without ' +
      "'recordTo'.",
    {
      details: { option: 'recordTo' },
    },
  );
}
