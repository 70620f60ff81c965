/**
 * A node's directory on a disk that can lose its power, fail, and lie. The write-ahead log and the
 * snapshot files are those of `createCluster({ dataDir })`. Only the file system is simulated.
 *
 *     StorageIncarnation ── write-ahead log ── FaultyFileSystem ── SimulatedDisk
 *          └── summary: what is durable, which each new incarnation has to find again
 *
 * A node must refuse a directory that has lost something durable, and accept a sound one.
 */
import { isRaftError, RaftError } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import type { StorageBounds } from '../../../storage/bounds.js';
import { type DiskFaults, FaultyFileSystem } from '../../../storage/file-system/faulty.js';
import { openFileStorage, type Storage } from '../../../storage/index.js';
import { recoverState } from '../../../storage/recovery.js';
import type { Report } from '../checks/cluster-history.js';
import type { Disk, DiskSizes } from './disk.js';
import { SimulatedDisk } from './simulated-disk.js';
import { StorageIncarnation, type StorageWatch, type Write } from './storage-incarnation.js';
import { StorageSummary, SummaryHistory } from './storage-summary.js';

export interface FileDiskOptions {
  readonly nodeId: string;
  readonly sizes: DiskSizes;
  /** Default: `storageBounds`. */
  readonly bounds?: StorageBounds | undefined;
  /** Bytes of a segment's file. */
  readonly segmentBytes: number;
  /** The size of the disk. Default: it has no end. */
  readonly freeBytes?: number;
  readonly watch: StorageWatch;
  readonly prng: Prng;
  readonly report: Report;
}

/** Thrown out of the middle of whatever the node is doing. */
class PowerLost extends Error {}

const directory = '/node';
const nothing = new Uint8Array();

