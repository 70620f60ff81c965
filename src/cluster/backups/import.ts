/**
 * Implements the deprecated `Cluster.importSnapshot`, which replaces the state of a running cluster
 * with a backup. This file checks that the backup's codec and custom state machines match the
 * cluster's. `importState` then sends the contents through the Raft log.
 */
import { resolve } from 'node:path';
import { isRaftError, RaftError } from '../../base/errors.js';
import { checkOption, checkOptions, integer, text } from '../../base/options/options.js';
import { waitOptions } from '../../base/time/waiting.js';
import type { EmbeddedClient } from '../../client/embedded-client.js';
import { type ImportedSnapshot, importState } from '../../legacy/import/import-snapshot.js';
import { commandRecordAllowanceOf } from '../../state-machine/capacity.js';
import { checkCodec, checkMachines } from '../../storage/directory/identity.js';
import { isAddressSpaceLimited } from '../address-space.js';
import type { ResolvedOptions } from '../options.js';
import type { BackupOptions } from './backup.js';
import { openBackup } from './restore.js';

export type { ImportedSnapshot };

const importOptions = { ...waitOptions, timeoutMs: integer({ min: 1, default: 60_000 }) };

export async function importSnapshot(
  {
    client,
    options: cluster,
  }: { readonly client: EmbeddedClient; readonly options: ResolvedOptions },
  file: string,
  options: BackupOptions,
): Promise<ImportedSnapshot> {
  const path = resolve(checkOption(text('a file path'), 'path', file));
  const { timeoutMs, signal } = checkOptions(importOptions, options);
  using backup = await openBackup(path, 'path').catch((error: unknown) => {
    // This method reports an unreadable file as `RAFT_STORAGE_FAILED`, not as an invalid option.
    const { cause } = error as Error;
    throw isRaftError(cause, 'RAFT_STORAGE_FAILED') ? cause : error;
  });
  const { machines, codec } = backup.description;
  checkCodec(codec, cluster.codec, path);
  // Check only that both have the same slots (the keys of the `machines` option, or `''` for
  // `stateMachine`). The names that the state machines declare are known only to the nodes.
  const own = Object.keys(cluster.machines).map((slot) => [slot, machines[slot] ?? '']);
  checkMachines(machines, Object.fromEntries(own), path);
  const missing = Object.keys(cluster.machines).find((slot) => !Object.hasOwn(machines, slot));
  if (missing !== undefined) throw lacksMachine(path, missing);
  const { storeBytesMax: snapshotBytesMax, valueBytesMax } = cluster;
  const isTight = cluster.memoryLimit !== undefined || isAddressSpaceLimited();
  const commandCapacityBytes = commandRecordAllowanceOf(snapshotBytesMax, { isTight });
  const limits = { snapshotBytesMax, commandCapacityBytes, valueBytesMax, timeoutMs, signal };
  const index = await importState({ machines, parts: backup.parts() }, { client, ...limits });
  return { index, byteLength: backup.byteLength };
}

function lacksMachine(path: string, slot: string): RaftError {
  const which = slot === '' ? "'stateMachine'" : `state machine '${slot}'`;
  const message =
    `Cannot import ${path}: it contains no state for this cluster's ${which}. Import it into a ` +
    'cluster with the same state machines as the one that exported it.';
  return new RaftError('RAFT_WRONG_MACHINE', message, {
    details: { outcome: 'rejected' },
  });
}
