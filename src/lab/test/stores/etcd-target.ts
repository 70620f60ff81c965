/** Describes the etcd that a program in `simulate` targets, whose limits then apply. */

import { type ResolvedEtcdOptions, resolveEtcdOptions } from '../../../etcd/options.js';
import { etcdFaultNames, faultsNamedBy } from '../faults/names.js';
import type { SimulateSettings } from '../options.js';

/** The etcd that a simulated store stands for, and the store's options. */
export interface EtcdTarget
  extends Pick<ResolvedEtcdOptions, 'prefix' | 'separateLocks' | 'exactlyOnce' | 'valueBytesMax'> {
  readonly addresses: readonly string[];
}

/** Returns an etcd with default options if the test has asked for the group of etcd faults. */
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
