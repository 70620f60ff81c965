/**
 * Writes the files of `balsa chaos --history`.
 *
 * The history, which lists each client call and its result, is appended event by event during the
 * run. The injected faults and the leaders are written at the end to a companion file
 * (`HISTORY.faults`), so that the history stays usable by other linearizability checkers.
 */
import { appendFileSync, closeSync, openSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { formatEvent, type HistoryEvent } from '../../../lab/check/event.ts';
import { exitCode } from '../../command.ts';
import { type FaultsAndLeaders, faultsFile } from '../../fault-list.ts';
import { checkOutputFile, writeFor } from '../../output-file.ts';

const option = '--history';

export class HistoryFile implements Disposable {
  readonly #path: string;
  readonly #file: number;
  /**
   * The first write error. It is reported only by `finish`, so that the run still reaches its
   * verdict if the disk is full.
   */
  #failure: unknown;

  private constructor(path: string) {
    this.#path = path;
    this.#file = openSync(path, 'w');
  }

  /**
   * Creates or truncates the history file. Rejects with `RAFT_INVALID_OPTION` if it or the
   * companion file cannot be written.
   */
  static async open(path: string): Promise<HistoryFile> {
    await checkOutputFile(option, path);
    await checkOutputFile(option, faultsFile(path));
    return new HistoryFile(path);
  }

  /**
   * Appends an event. Each line is a single synchronous write, so an interrupted run leaves only
   * complete lines.
   */
  write(event: HistoryEvent): void {
    if (this.#failure !== undefined) return;
    try {
      appendFileSync(this.#file, `${formatEvent(event)}\n`);
    } catch (error) {
      this.#failure = error;
    }
  }

  /**
   * Writes the faults and leaders to the companion file. Rejects with `RAFT_INVALID_OPTION` if this
   * or any earlier write failed.
   */
  async finish({ bands, leaders }: FaultsAndLeaders): Promise<number> {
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
