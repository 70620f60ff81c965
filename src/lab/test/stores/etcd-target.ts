/**
 * Describes the etcd deployment that a program in `simulate` is written for. The simulated store
 * then enforces the same limits as that deployment (`etcd-client.ts`).
 */

import { type ResolvedEtcdOptions, resolveEtcdOptions } from '../../../etcd/options.ts';
import { etcdFaultNames, faultsNamedBy } from '../faults/names.ts';
import type { SimulateSettings } from '../options.ts';

/** The addresses and options of the etcd store that a simulated store imitates. */
export interface EtcdTarget
  extends Pick<ResolvedEtcdOptions, 'prefix' | 'separateLocks' | 'exactlyOnce' | 'valueBytesMax'> {
  readonly addresses: readonly string[];
}

/**
 * Returns a target with default options if the test explicitly enabled the etcd faults as a group
 * (apart from any in `faultsExcept`). Otherwise returns `undefined`.
 */
export function requestedEtcd(
  { faults, faultsIfOnEtcd, faultsExcept }: SimulateSettings,
  store: { readonly retry: boolean; readonly exactlyOnce: boolean },
): EtcdTarget | undefined {
  const asked = etcdFaultNames.filter(
    (one) => faults.includes(one) && !faultsIfOnEtcd.includes(one),
  );
  if (asked.length === 0) return undefined;
  const named = [...asked, ...faultsNamedBy(faultsExcept)];
  if (!etcdFaultNames.every((one) => named.includes(one))) return undefined;
  const options = resolveEtcdOptions({ exactlyOnce: store.retry || store.exactlyOnce });
  return { ...options, addresses: ['localhost:2379'] };
}
