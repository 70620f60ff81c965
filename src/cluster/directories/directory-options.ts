/** What the directories of a cluster are opened with, from the options of the cluster. */
import type { Machine } from '../../protocol/custom-machine.js';
import { loadMachine } from '../../replica/node/machine-module.js';
import { serialWindowOf } from '../node-spec.js';
import type { ResolvedOptions } from '../options.js';
import type { NodeDirectoryOptions } from './node-directories.js';

export function directoryOptionsOf(
  options: ResolvedOptions,
  directories: NodeDirectoryOptions['directories'],
): NodeDirectoryOptions {
  const { newClusterId, statedCodec, isRaw, machines, sessionsMax, restoreFrom } = options;
  // The values of a backup may have any codec.
  const hasDefault = !isRaw && restoreFrom === undefined;
  return {
    directories,
    layout: options.layout,
    newClusterId,
    codec: statedCodec ?? (hasDefault ? options.codec : undefined),
    isDefaultCodec: statedCodec === undefined,
    isRestored: restoreFrom !== undefined,
    machineSlots: Object.keys(machines),
    upgrade: {
      sessionsMax,
      serialWindowMax: serialWindowOf(options),
      // The fragment gives it a module of its own, as each node has.
      loadMachine: (): Promise<Machine> => loadMachine(`${machines['']}#upgrade`),
    },
  };
}
