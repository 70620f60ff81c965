/**
 * Provides simulated processes that compete for the lock on one data directory, and checks the
 * invariants that the lock must maintain.
 */
import { isRaftError } from '../../../../src/base/errors.ts';
import { sleep } from '../../../../src/base/time/clock.ts';
import { hostName, SocketFolder } from '../../../../src/sharing/socket/socket-folder.ts';
import { Fence } from '../../../../src/storage/owner/fence.ts';
import { type DirectoryLock, lockDirectory } from '../../../../src/storage/owner/lock.ts';
import { revokeClaims } from '../../../../src/storage/owner/revocation.ts';
import type { SimulatedKernel } from '../system/kernel.ts';
import type { SimulatedProcess } from '../system/process.ts';
import { SharedLog } from './shared-log.ts';

export const directory = '/data/n1';
export const socketFolder = '/data/.sockets';

export interface Violation {
  readonly invariant: string;
  readonly found: string;
}

export class Owners {
  violation: Violation | undefined;
  readonly counts: Record<'taken' | 'acknowledged' | 'unproven' | 'revoked' | 'fenced', number> = {
    taken: 0,
    acknowledged: 0,
    unproven: 0,
    revoked: 0,
    fenced: 0,
  };
  /** The claim (lock) files that an operator has revoked. */
  readonly revoked: Set<string> = new Set();
  readonly #kernel: SimulatedKernel;
  readonly #log = new SharedLog(directory);
  readonly #locks = new Map<SimulatedProcess, DirectoryLock>();
  /** The acknowledged bytes of the log, by offset. */
  readonly #acknowledged = new Map<number, number>();

  constructor(kernel: SimulatedKernel) {
    this.#kernel = kernel;
  }

  /** The live processes that own the directory, with their claim files. */
  get present(): { readonly process: SimulatedProcess; readonly file: string }[] {
    const all = Array.from(this.#locks, ([process, { file }]) => ({ process, file }));
    return all.filter(({ process, file }) => process.isAlive && !this.revoked.has(file));
  }

  require(holds: boolean, invariant: string, found: string): void {
    if (holds) return;
    this.violation ??= { invariant, found: `${found}, at ${this.#kernel.time.nowMs()} ms` };
  }

  /** Locks the directory, writes while `goesOn` returns true, and unlocks it. Never rejects. */
  async run(process: SimulatedProcess, goesOn: () => boolean): Promise<string> {
    return await this.#guarded(process, async () => {
      using lock = await lockDirectory(directory, process);
      if (!process.isAlive) return;
      const others = this.present.map((other) => other.process.pid);
      this.require(others.length === 0, 'one owner at a time', `${process.pid} beside ${others}`);
      this.counts.taken += 1;
      this.#locks.set(process, lock);
      try {
        const folder = new SocketFolder([socketFolder], process);
        using _host = await folder.listen(hostName, (socket) => socket.destroy());
        await this.#write(process, lock, goesOn);
      } finally {
        this.#locks.delete(process);
      }
    });
  }

  /** Runs `balsa unlock` without knowing whether the owner is alive. Never rejects. */
  async unlock(process: SimulatedProcess): Promise<string> {
    const files = this.#log.fileSystem(process.files.exists, (write) => write());
    const list: typeof files.list = (path) => {
      // The command may be killed here too.
      process.files.list(path);
      return files.list(path);
    };
    const disk = { ...files, list };
    return await this.#guarded(process, async () => {
      this.counts.revoked += (await revokeClaims(process, directory, disk)).length;
    });
  }

  checkLog(): void {
    const { bytes } = this.#log;
    for (const [at, byte] of this.#acknowledged) {
      this.require(bytes[at] === byte, 'acknowledged writes stay', `byte ${at} is ${bytes[at]}`);
    }
  }

  /** Writes as a node does: check the claim, write, check again, and then acknowledge. */
  async #write(
    process: SimulatedProcess,
    lock: DirectoryLock,
    goesOn: () => boolean,
  ): Promise<void> {
    const { prng } = this.#kernel;
    let written = (): void => {};
    const late = (write: () => void): void =>
      process.later(() => {
        write();
        written();
      });
    const fence = new Fence(lock.file, this.#log.fileSystem(process.files.exists, late));
    using file = fence.disk.open(this.#log.path, 'existing');
    for (let at = file.size(); goesOn(); at += 1) {
      const byte = prng.int(0, 255);
      await new Promise<void>((resolve) => {
        written = resolve;
        file.write(Uint8Array.of(byte), at);
      });
      if (fence.loss !== undefined) throw fence.loss;
      const isFree = !this.#acknowledged.has(at);
      this.require(isFree, 'acknowledged writes stay', `byte ${at} was written twice`);
      this.#acknowledged.set(at, byte);
      this.counts.acknowledged += 1;
      if (prng.chance(0.3)) await sleep(process.clock, prng.int(0, 10));
    }
  }

  /** Resolves to `done`, `locked`, `unproven` or `ended`. */
  async #guarded(process: SimulatedProcess, work: () => Promise<void>): Promise<string> {
    try {
      await work();
      return 'done';
    } catch (error) {
      if (!process.isAlive) return 'ended';
      if (isRaftError(error, 'RAFT_STORAGE_LOCKED')) {
        if (error.details['isUnproven'] !== true) return 'locked';
        this.counts.unproven += 1;
        return 'unproven';
      }
      const file = isRaftError(error, 'RAFT_STORAGE_LOST') ? String(error.details['file']) : '';
      this.require(this.revoked.has(file), 'only an operator ends a living owner', String(error));
      this.counts.fenced += 1;
      return 'ended';
    }
  }
}
