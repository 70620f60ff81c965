/**
 * A generated program that calls two custom state machines while the cluster takes snapshots and
 * changes its members.
 */

import type { Made } from '../history.ts';
import { messages } from '../messages.ts';
import type { Plan, Program, Run } from '../rounds.ts';
import { machineCalls, machineNames, valueBytesMax } from './calls.ts';
import { verifyMachine } from './model.ts';

/**
 * A function, because the bundle for other test runners loads this module without
 * `import.meta.url`.
 */
const machineUrl = () => new URL('fixtures/journal-machine.ts', import.meta.url).href;

function programOf({ dice, clients, history, look }: Run): Program {
  const { nodes = [] } = clients;
  function isOfModel({ call: { args, options }, outcome: { code, message } }: Made): boolean {
    const { hasFaults } = history.round;
    if (code === 'RAFT_UNKNOWN_NODE') return hasFaults;
    if (code === 'RAFT_INVALID_OPTION')
      return (options.lock ? messages.lockOnMachine : messages.otherCommand).test(message);
    // `settle()` can cancel a serial number, and tiny limits drop a named session's stored results.
    if (code === 'RAFT_SESSION_EXPIRED') {
      const isGivenUp = messages.serialGivenUp.test(message);
      return Boolean(options.once?.session) && (isGivenUp || clients.hasSmallLimits);
    }
    if (code !== 'RAFT_MACHINE_FAILED') return false;
    // A node that has started from a snapshot does not know the stack.
    const end = `${hasFaults ? '' : 'cause: '}refused ${args[0].id}`;
    const isRepeated =
      options.once && messages.machineThrew.test(message) && !message.endsWith(` ${args[0].id}`);
    return isRepeated || messages.resultLost.test(message) || message.endsWith(end);
  }
  return {
    isOfModel,
    // This starts the observer's process, which becomes the host when all others have exited.
    begin: async () => void (await look('has', ['begins'])),
    draw(name) {
      const call = dice.call(machineCalls, { nodes });
      return clients.knows?.(name, call) === false ? undefined : call;
    },
    onEvent() {},
    onCrash() {},
    mayWait: () => false,
    stalls: async () => [],
    rest: () => true,
    async verify() {
      for (const handle of machineNames) {
        verifyMachine(history, handle, await look('machine.rows', [], { handle }), clients);
      }
    },
  };
}

export const machineProgram: Plan['program'] = Object.assign(programOf, {
  drawStore: (prng) => ({
    valueBytesMax,
    codec: prng.pick(['balsa', 'json', 'bytes']),
    machines: Object.fromEntries(machineNames.map((name) => [name, machineUrl()])),
  }),
});
