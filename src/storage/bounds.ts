/** The internal bounds of a log on disk. They change no file, and the simulator makes them tiny. */

export interface StorageBounds {
  /** Of the buffer that gathers records. When it is full, they are written without a `sync`. */
  readonly firstStagingBytes: number;
  /** The same after a record that has not fitted into it. */
  readonly stagingBytes: number;
  /** Of the newest entries in memory, unless the log is small. */
  readonly cacheBytesMax: number;
  /** Short entries that follow each other are read together, up to this length. */
  readonly readWindowBytes: number;
}

export const storageBounds: StorageBounds = {
  firstStagingBytes: 2 ** 16,
  stagingBytes: 2 ** 20,
  cacheBytesMax: 2 ** 22,
  readWindowBytes: 2 ** 18,
};
