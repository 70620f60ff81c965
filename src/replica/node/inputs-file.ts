/**
 * The file in which a node lists the modules and files that its custom state machines have used
 * late (`late-inputs.ts`). A restarted node reads the lists of all nodes, and so knows that such a
 * file has changed before the state machine uses it again.
 *
 * Each line is a `Listing` in JSON. It is synced before the node responds to another command, so
 * the whole identity of the code is as durable as the log.
 */
import { dirname, join, relative, resolve } from 'node:path';
import { tryOrUndefined } from '../../base/errors.ts';
import { crc32 } from '../../base/runtime/builtins.ts';
import { nodeFileSystem, readOnlyFileSystem } from '../../storage/file-system/file-system.ts';
import { storageFailure } from '../../storage/storage-error.ts';
import type { IdentifiedMachine } from './machine-identity.ts';
import { checksumOfFile, pathOf } from './module-graph.ts';
import type { ReceiptPlaces } from './receipt-file.ts';
import { otherCodeError } from './running-code.ts';

/** The path from the state machine's directory comes first, because the application may move. */
type ListedFile = readonly [relativePath: string, path: string, checksum: number];

interface Listing {
  /** The checksum of the code without its late inputs. */
  readonly base: number;
  /** The checksum that stands for the code together with these files. At first it is `base`. */
  readonly code: number;
  readonly files: readonly ListedFile[];
}

const fileName = 'machines.inputs';

/** The late inputs of one state machine. */
export class InputsFile {
  /** The checksum of the code, which changes if any listed file does. */
  readonly code: number;
  readonly #slot: string;
  readonly #directory: string;
  readonly #directories: readonly string[];
  readonly #home: string;
  readonly #loaded: IdentifiedMachine;
  /** The files that this node has listed under `code`, by path. */
  readonly #listed = new Set<string>();
  /** The files that define `code`, until this node has listed them too. It may outlive its peers. */
  #unlisted: readonly ListedFile[];
  #usedCount = 0;

  constructor(
    { own, all }: ReceiptPlaces,
    { slot, url }: { slot: string; url: string },
    loaded: IdentifiedMachine,
  ) {
    const { code: base, late } = loaded;
    this.#slot = slot;
    this.#directory = own;
    this.#directories = all;
    this.#home = url.startsWith('file:') ? dirname(pathOf(url)) : process.cwd();
    this.#loaded = loaded;
    const listingsIn = (directory: string): Listing[] =>
      readListings(directory).filter((listing) => listing.base === base);
    const listings = all.flatMap(listingsIn);
    const current = new Map<string, ListedFile>();
    for (const [name, old] of listings.flatMap(({ files }) => files)) {
      current.getOrInsertComputed(name, () => {
        const path = [resolve(this.#home, name), old].find(nodeFileSystem.exists) ?? old;
        return [name, path, late.files.get(path) ?? checksumOfFile(path)];
      });
    }
    const isCurrent = ({ files }: Listing): boolean =>
      files.every(([name, , checksum]) => current.get(name)?.[2] === checksum);
    const byCode = Map.groupBy(listings, ({ code }) => code);
    const [known, group] = byCode.entries().find(([, one]) => one.every(isCurrent)) ?? [];
    const names = group && new Set(group.flatMap(({ files }) => files.map(([name]) => name)));
    this.#unlisted = [...current.values()].filter(([name]) => names?.has(name) ?? true);
    const parts = this.#unlisted.map(([name, , checksum]) => `${name} ${checksum}`).sort();
    this.code = known ?? (parts.length === 0 ? base : crc32(parts.join('\n'), base));
    for (const { code, files } of listingsIn(own)) {
      for (const [name] of code === this.code ? files : []) this.#listed.add(name);
    }
  }

  /**
   * Lists the files that have been used since the last call. Throws `RAFT_STORAGE_FAILED`, or
   * `RAFT_WRONG_MACHINE` if one of them has changed since this or another node listed it.
   */
  update(): void {
    const used = this.#loaded.late.files;
    if (used.size === this.#usedCount && this.#unlisted.length === 0) return;
    const found = [
      ...this.#unlisted,
      ...Array.from(used, ([path, sum]): ListedFile => [relative(this.#home, path), path, sum]),
    ];
    this.#assertUnchanged(found);
    const files = found.filter(([name]) => !this.#listed.has(name));
    if (files.length > 0) this.#append({ base: this.#loaded.code, code: this.code, files });
    for (const [name] of files) this.#listed.add(name);
    this.#unlisted = [];
    this.#usedCount = used.size;
  }

  #assertUnchanged(found: readonly ListedFile[]): void {
    const listings = this.#directories
      .flatMap(readListings)
      .filter(({ code }) => code === this.code);
    const checksums = new Map<string, number>();
    for (const [name, , checksum] of [...listings.flatMap(({ files }) => files), ...found]) {
      if (checksums.getOrInsert(name, checksum) === checksum) continue;
      throw otherCodeError(this.#slot, { isOnDisk: true });
    }
  }

  #append(listing: Listing): void {
    const path = join(this.#directory, fileName);
    try {
      using file = nodeFileSystem.open(path, nodeFileSystem.exists(path) ? 'existing' : 'create');
      // The newline comes first, to end a line that a crash has left incomplete.
      file.write(Buffer.from(`\n${JSON.stringify(listing)}`), file.size());
      file.sync();
      nodeFileSystem.syncDirectory(this.#directory);
    } catch (error) {
      throw storageFailure(error, 'listing the files that a state machine uses', this.#directory);
    }
  }
}

function readListings(directory: string): Listing[] {
  const text = tryOrUndefined(() => {
    using file = readOnlyFileSystem.open(join(directory, fileName), 'existing');
    const bytes = Buffer.alloc(file.size());
    file.read(bytes, 0);
    return bytes.toString();
  });
  const lines = text?.split('\n') ?? [];
  return lines.flatMap((line) => tryOrUndefined(() => JSON.parse(line) as Listing) ?? []);
}
