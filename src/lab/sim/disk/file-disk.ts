/**
 * A simulated node's data directory, on a disk that can lose power, return I/O errors and silently
 * corrupt data. The write-ahead log and the snapshot files use the same code as
 * `createCluster({ dataDir })`; only the file system is simulated.
 *
 *     StorageIncarnation ── write-ahead log ── FaultyFileSystem ── SimulatedDisk
 *          └── summary: what is durable, which every restart must recover
 *
 * Alongside the files, `FileDisk` keeps a summary of what the node has made durable, and compares
 * it with what each restart recovers. A node must reject a directory that has lost durable data,
 * and must accept an intact one.
 */
import { isRaftError, RaftError } from '../../../base/errors.ts';
import type { Prng } from '../../../base/prng.ts';
import type { StorageLimits } from '../../../storage/bounds.ts';
import { type DiskFaults, FaultyFileSystem } from '../../../storage/file-system/faulty.ts';
import { openFileStorage, type Storage } from '../../../storage/index.ts';
import { recoverState } from '../../../storage/recovery.ts';
import type { Report } from '../checks/cluster-history.ts';
import type { Disk, DiskSizes } from './disk.ts';
import { SimulatedDisk } from './simulated-disk.ts';
import { StorageIncarnation, type StorageObserver, type Write } from './storage-incarnation.ts';
import { StorageSummary, SummaryHistory } from './storage-summary.ts';

export interface FileDiskOptions {
  readonly nodeId: string;
  readonly sizes: DiskSizes;
  /** Default: `storageLimits`. */
  readonly bounds?: StorageLimits | undefined;
  /** The size of a log segment file, in bytes. */
  readonly segmentBytes: number;
  /** The capacity of the disk. Default: unlimited. */
  readonly freeBytes?: number;
  /** How long each sync of the log blocks the node, in ms. Default 0. */
  readonly syncMs?: number;
  readonly watch: StorageObserver;
  readonly prng: Prng;
  readonly report: Report;
}

/** Thrown from a file operation to interrupt the node when the power fails. */
class PowerLost extends Error {}

const directory = '/node';
const nothing = new Uint8Array();

export class FileDisk implements Disk {
  blockedMs = 0;
  readonly #options: FileDiskOptions;
  #disk = new SimulatedDisk();
  #fileSystem: FaultyFileSystem;
  readonly #history = new SummaryHistory();
  /** Whether a fault has ever made the disk return errors. */
  #hasReturnedErrors = false;
  /** Whether a fault has ever reduced the disk's free space. */
  #wasFilled = false;
  /** How many times data was damaged or lost without an error being returned. */
  #corruptionCount = 0;
  /** The writes that the node had not synced when it last crashed. */
  #unsynced: readonly Write[] = [];
  #incarnation: StorageIncarnation | undefined;
  #isBootstrapped = false;
  #isPowerless = false;
  /** The number of disk modifications that remain until the power fails. */
  #changesLeft = Number.POSITIVE_INFINITY;
  #stalledMs = 0;

  constructor(options: FileDiskOptions) {
    this.#options = options;
    this.#fileSystem = this.#mount();
  }

  get durable(): StorageSummary {
    return this.#history.now;
  }

  open(): Storage {
    const { sizes, bounds, segmentBytes, watch } = this.#options;
    const live = openFileStorage({
      ...sizes,
      bounds,
      directory,
      directoryId: 1,
      segmentBytes,
      logGrows: true,
      mustExist: this.#isBootstrapped,
      fileSystem: this.#fileSystem,
    });
    this.#isBootstrapped = true;
    this.#checkRecovered(StorageSummary.of(live.log));
    watch.recovered(live.log);
    return this.#begin(live);
  }

