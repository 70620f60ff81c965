/**
 * Emits the `BALSA_ONCE_RECORDS` process warning.
 *
 * A write with the `once` option stores an idempotency record, so that a retry is not applied
 * twice. The leader notifies the application's thread when these records use half of the space
 * available to them. This file turns the notice into a warning, so that the application can act
 * before writes start to fail.
 */
import type { OnceNotice } from '../replica/usage-warning.ts';
import { onceSizingAdvice } from '../state-machine/once-sizing.ts';
import type { ResolvedOptions } from './options.ts';

/** Emits the warning at most once for an open store, although each new leader reports it. */
export class OnceWarning {
  #isPending: boolean;

  constructor({ isRaw, layout }: ResolvedOptions) {
    // The advice is meant for applications, so stay silent in CLI commands (`isRaw`). Also stay
    // silent in a trial start on a temporary copy, which is followed by the real start.
    this.#isPending = !isRaw && !layout?.isTemporary;
  }

  report(notice: OnceNotice): void {
    if (!this.#isPending) return;
    this.#isPending = false;
    const message =
      `Idempotency records ('once') take at least half of the space available to them (${notice.count} of ` +
      `about ${notice.countMax} records). When that space is full, writes fail with ` +
      `RAFT_OVERLOADED. ${onceSizingAdvice(notice)}`;
    process.emitWarning(message, { code: 'BALSA_ONCE_RECORDS' });
  }
}