export class FileDisk implements Disk {
  readonly #options: FileDiskOptions;
  #disk = new SimulatedDisk();
  #fileSystem: FaultyFileSystem;
  readonly #history = new SummaryHistory();
  /** Whether the disk was ever made to report errors. */
  #isLoud = false;
  /** Whether a fault has ever taken its free space. */
  #wasFilled = false;
  /** How often data was damaged without an error. */
  #spoiled = 0;
  /** What the last incarnation had not synced. */
  #unsynced: readonly Write[] = [];
  #incarnation: StorageIncarnation | undefined;
  #isBootstrapped = false;
  #isPowerless = false;
  /** Changes of the disk until the power fails. */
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
    this.#compare(StorageSummary.of(live.log));
    watch.recovered(live.log);
    return this.#begin(live);
  }

  crash(): void {
    this.#unsynced = this.#incarnation?.abort() ?? this.#unsynced;
    this.#incarnation = undefined;
    if (this.#isPowerless) this.#restorePower();
  }

  /** The power fails after this many changes of the disk. */
  armPowerLoss(changes: number): void {
    this.#changesLeft = changes;
  }

  /** Whether the power has failed, so that the node is as good as dead. */
  get isPowerless(): boolean {
    return this.#isPowerless;
  }

  /** Whether the power is about to fail. */
  get isArmed(): boolean {
    return this.#changesLeft !== Number.POSITIVE_INFINITY;
  }

  /** Ends all faults. What is lost stays lost. */
  mend(): void {
    this.fail({});
    this.#changesLeft = Number.POSITIVE_INFINITY;
  }

  /** The power fails now. */
  cutPower(): void {
    this.#isPowerless = true;
  }

  /** From now on the disk fails like this; `{}` makes it sound again. */
  fail(faults: DiskFaults): void {
    const { errorChance = 0, fullChance = 0 } = faults;
    if (errorChance > 0 || fullChance > 0) this.#isLoud = true;
    if (faults.freeBytes !== undefined) this.#wasFilled = true;
    this.#fileSystem.faults = faults;
  }

  /** Flips a bit that was durable. False if there is none yet. */
  rot(prng: Prng): boolean {
    const [path, length] = this.#pickFile(prng) ?? [];
    if (path === undefined || length === undefined) return false;
    this.#disk.damage(path, prng.int(0, length - 1), 1 << prng.int(0, 7));
    this.#spoiled += 1;
    return true;
  }

  /** Whether a start would find a log and a snapshot that it can read. */
  get isReadable(): boolean {
    try {
      return recoverState(this.#disk, directory) !== undefined;
    } catch (error) {
      if (isRaftError(error)) return false;
      throw error;
    }
  }

  /** All files are gone. */
  lose(): void {
    this.#disk = new SimulatedDisk();
    this.#fileSystem = this.#mount();
    this.#spoiled += 1;
  }

  mayRefuse(error: unknown): boolean {
    const isSpoiled = this.#isSpoiled;
    if (this.#isPowerless) return true;
    this.#options.watch.reached(`refused: ${isRaftError(error) ? error.code : 'another error'}`);
    // A new node has no ballast yet, and cannot write its first segment to a full disk.
    const isTooFull = !this.#isBootstrapped && this.#wasFilled;
    return isSpoiled || ((this.#isLoud || isTooFull) && isRaftError(error, 'RAFT_STORAGE_FAILED'));
  }

  takeStalledMs(): number {
    const stalledMs = this.#stalledMs;
    this.#stalledMs = 0;
    return stalledMs;
  }

  discard(): void {
    this.#incarnation?.abort();
    this.#incarnation = undefined;
  }

  #mount(): FaultyFileSystem {
    this.#disk.onChange = () => this.#changed();
    const { freeBytes } = this.#options;
    // The faults of the outer one come and go.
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
    watch.reached('power lost');
  }

  #begin(live: Storage): Storage {
    const sync = live.sync.bind(live);
    this.#incarnation = new StorageIncarnation({
      live,
      persist: (write) => this.#history.write(write),
      watch: this.#options.watch,
      isDelayed: true,
      // A torn tail may end between two entries.
      pieces: (entries) => entries.map((entry) => [{ ...entry, payload: nothing }]),
      sync: (_isClean, done) => {
        sync(() => {
          done();
          this.#history.endSync();
        });
      },
      ended: () => {},
    });
    return live;
  }

  get #isSpoiled(): boolean {
    return this.#spoiled + this.#fileSystem.spoiled > 0;
  }

  /**
   * Checks that a new incarnation finds everything that was durable, and no more than the first
   * part of what was not synced.
   *
   * A log notices damage by what a later sync has written behind it. If that is damaged as well, or
   * there was no later sync, the damage looks like a torn tail. So a disk that has lied this often
   * may lose the end of a log without a trace. That is no violation, but the node has to stay away,
   * so this throws.
   */
  #compare(found: StorageSummary): void {
    const { nodeId, report, watch } = this.#options;
    const unsynced = this.#unsynced;
    this.#unsynced = [];
    // A snapshot that cannot be read counts as damaged. The one before it is good enough.
    const mayFallBack = this.#isSpoiled || this.#isLoud;
    const state = StorageSummary.of(this.#history.now);
    const first = state.departureOf(found, mayFallBack);
    let departure = first;
    let kept = 0;
    for (; departure !== undefined && kept < unsynced.length; kept += 1) {
      unsynced[kept]?.(state);
      departure = state.departureOf(found, mayFallBack);
    }
    if (departure === undefined) {
      for (const write of unsynced.slice(0, kept)) this.#history.write(write);
      this.#history.endSync();
      return;
    }
    const lies = this.#spoiled + this.#fileSystem.spoiled;
    if (lies > 0 && this.#history.wasLately(found, lies)) watch.reached('end lost without a trace');
    else report('what is durable is found again', `${nodeId} has ${first}`);
    throw new RaftError('RAFT_STORAGE_CORRUPT', `${nodeId} has ${first}`);
  }

  /** A file with data, and how far the data goes. */
  #pickFile(prng: Prng): [string, number] | undefined {
    // A disk that lost everything has not even the directory.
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