  crash(): void {
    this.#unsynced = this.#incarnation?.abort() ?? this.#unsynced;
    this.#incarnation = undefined;
    if (this.#isPowerless) this.#restorePower();
  }

  /** Schedules the power to fail after this many further modifications of the disk. */
  armPowerLoss(changes: number): void {
    this.#changesLeft = changes;
  }

  /** Whether the power has failed, in which case the node is effectively dead. */
  get isPowerless(): boolean {
    return this.#isPowerless;
  }

  /** Whether a power failure is scheduled. */
  get isArmed(): boolean {
    return this.#changesLeft !== Number.POSITIVE_INFINITY;
  }

  /** Ends all faults. Data that was already lost is not restored. */
  clearFaults(): void {
    this.fail({});
    this.#changesLeft = Number.POSITIVE_INFINITY;
  }

  /** Cuts the power immediately. */
  cutPower(): void {
    this.#isPowerless = true;
  }

  /** Injects these faults into all further file operations. `{}` ends them. */
  fail(faults: DiskFaults): void {
    const { errorChance = 0, fullChance = 0 } = faults;
    if (errorChance > 0 || fullChance > 0) this.#hasReturnedErrors = true;
    if (faults.freeBytes !== undefined) this.#wasFilled = true;
    this.#fileSystem.faults = faults;
  }

  /** Flips a random bit of durable data (bit rot). Returns false if there is no data yet. */
  rot(prng: Prng): boolean {
    const [path, length] = this.#pickFile(prng) ?? [];
    if (path === undefined || length === undefined) return false;
    this.#disk.damage(path, prng.int(0, length - 1), 1 << prng.int(0, 7));
    this.#corruptionCount += 1;
    return true;
  }

  /** Whether a starting node would find a readable log and snapshot. */
  get isReadable(): boolean {
    try {
      return recoverState(this.#disk, directory) !== undefined;
    } catch (error) {
      if (isRaftError(error)) return false;
      throw error;
    }
  }

  /** Replaces the disk with an empty one, so that all files are lost. */
  lose(): void {
    this.#disk = new SimulatedDisk();
    this.#fileSystem = this.#mount();
    this.#corruptionCount += 1;
  }

  isExpectedError(error: unknown): boolean {
    const isCorrupted = this.#isCorrupted;
    if (this.#isPowerless) return true;
    this.#options.watch.countCoverage(
      `refused: ${isRaftError(error) ? error.code : 'another error'}`,
    );
    // A new node has no ballast file yet that it could delete to free space, so it cannot write its
    // first segment to a full disk.
    const isTooFull = !this.#isBootstrapped && this.#wasFilled;
    return (
      isCorrupted ||
      ((this.#hasReturnedErrors || isTooFull) && isRaftError(error, 'RAFT_STORAGE_FAILED'))
    );
  }

  takeStalledMs(): number {
    const stalledMs = this.#stalledMs + this.blockedMs;
    this.#stalledMs = 0;
    this.blockedMs = 0;
    return stalledMs;
  }

  discard(): void {
    this.#incarnation?.abort();
    this.#incarnation = undefined;
  }

  #mount(): FaultyFileSystem {
    this.#disk.onChange = () => this.#changed();
    const { freeBytes } = this.#options;
    // The capacity is enforced by a separate inner layer, because the outer layer's faults get
    // replaced.
    const sized = new FaultyFileSystem(this.#disk, () => {});
    if (freeBytes !== undefined) sized.faults = { freeBytes };
    return new FaultyFileSystem(freeBytes === undefined ? this.#disk : sized, (ms) => {
      this.#stalledMs += ms;
    });
  }

  #changed(): void {
    this.#changesLeft -= 1;
    if (this.#changesLeft <= 0) this.#isPowerless = true;
    if (this.#isPowerless) throw new PowerLost();
  }

  #restorePower(): void {
    const { prng, watch } = this.#options;
    this.#changesLeft = Number.POSITIVE_INFINITY;
    this.#disk.losePower(prng.pick(['none', 'some', 'some', 'all']), prng);
    this.#isPowerless = false;
    watch.countCoverage('power lost');
  }

  #begin(live: Storage): Storage {
    const sync = live.sync.bind(live);
    const { syncMs = 0 } = this.#options;
    // The storage cannot measure this itself, because virtual time does not advance during a call.
    const timed = Object.assign(live, { blockedMs: 0 });
    this.#incarnation = new StorageIncarnation({
      live,
      persist: (write) => this.#history.write(write),
      watch: this.#options.watch,
      isDelayed: true,
      // Each entry is a separate write, because a torn tail may end between any two entries.
      pieces: (entries) => entries.map((entry) => [{ ...entry, payload: nothing }]),
      sync: (isClean, done) => {
        if (!isClean) {
          this.blockedMs += syncMs;
          timed.blockedMs += syncMs;
        }
        sync(() => {
          done();
          this.#history.endSync();
        });
      },
      ended: () => {},
    });
    return live;
  }

