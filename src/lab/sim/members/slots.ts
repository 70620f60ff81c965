/**
 * The registry of the nodes in a simulated cluster. It also maintains the shared memory through
 * which clients find them: the member table, which lists the nodes, and the list of _store
 * memories_, the buffers that hold each node's keys.
 *
 * Each node occupies a numbered _slot_, which determines its actor id, the address to which
 * messages are sent. As in a real cluster, a new node gets the lowest free slot, so it may reuse
 * the actor id of a removed node.
 */
import {
  createMemberTable,
  type MemberRow,
  type MemberTable,
  publishMembership,
} from '../../../base/memory/member-table.ts';
import type { RaftMembership } from '../../../raft/index.ts';
import { MemoryView } from '../../../state-machine/memory/memory.ts';
import {
  inheritPromises,
  publishedBytes,
  slotsMax,
} from '../../../state-machine/memory/published.ts';
import type { MemorySource } from '../../../state-machine/reader.ts';
import type { SimNode } from '../node.ts';

export class NodeSlots {
  readonly table: MemberTable;
  /**
   * Shared memory in which each node reports to the others which kind of space it has run out of.
   */
  readonly shortages: SharedArrayBuffer;
  /** The nodes that currently exist, oldest first. The array is updated in place. */
  readonly nodes: SimNode[] = [];
  /** All nodes that have ever existed, including removed ones. */
  readonly ever: SimNode[] = [];
  readonly #bySlot: (SimNode | undefined)[] = [];
  /**
   * The store memory of each slot. A free slot keeps a small placeholder
   * (`cluster/store-memories.ts`).
   */
  readonly #memories: SharedArrayBuffer[] = [];
  #version = 0;
  #reported: RaftMembership;

  constructor(initialMembers: readonly string[]) {
    this.table = createMemberTable(initialMembers.map((id, slot) => ({ id, actor: slot + 1 })));
    this.shortages = new SharedArrayBuffer(4 * Math.max(slotsMax, initialMembers.length));
    this.#reported = { index: 0, configuration: this.table.configuration };
  }

  /** The number of free slots. */
  get free(): number {
    return slotsMax - this.nodes.length;
  }

  withActor(actor: number): SimNode | undefined {
    return this.#bySlot[actor - 1];
  }

  withId(id: string): SimNode | undefined {
    return this.nodes.find((node) => node.id === id);
  }

  /** Returns the member table row for the next new node. Node names are never reused. */
  nextRow(id = `n${this.ever.length + 1}`): MemberRow {
    let slot = 0;
    while (this.#bySlot[slot] !== undefined) slot += 1;
    const before = this.ever.findLast((node) => node.actor === slot + 1);
    return { id, actor: slot + 1, slot, incarnationsBefore: before?.incarnation ?? 0 };
  }

  /** Registers a node in its slot. Call this before the node starts. */
  occupy(node: SimNode): void {
    const { row } = node;
    this.#bySlot[row.slot] = node;
    this.nodes.push(node);
    this.ever.push(node);
    this.#setMemory(row.slot, node.memory);
    if (this.table.withId(row.id) === undefined) this.#publish([...this.table.all, row]);
  }

  /** Frees a node's slot. Call this after the node has stopped. */
  vacate(node: SimNode): void {
    const { slot } = node.row;
    this.#bySlot[slot] = undefined;
    this.nodes.splice(this.nodes.indexOf(node), 1);
    this.#setMemory(slot, new SharedArrayBuffer(publishedBytes));
    this.#publish(this.table.all.filter(({ id }) => id !== node.id));
  }

  /** Publishes the configuration that a leader has started to use. */
  report(membership: RaftMembership): void {
    if (membership === this.#reported) return;
    this.#reported = membership;
    this.#publish(this.table.all);
  }

  /** Creates the view through which one client finds the nodes' store memories. */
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
