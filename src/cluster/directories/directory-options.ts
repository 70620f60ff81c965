/**
 * Translates a cluster's options into the options of `NodeDirectories`, which locks, bootstraps and
 * upgrades the nodes' data directories at startup.
 */
import type { Machine } from '../../protocol/custom-machine.ts';
import { loadMachine } from '../../replica/node/machine-module.ts';
import { serialWindowOf } from '../node-spec.ts';
import type { ResolvedOptions } from '../options.ts';
import type { NodeDirectoryOptions } from './node-directories.ts';

export function directoryOptionsOf(
  options: ResolvedOptions,
  directories: NodeDirectoryOptions['directories'],
): NodeDirectoryOptions {
  const { newClusterId, statedCodec, isRaw, machines, sessionsMax, restoreFrom } = options;
  // `statedCodec` is the codec that the caller or the stored data names. Without one, assume the
  // default, except for raw access to the bytes or a restored backup, which work with any codec.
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
      // `machines['']` is the `stateMachine` option. The URL fragment gives the upgrade its own
      // instance of the module, as each node has.
      loadMachine: (): Promise<Machine> => loadMachine(`${machines['']}#upgrade`),
    },
  };
}
