/** Provides temporary directories for tests, and a way to corrupt a node's log in one. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A test, or whatever else can clean up at its end. */
export interface Lifetime {
  teardown(run: () => void): void;
}

/** Creates an empty temporary directory that is deleted when the test ends. */
export function directoryOf(t: Lifetime): string {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-test-'));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Removes a directory even if a running cluster is still creating files in it. */
export function removeInUse(directory: string): void {
  for (;;) {
    try {
      rmSync(directory, { recursive: true });
      return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY') throw error;
    }
  }
}

/** Damages one of the first records in the log of a node. */
export function damageLog(directory: string): void {
  const path = join(directory, '0000000001.wal');
  const bytes = readFileSync(path);
  // This byte can have any value, so writing a fixed value would sometimes change nothing.
  bytes.writeUInt8(bytes.readUInt8(400) ^ 0xff, 400);
  writeFileSync(path, bytes);
}
