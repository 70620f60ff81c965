/** The history that a chaos run writes, event by event, and its faults beside it. */
import { appendFileSync, closeSync, openSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { formatEvent, type HistoryEvent } from '../../../lab/check/event.js';
import { exitCode } from '../../command.js';
import { type ClusterStory, faultsFile } from '../../fault-list.js';
import { tryFile, writeFor } from '../../output-file.js';

const option = '--history';

export class HistoryFile implements Disposable {
  readonly #path: string;
  readonly #file: number;
  /** Reported at the end, so that a run reaches its verdict even if the disk is full. */
  #failure: unknown;

  private constructor(path: string) {
    this.#path = path;
    this.#file = openSync(path, 'w');
  }

  /** Rejects with `RAFT_INVALID_OPTION` if the history or its faults cannot be written. */
  static async open(path: string): Promise<HistoryFile> {
    await tryFile(option, path);
    await tryFile(option, faultsFile(path));
    return new HistoryFile(path);
  }

  /** Writes the whole line at once, so a run that is ended early leaves whole lines. */
  write(event: HistoryEvent): void {
    if (this.#failure !== undefined) return;
    try {
      appendFileSync(this.#file, `${formatEvent(event)}\n`);
    } catch (error) {
      this.#failure = error;
    }
  }

  /** Writes faults and leaders. Rejects with `RAFT_INVALID_OPTION` if anything was not written. */
  async finish({ bands, leaders }: ClusterStory): Promise<number> {
    const lines = [...bands, ...leaders].map((line) => `${JSON.stringify(line)}\n`);
    await writeFor(option, async () => {
      if (this.#failure !== undefined) throw this.#failure;
      await writeFile(faultsFile(this.#path), lines.join(''));
    });
    return exitCode.ok;
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }
}
