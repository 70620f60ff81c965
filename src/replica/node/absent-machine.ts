/**
 * Stands in for a custom machine whose code is not at hand, so that a command can open the keys.
 *
 * It skips the commands of the machine. So a node that has one must never save its state
 * (`ReplicaLimits.isIncomplete`): the log keeps those commands for the real machine.
 */
import { RaftError } from '../../base/errors.js';
import type { Machine } from '../../protocol/custom-machine.js';

const scheme = 'balsa-absent:';

/** What to give as the module of the machine with this name, which may be empty. */
export function absentMachineUrl(name: string): URL {
  return new URL(scheme + Buffer.from(name, 'utf16le').toString('hex'));
}

export function isAbsentMachine(url: string): boolean {
  return url.startsWith(scheme);
}

export function absentMachineOf(url: string): Machine {
  const name = Buffer.from(url.slice(scheme.length), 'hex').toString('utf16le');
  const refuse = (): never => {
    throw machineIsAbsent();
  };
  return {
    ...(name !== '' && { name }),
    apply: () => null,
    query: refuse,
    // An import in the log asks for the state that it replaces.
    snapshot: () => new Uint8Array(0),
    restore: () => {},
  };
}

export function machineIsAbsent(): RaftError {
  return new RaftError(
    'RAFT_WRONG_MACHINE',
    'a command has opened this cluster without its custom state machine; start its program',
    { details: { outcome: 'rejected' } },
  );
}
