/**
 * A simulated disk whose sync blocks its node for `slowMs`, as fsync blocks the thread of a real
 * node. Messages that arrive in the meantime are handled together and share the next sync.
 * Benchmarks that run in virtual time use it to model the cost of durability.
 */
import type { Storage } from '../../../storage/index.ts';
import { MemoryDisk } from './disk.ts';

export class BlockingDisk extends MemoryDisk {
  override open(): Storage {
    const storage = Object.assign(super.open(), { blockedMs: 0 });
    const { append, saveHardState } = storage;
    let isDirty = false;
    storage.append = (entries) => {
      isDirty ||= entries.length > 0;
      return append.call(storage, entries);
    };
    storage.saveHardState = (hardState) => {
      isDirty = true;
      saveHardState.call(storage, hardState);
    };
    storage.sync = (done) => {
      const syncMs = isDirty ? this.slowMs : 0;
      this.blockedMs += syncMs;
      storage.blockedMs += syncMs;
      isDirty = false;
      done();
    };
    return storage;
  }

  override takeStalledMs(): number {
    const { blockedMs } = this;
    this.blockedMs = 0;
    return blockedMs;
  }
}