  get #isCorrupted(): boolean {
    return this.#corruptionCount + this.#fileSystem.corruptedWrites > 0;
  }

  /**
   * Checks that a restarted node recovered everything that was durable, plus at most a prefix of
   * the unsynced writes.
   *
   * A log detects damage by finding the records that a later sync wrote after it. If those are
   * damaged too, or there was no later sync, the damage looks like a torn tail. A disk that has
   * silently corrupted data n times may therefore lose the last n syncs undetectably. That is not a
   * violation, but the node must not rejoin the cluster, so this method throws in that case too.
   */
  #checkRecovered(found: StorageSummary): void {
    const { nodeId, report, watch } = this.#options;
    const unsynced = this.#unsynced;
    this.#unsynced = [];
    // An unreadable snapshot counts as damaged, and falling back to the previous one is acceptable.
    const mayFallBack = this.#isCorrupted || this.#hasReturnedErrors;
    const state = StorageSummary.of(this.#history.now);
    const first = state.differenceFrom(found, mayFallBack);
    let difference = first;
    let kept = 0;
    for (; difference !== undefined && kept < unsynced.length; kept += 1) {
      unsynced[kept]?.(state);
      difference = state.differenceFrom(found, mayFallBack);
    }
    if (difference === undefined) {
      for (const write of unsynced.slice(0, kept)) this.#history.write(write);
      this.#history.endSync();
      return;
    }
    const corruptions = this.#corruptionCount + this.#fileSystem.corruptedWrites;
    if (corruptions > 0 && this.#history.matchesRecentState(found, corruptions))
      watch.countCoverage('end lost without a trace');
    else
      report(
        'what is durable is found again',
        `${nodeId} did not recover what it had made durable. After restarting, it has ${first}.`,
      );
    throw new RaftError(
      'RAFT_STORAGE_CORRUPT',
      `After a simulated restart, the data on ${nodeId}'s disk differs from what the node had ` +
        `stored: it has ${first}. Unless the simulation corrupted that disk, this is a bug in ` +
        'balsa. Please report it.',
    );
  }

  /** Picks a random file that contains data, and returns its path and the length of that data. */
  #pickFile(prng: Prng): [string, number] | undefined {
    // After `lose`, even the directory is missing.
    if (!this.#disk.exists(directory)) return undefined;
    const names = this.#disk.list(directory).filter((name) => !/next|unfinished/.test(name));
    const paths = names.sort().map((name) => `${directory}/${name}`);
    const used = paths.map((path): [string, number] => [path, this.#usedBytes(path)]);
    const candidates = used.filter(([, length]) => length > 0);
    return candidates.length === 0 ? undefined : prng.pick(candidates);
  }

  #usedBytes(path: string): number {
    const file = this.#disk.open(path, 'existing');
    const bytes = Buffer.alloc(file.size());
    file.read(bytes, 0);
    let end = bytes.length;
    while (end > 0 && bytes[end - 1] === 0) end -= 1;
    return end;
  }
}
