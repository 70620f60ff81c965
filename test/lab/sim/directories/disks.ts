/**
 * Provides the disks of a simulated machine, and the damage that a folder can suffer while its
 * cluster is closed.
 */
import { dirname, join, sep } from 'node:path';
import type { Prng } from '../../../../src/base/prng.ts';
import { SimulatedDisk } from '../../../../src/lab/sim/disk/simulated-disk.ts';

/** The bytes of each file, by its path. */
type Files = ReadonlyMap<string, Uint8Array>;

export class Disks {
  readonly fs: SimulatedDisk = new SimulatedDisk();
  /** The folders that were changed from outside since the cluster last ran. */
  readonly #harmed = new Set<string>();
  /** What is on the disks that are not mounted, by their folders. */
  readonly #away = new Map<string, Files>();
  readonly #backups: Files[] = [];

  /** Records that the cluster has run and closed. */
  settle(root: string): void {
    this.#harmed.clear();
    this.#backups.push(this.#filesIn(root));
  }

  isHarmed(path: string): boolean {
    return [...this.#harmed].some((folder) => isWithin(folder, path));
  }

  /** Damages a disk, and returns a description of the damage. */
  harm(folder: string, prng: Prng): string {
    const [files, away] = [this.#filesIn(folder), this.#away.get(folder)];
    const kind = away ? 'is mounted again' : prng.pick(['is lost', 'is unmounted', 'is restored']);
    const backup = kind === 'is restored' ? prng.pick(this.#backups) : undefined;
    for (const path of files.keys()) this.fs.remove(path);
    this.fs.syncDirectory(folder);
    for (const [path, bytes] of away ?? backup ?? []) {
      if (isWithin(folder, path)) this.#put(path, bytes);
    }
    this.#away.delete(folder);
    if (kind === 'is unmounted') this.#away.set(folder, files);
    this.#harmed.add(folder);
    this.fs.losePower('all', prng);
    return `${folder} ${kind}`;
  }

  /** Takes the path of either a folder or a file. */
  moveAway(path: string): void {
    for (const file of this.#filesIn(path).keys()) {
      this.fs.remove(file);
      this.fs.syncDirectory(dirname(file));
    }
    this.#harmed.add(path);
  }

  #put(path: string, bytes: Uint8Array): void {
    using file = this.fs.open(path, 'create');
    file.write(bytes, 0);
  }

  #filesIn(folder: string): Files {
    const paths = this.fs.paths.filter((path) => isWithin(folder, path));
    return new Map(
      paths.map((path) => {
        using file = this.fs.open(path, 'existing');
        const bytes = new Uint8Array(file.size());
        file.read(bytes, 0);
        return [path, bytes];
      }),
    );
  }
}

export function isWithin(folder: string, path: string): boolean {
  return join(path, sep).startsWith(folder + sep);
}
