/**
 * Runs the calls of a framework adapter under its timeout, and outside the caller's context
 * (`api/call-context.ts`). An adapter cannot be given a `tx` or a `lock`, and Keyv swallows errors,
 * so a refused `delete` would silently leave a stale entry.
 */

import { currentScope, unscoped } from '../../base/runtime/scope.ts';
import { type Call, CallLimit, type CallLimitOptions } from '../../for-features.ts';

export class AdapterCalls extends CallLimit {
  override run<T>(work: (call: Call) => Promise<T>, options?: CallLimitOptions): Promise<T> {
    return currentScope() ? unscoped(() => super.run(work, options)) : super.run(work, options);
  }
}
