/**
 * The nodes that exist in a simulated cluster. As on threads, a new node gets the lowest free slot,
 * and with it an actor that an earlier node may have had.
 */
import {
  createMemberTable,
  type MemberRow,
  type MemberTable,
  publishMembership,
} from '../../../base/memory/member-table.js';
import type { RaftMembership } from '../../../raft/index.js';
import { MemoryView } from '../../../state-machine/memory/memory.js';
import {
  inheritPromises,
  publishedBytes,
  slotsMax,
} from '../../../state-machine/memory/published.js';
import type { MemorySource } from '../../../state-machine/reader.js';
import type { SimNode } from '../node.js';

export class NodeSlots {
  readonly table: MemberTable;
  /** Here each node tells the others which space it lacks. */
  readonly shortages: SharedArrayBuffer;
  /** The nodes that exist, the oldest first. The list changes in place. */
  readonly nodes: SimNode[] = [];
  /** Also those that are gone. */
  readonly ever: SimNode[] = [];
  readonly #bySlot: (SimNode | undefined)[] = [];
  /** A free slot keeps a small one (`cluster/store-memories.ts`). */
  readonly #memories: SharedArrayBuffer[] = [];
  #version = 0;
  #reported: RaftMembership;

  constructor(initialMembers: readonly string[]) {
    this.table = createMemberTable(initialMembers.map((id, slot) => ({ id, actor: slot + 1 })));
    this.shortages = new SharedArrayBuffer(4 * Math.max(slotsMax, initialMembers.length));
    this.#reported = { index: 0, configuration: this.table.configuration };
  }

  /** How many more nodes may exist. */
  get free(): number {
    return slotsMax - this.nodes.length;
  }

  withActor(actor: number): SimNode | undefined {
    return this.#bySlot[actor - 1];
  }

  withId(id: string): SimNode | undefined {
    return this.nodes.find((node) => node.id === id);
  }

  /** The row for the next node. No name is used twice. */
  nextRow(id = `n${this.ever.length + 1}`): MemberRow {
    let slot = 0;
    while (this.#bySlot[slot] !== undefined) slot += 1;
    const before = this.ever.findLast((node) => node.actor === slot + 1);
    return { id, actor: slot + 1, slot, incarnationsBefore: before?.incarnation ?? 0 };
  }

  /** Call it before the node starts. */
  occupy(node: SimNode): void {
    const { row } = node;
    this.#bySlot[row.slot] = node;
    this.nodes.push(node);
    this.ever.push(node);
    this.#setMemory(row.slot, node.memory);
    if (this.table.withId(row.id) === undefined) this.#publish([...this.table.all, row]);
  }

  /** Call it after the node has ended. */
  vacate(node: SimNode): void {
    const { slot } = node.row;
    this.#bySlot[slot] = undefined;
    this.nodes.splice(this.nodes.indexOf(node), 1);
    this.#setMemory(slot, new SharedArrayBuffer(publishedBytes));
    this.#publish(this.table.all.filter(({ id }) => id !== node.id));
  }

  /** A leader counts with this configuration. */
  report(membership: RaftMembership): void {
    if (membership === this.#reported) return;
    this.#reported = membership;
    this.#publish(this.table.all);
  }

  /** The memories of the stores, for one reader. */
  createSource(): MemorySource {
    const slots = this;
    return {
      get version(): number {
        return slots.#version;
      },
      get memories(): SharedArrayBuffer[] {
        return [...slots.#memories];
      },
    };
  }

  #setMemory(slot: number, memory: SharedArrayBuffer): void {
    const before = this.#memories[slot];
    if (before !== undefined) inheritPromises(new MemoryView(memory), new MemoryView(before));
    this.#memories[slot] = memory;
    this.#version += 1;
  }

  #publish(members: readonly MemberRow[]): void {
    publishMembership(this.table.memory, { members, configuration: this.#reported.configuration });
  }
}
