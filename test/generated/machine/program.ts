/** A program of two custom machines, beside snapshots and changes of members. */

import type { Made } from '../history.js';
import { messages } from '../messages.js';
import type { Plan, Program, Run } from '../rounds.js';
import { machineCalls, machineNames, valueBytesMax } from './calls.js';
import { verifyMachine } from './model.js';

/** A function, because the bundle for other hosts loads this module, and has no `import.meta.url`. */
const machineUrl = () => new URL('fixtures/journal-machine.js', import.meta.url).href;

function programOf({ dice, clients, history, look }: Run): Program {
  const { nodes = [] } = clients;
  function isOfModel({ call: { args, options }, outcome: { code, message } }: Made): boolean {
    const { hasFaults } = history.round;
    if (code === 'RAFT_UNKNOWN_NODE') return hasFaults;
    if (code === 'RAFT_INVALID_OPTION')
      return (options.lock ? messages.lockOnMachine : messages.otherCommand).test(message);
    // `settle()` gives a serial number up, and tiny bounds drop the answers of a named session.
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
    // This starts the process of the observer, which hosts when all others have ended.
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
