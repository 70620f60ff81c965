/**
 * Determines which codec (value encoding) a cluster's existing data uses.
 *
 * Node directories and backups normally record their codec, which then becomes the default for the
 * cluster. Data from an early release (on-disk format 2) has no such record, so `isCodecOf` tests a
 * candidate codec on sample values from the log before it is recorded.
 */

import { type CodecName, codecs } from '../../api/codec.ts';
import { tryOrUndefined } from '../../base/errors.ts';
import { BatchReader } from '../../protocol/batch-reader.ts';
import { op } from '../../protocol/command.ts';
import type { KnownDirectory } from '../../storage/descriptions.ts';
import { nodesOfMainCluster } from '../../storage/directory/identity.ts';
import { type FileSystem, readOnlyFileSystem } from '../../storage/file-system/file-system.ts';
import { readContents } from '../../storage/node-contents.ts';
import { BackupReader } from '../../storage/snapshot/backup-file.ts';
import type { ResolvedOptions } from '../options.ts';

/** How many values are decoded as a test before a codec is recorded for data that has none. */
const samplesMax = 100;

/** Returns the options with the recorded codec filled in, unless the caller has set a codec. */
export function withStoredCodec(options: ResolvedOptions): ResolvedOptions {
  if (options.statedCodec !== undefined) return options;
  const stored = storedCodecOf(options);
  if (stored === undefined) return options;
  return { ...options, statedCodec: stored, codec: options.isRaw ? options.codec : stored };
}

/**
 * Reads the recorded codec. Errors are ignored here, and reported later when the files are opened.
 */
function storedCodecOf({ layout, restoreFrom }: ResolvedOptions): CodecName | undefined {
  if (restoreFrom !== undefined) {
    return tryOrUndefined(() => {
      using backup = new BackupReader(readOnlyFileSystem, restoreFrom);
      return backup.description.codec;
    });
  }
  return recordedCodec(nodesOfMainCluster(layout?.known ?? []));
}

export function recordedCodec(nodes: readonly KnownDirectory[]): CodecName | undefined {
  return nodes.find(({ identity }) => identity.codec !== undefined)?.identity.codec;
}

/**
 * Whether the values in a node's log confirm that they use this codec. The check matters because
 * recording the wrong codec would lock out the application that owns the data.
 */
export function isCodecOf(fs: FileSystem, node: KnownDirectory, codec: CodecName): boolean {
  const samples = tryOrUndefined(() => samplesOf(fs, node));
  if (samples === undefined) return false;
  const reads = (name: CodecName): boolean =>
    samples.every((bytes) => tryOrUndefined(() => codecs[name].decode(bytes)) !== undefined);
  // `bytes` can decode anything, so it is confirmed only if the other codecs fail.
  return codec === 'bytes' ? !reads('balsa') && !reads('json') : reads(codec);
}

/** Collects sample values from the log. Returns `undefined` if all values are in the snapshot. */
function samplesOf(fs: FileSystem, { directory, identity }: KnownDirectory): Buffer[] | undefined {
  const contents = readContents(fs, directory, identity);
  const reader = new BatchReader();
  const samples: Buffer[] = [];
  for (const { payload } of contents.entries()) {
    const bytes = Buffer.from(payload);
    reader.reset({ bytes, start: 0, end: bytes.length });
    while (reader.nextBatch()) {
      while (reader.nextCommand()) {
        const value = bytes.subarray(reader.keyEnd, reader.valueEnd);
        if (reader.op === op.set && value.length > 0) samples.push(value);
        if (samples.length === samplesMax) return samples;
      }
    }
  }
  return samples.length === 0 && contents.snapshot !== undefined ? undefined : samples;
}
