/** Provides helpers that take and restore a state machine snapshot as a single buffer. */
import { bytesOf } from '../../src/protocol/snapshot-format.ts';
import type { StateMachine } from '../../src/state-machine/state-machine.ts';

export function snapshotOf(machine: StateMachine): Uint8Array {
  return bytesOf(machine.snapshot());
}

export function restore(machine: StateMachine, snapshot: Uint8Array): void {
  const reader = machine.restore();
  reader.write(snapshot);
  reader.finish();
}
