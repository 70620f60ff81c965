/**
 * A placeholder for a custom (user-defined) state machine whose code is not available. It lets a
 * CLI command open an application's data directory and work with the keys.
 *
 * The placeholder ignores the state machine's commands, and fails its queries. A node that runs one
 * must therefore never save a snapshot (`ReplicaLimits.isIncomplete`), so that the log keeps those
 * commands for the real state machine.
 */
import { RaftError } from '../../base/errors.ts';
import type { Machine } from '../../protocol/custom-machine.ts';

const scheme = 'balsa-absent:';

/**
 * Returns a module URL that selects the placeholder for the state machine `name`, which may be
 * empty.
 */
export function absentMachineUrl(name: string): URL {
  return new URL(scheme + Buffer.from(name, 'utf16le').toString('hex'));
}

export function isAbsentMachine(url: string): boolean {
  return url.startsWith(scheme);
}

export function absentMachineOf(url: string): Machine {
  const name = Buffer.from(url.slice(scheme.length), 'hex').toString('utf16le');
  const throwAbsent = (): never => {
    throw machineIsAbsent();
  };
  return {
    ...(name !== '' && { name }),
    apply: () => null,
    query: throwAbsent,
    // Must not throw: replaying an import from the log takes a snapshot of the state that it
    // replaces.
    snapshot: () => new Uint8Array(0),
    restore: () => {},
  };
}

export function machineIsAbsent(): RaftError {
  return new RaftError(
    'RAFT_WRONG_MACHINE',
    "This operation needs the cluster's custom state machine, but the cluster was opened by " +
      'a balsa CLI command, which does not have that code. Start the application and try again.',
    { details: { outcome: 'rejected' } },
  );
}
