/**
 * Reads and writes the V8 code cache that `balsa compile` creates for the script that node threads
 * run, so that they start faster. Bytecode works with only one version of Node.js, so the package
 * ships none.
 *
 *     | u32 checksum of script and bytecode | bytecode |
 *
 * The checksum is needed because V8 compares only the length of the script, and damaged bytecode
 * can crash the process.
 */
import * as fs from 'node:fs';
// Nitro 3 fails to trace a file that has both `fs.constants` and an imported `constants`.
import { constants } from 'node:fs';
import { crc32 } from '../../base/runtime/builtins.ts';
import { isNodeJs } from '../../base/runtime/engine.ts';
import { platform } from '../../base/runtime/platform.ts';
import { whenFreeSync } from '../../base/system/held-files.ts';

const checksumBytes = 4;

/**
 * Returns the saved bytecode for this script source, or `undefined` if it is missing, outdated or
 * untrusted.
 */
export function readBytecode(filename: string, source: Buffer): Buffer | undefined {
  if (!mayUseBytecode()) return undefined;
  let descriptor: number | undefined;
  try {
    // Without `O_NONBLOCK`, opening a FIFO would block.
    descriptor = fs.openSync(bytecodePath(filename), constants.O_RDONLY | constants.O_NONBLOCK);
    if (!isTrusted(fs.fstatSync(descriptor), fs.statSync(filename))) return undefined;
    return unpackBytecode(fs.readFileSync(descriptor), source);
  } catch {
    // The file is optional. Without it, startup just takes longer.
    return undefined;
  } finally {
    if (descriptor !== undefined) fs.closeSync(descriptor);
  }
}

/** Saves bytecode next to the script, and returns the path of the file. */
export function saveBytecode(filename: string, source: Buffer, bytecode: Buffer): string {
  const path = bytecodePath(filename);
  const partPath = `${path}.${process.pid}`;
  try {
    fs.rmSync(partPath, { force: true });
    fs.writeFileSync(partPath, packBytecode(bytecode, source), { mode: 0o644, flag: 'wx' });
    whenFreeSync(() => fs.renameSync(partPath, path));
  } finally {
    fs.rmSync(partPath, { force: true });
  }
  return path;
}

/**
 * Whether the bytecode file's owner and permissions are safe. Bytecode runs with the full
 * privileges of the process, and anyone can compute its checksum. It is therefore trusted only if
 * everyone who could have written it could also have changed the script or the process.
 */
function isTrusted(file: fs.Stats, script: fs.Stats): boolean {
  const hasTrustedOwner = [0, script.uid, process.geteuid?.()].includes(file.uid);
  const scriptWriters = script.mode & (file.gid === script.gid ? 0o022 : 0o002);
  return file.isFile() && hasTrustedOwner && (file.mode & 0o022 & ~scriptWriters) === 0;
}

export function mayUseBytecode(): boolean {
  // Bun and Deno report a Node.js version, but cannot use that version's bytecode.
  return isNodeJs && !process.env['BALSA_NO_BYTECODE'];
}

/** Puts the checksum in front of the bytecode. */
function packBytecode(bytecode: Buffer, source: Buffer): Buffer {
  const checksum = Buffer.alloc(checksumBytes);
  checksum.writeUInt32LE(crc32(bytecode, crc32(source)));
  return Buffer.concat([checksum, bytecode]);
}

/** Returns the bytecode, or `undefined` if it is damaged or belongs to another source. */
function unpackBytecode(packed: Buffer, source: Buffer): Buffer | undefined {
  if (packed.length <= checksumBytes) return undefined;
  const bytecode = packed.subarray(checksumBytes);
  return packed.readUInt32LE() === crc32(bytecode, crc32(source)) ? bytecode : undefined;
}

export function bytecodePath(filename: string): string {
  return `${filename}.${process.version}-${platform.name}-${process.arch}.bytecode`;
}
