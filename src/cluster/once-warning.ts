/** The process warning for idempotency records that take half of the space available to them. */
import type { OnceNotice } from '../replica/usage-warning.js';
import { onceSizingAdvice } from '../state-machine/once-sizing.js';
import type { ResolvedOptions } from './options.js';

/** Emits the warning at most once for an open store, although each new leader reports it. */
export class OnceWarning {
  #isPending: boolean;

  constructor({ isRaw, layout }: ResolvedOptions) {
    // The advice is for applications, not CLI commands. A trial start is followed by the real one.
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
