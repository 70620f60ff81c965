/**
 * Looks up the `MachineClient` for each custom state machine that an application replicates
 * alongside the key-value store. Each store object (a _handle_ to a client) has its own
 * `MachineClients`, which creates a machine's client on first use (`machine-client.ts`) and keeps
 * it for later calls.
 */

import type { MethodOptions } from '../api/method-options.ts';
import { checkOption } from '../base/options/options.ts';
import type { BatchOptionsResolver } from './batch-options.ts';
import type { MachineClient } from './client.ts';
import type { ClientCore } from './core.ts';
import { machineClient, noMachine } from './machine-client.ts';
import type { WallClockWatch } from './wall-clock.ts';

export interface MachineClientsParts {
  /** The handle of the store client that owns the machine clients. */
  readonly client: { readonly isClosed: boolean };
  readonly core: ClientCore;
  /** The `client` of the store's `info()`. */
  readonly context: object;
  readonly methodOptions: MethodOptions;
  readonly batchOptions: BatchOptionsResolver;
  readonly wallClock: WallClockWatch | undefined;
}

export class MachineClients {
  readonly #parts: MachineClientsParts;
  readonly #opened = new Map<string, MachineClient>();

  constructor(parts: MachineClientsParts) {
    this.#parts = parts;
  }

  /**
   * Returns the client of the named machine. The empty name selects the machine in the cluster's
   * `stateMachine` option. Throws `RAFT_WRONG_MACHINE` if there is no such machine.
   */
  get(name: string): MachineClient {
    const { machines } = this.#parts.core;
    if (!machines.includes(name)) throw noMachine(name, machines);
    return this.#opened.get(name) ?? this.#open(name);
  }

  #open(name: string): MachineClient {
    const { client, core, context, methodOptions, batchOptions, wallClock } = this.#parts;
    const { writes, reads } = core;
    const { read, write } = methodOptions;
    const machine = machineClient(name, core, {
      context,
      check: (options) => checkOption(write, '', options),
      writeOptions: (call) => {
        // The command may read `context.nowMs`, so report any wall-clock jump first.
        if (!client.isClosed) wallClock?.checkBeforeCommand();
        return call ? batchOptions.of(call, false) : batchOptions.defaultsOf(writes);
      },
      readOptions: (options) =>
        options === undefined
          ? batchOptions.defaultsOf(reads)
          : batchOptions.of(checkOption(read, '', options), true),
    });
    this.#opened.set(name, machine);
    return machine;
  }
}
