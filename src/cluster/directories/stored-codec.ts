/** Which codec the values of a cluster have, as its directories or its backup record it. */

import { type CodecName, codecs } from '../../api/codec.js';
import { orNothing } from '../../base/errors.js';
import { BatchReader, op } from '../../protocol/command.js';
import { leadingNodes } from '../../storage/directory/identity.js';
import { type FileSystem, readOnlyFileSystem } from '../../storage/file-system/file-system.js';
import { readContents } from '../../storage/node-contents.js';
import { BackupReader, type KnownDirectory } from '../../storage/snapshot/backup-file.js';
import type { ResolvedOptions } from '../options.js';

/** Values that are tried before a codec is recorded for data that has none. */
const samplesMax = 100;

/** The options, with the recorded codec if they name none. */
export function withStoredCodec(options: ResolvedOptions): ResolvedOptions {
  if (options.statedCodec !== undefined) return options;
  const stored = storedCodecOf(options);
  if (stored === undefined) return options;
  return { ...options, statedCodec: stored, codec: options.isRaw ? options.codec : stored };
}

/** It only looks. Whoever opens the files reports what is wrong with them. */
function storedCodecOf({ layout, restoreFrom }: ResolvedOptions): CodecName | undefined {
  if (restoreFrom !== undefined) {
    return orNothing(() => {
      using backup = new BackupReader(readOnlyFileSystem, restoreFrom);
      return backup.description.codec;
    });
  }
  return recordedCodec(leadingNodes(layout?.known ?? []));
}

export function recordedCodec(nodes: readonly KnownDirectory[]): CodecName | undefined {
  return nodes.find(({ identity }) => identity.codec !== undefined)?.identity.codec;
}

/**
 * Whether the values in the log of a node show that this is their codec. Data of format 2 has no
 * record of it, and a wrong record would lock out the program that owns the data.
 */
export function isCodecOf(fs: FileSystem, node: KnownDirectory, codec: CodecName): boolean {
  const samples = orNothing(() => samplesOf(fs, node));
  if (samples === undefined) return false;
  const reads = (name: CodecName): boolean =>
    samples.every((bytes) => orNothing(() => codecs[name].decode(bytes)) !== undefined);
  // `bytes` reads everything.
  return codec === 'bytes' ? !reads('balsa') && !reads('json') : reads(codec);
}

/** Some stored values; `undefined` if all of them are in the snapshot. */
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
