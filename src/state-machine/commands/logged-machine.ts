/**
 * Finds the custom (user-supplied) state machine that must apply a log entry. The settings in the
 * log, not this node's options, determine which state machines and versions were in force at that
 * entry, so that every replay gives the same results. If this node's code does not match those
 * settings, the lookup throws.
 */
import { RaftError } from '../../base/errors.ts';
import { describe } from '../../base/options/options.ts';
import type { MachineHost } from '../machine-host.ts';
import type { State } from '../state.ts';

/** This node's state machine, with the name and version under which an entry was logged. */
export interface LoggedMachine {
  readonly host: MachineHost;
  readonly name: string;
  readonly version: string;
}

/**
 * Returns the state machine configured under the name `slot`, or `undefined` if the cluster had
 * none at that index. Throws `RAFT_WRONG_MACHINE` if this node's code might give the entry a
 * different result.
 */
export function loggedMachine(
  { settings, machines }: Pick<State, 'settings' | 'machines'>,
  slot: string,
  index: number,
): LoggedMachine | undefined {
  const host = machines.get(slot);
  if (settings.machines === undefined) return host && { host, name: host.name, version: '' };
  // This runs for every command, and array destructuring would create an iterator each time.
  const stamp = settings.machines.find((known) => known[0] === slot);
  if (stamp === undefined) return undefined;
  const { 1: name, 2: version } = stamp;
  if (host?.canReplay(version)) return { host, name, version };
  const which = slot === '' ? 'the custom state machine' : `the state machine ${describe(slot)}`;
  const wanted = describe(version);
  const own = host?.version ? `is version ${describe(host.version)}` : 'has no version';
  const message =
    host === undefined
      ? `Log entry ${index} contains a command for ${which}, but the store was opened without ` +
        `it. Pass it in the '${slot === '' ? 'stateMachine' : 'machines'}' option.`
      : `Log entry ${index} contains a command for version ${wanted} of ${which}, but the loaded ` +
        `code ${own}. Open and close the store once with version ${wanted}, or add ${wanted} to ` +
        "the state machine's 'replays' list if the loaded code gives the same results for those " +
        'commands. If the other nodes are running, replace this node instead.';
  throw new RaftError('RAFT_WRONG_MACHINE', message, { details: { index, machine: slot } });
}
