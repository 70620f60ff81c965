/** Which table validates which public type. A new type of options gets a row here. */

import { askOptions } from '../../../src/actor/messages/messenger.js';
import { childSpec } from '../../../src/actor/supervisor/child-spec.js';
import { supervisorOptions } from '../../../src/actor/supervisor/supervisor-options.js';
import { methodOptions } from '../../../src/api/method-options.js';
import { idempotencyKey, writeName } from '../../../src/api/option-fields.js';
import type { Option } from '../../../src/base/options/options.js';
import { onceOptions } from '../../../src/base/runtime/events.js';
import { waitOptions } from '../../../src/base/time/waiting.js';
import { connectRequestOption } from '../../../src/client/open-clusters.js';
import { portOptions } from '../../../src/client/port.js';
import { exportOptions } from '../../../src/cluster/backups/backup.js';
import { diskFaultOptions } from '../../../src/cluster/faults/disk-faults.js';
import { crashOptions } from '../../../src/cluster/faults/node-faults.js';
import { slowMotionOptions } from '../../../src/cluster/faults/slow-motion.js';
import { logLength } from '../../../src/cluster/observer.js';
import { clusterOptions } from '../../../src/cluster/options.js';
import { appliedOptions, leaderOptions } from '../../../src/cluster/waits.js';
import { etcdOptions } from '../../../src/etcd/options.js';
import { placementOptions } from '../../../src/features/adapters/entries/placement.js';
import {
  levelOptions,
  rateLimitOptions,
  sessionStoreOptions,
  timeoutOptions,
} from '../../../src/features/adapters/options.js';
import { socketIoOptions } from '../../../src/features/adapters/socket-io/options.js';
import { itemTtl, unstorageOptions } from '../../../src/features/adapters/unstorage/options.js';
import * as cache from '../../../src/features/cache/options.js';
import * as queue from '../../../src/features/queue/options.js';
import { callOptions, changeOptions } from '../../../src/features/shared/arguments.js';
import { checkLimitOptions } from '../../../src/lab/check/call-check.js';
import { historyCheckOptions } from '../../../src/lab/check/history-check.js';
import { dashboardOptions } from '../../../src/lab/live/dashboard.js';
import { simulateOptions } from '../../../src/lab/test/options.js';
import { clientFaultOptions } from '../../../src/lab/test/sim.js';
import { distributions } from '../../../src/network/distribution.js';
import { partitionOptions, releaseOptions } from '../../../src/network/installed.js';
import { effectOption, linkOptions, ruleOptions } from '../../../src/network/rule.js';
import { type LimitTable, limitsOf } from './limits.js';
import { changeLimits, raftLimits } from './raft-limits.js';

const cluster = limitsOf(clusterOptions);
const etcd = limitsOf(etcdOptions);
const supervisor = limitsOf(supervisorOptions);
const requestTimeoutMs = cluster.get('requestTimeoutMs')?.standard as number;
const calls = methodOptions({ requestTimeoutMs, hasSessions: true });
const nobody = { nodes: new Set<string>(), clients: new Set<string>() };

/**
 * By the name of a type. `Type.method` is for options that are written in place, and `Type.kind`
 * for a variant.
 */
export const limitTables: Readonly<Record<string, LimitTable | undefined>> = {
  ClusterOptions: cluster,
  TimeoutRange: cluster.get('electionTimeout')?.parts,
  RestartOptions: cluster.get('restart')?.parts,
  ConnectOptions: limitsOf(connectRequestOption.table),
  EtcdOptions: etcd,
  EtcdCredentials: etcd.get('credentials')?.parts,

  CallOptions: limitsOf(calls.call.table),
  ReadOptions: limitsOf(calls.read.table),
  RangeOptions: limitsOf(calls.range.table),
  WriteOptions: limitsOf(calls.write.table),
  TransactionOptions: limitsOf(calls.transaction.table),
  CommitOptions: limitsOf(calls.commit.table),
  ReserveOptions: limitsOf(calls.commit.table),
  IdempotencyKey: limitsOf(idempotencyKey.table),
  WriteName: limitsOf(writeName.table),
  ExpiryOptions: limitsOf(calls.expiry.table),
  SetOptions: limitsOf(calls.set.table),
  DeleteOptions: limitsOf(calls.delete.table),
  IncrementOptions: limitsOf(calls.increment.table),
  WatchOptions: limitsOf(calls.watch.table),
  LeaseOptions: limitsOf(calls.lease.table),
  BreakLockOptions: limitsOf(calls.breakLock.table),

  WaitOptions: limitsOf(waitOptions),
  LeaderOptions: limitsOf(leaderOptions),
  BackupOptions: limitsOf(exportOptions),
  OnceOptions: limitsOf(onceOptions),
  'Cluster.waitForApplied': limitsOf(appliedOptions),
  'Cluster.log': limitsOf({ entriesMax: logLength }),

  CrashOptions: limitsOf(crashOptions),
  PortOptions: limitsOf(portOptions),
  PartitionOptions: limitsOf(partitionOptions),
  ReleaseOptions: limitsOf(releaseOptions),
  LinkOptions: limitsOf(linkOptions(nobody)),
  Rule: limitsOf(ruleOptions(nobody), { effect: { kind: 'drop' } }),
  DiskFaults: limitsOf(diskFaultOptions),
  SlowMotionOptions: limitsOf(slowMotionOptions),
  ...variantsOf('Effect', effectOption),
  ...variantsOf('Distribution', distributions),

  QueueOptions: limitsOf(queue.queueOptions),
  JobOptions: limitsOf(queue.jobOptions),
  AddManyOptions: limitsOf(queue.addManyOptions),
  AddOptions: limitsOf(queue.addOptions),
  WorkOptions: limitsOf(queue.workOptions),
  ScheduleOptions: limitsOf(queue.scheduleOptions),
  PageOptions: limitsOf(queue.pageOptions),
  JobChangeOptions: limitsOf(changeOptions),
  WorkLimits: limitsOf(queue.limitOptions),
  RemoveOptions: limitsOf(queue.removeOptions),
  CloseOptions: limitsOf(callOptions),
  CacheOptions: limitsOf(cache.cacheOptions),
  CacheCallOptions: limitsOf(callOptions),
  CacheEntryOptions: limitsOf(cache.entryOptions),
  CacheSetOptions: limitsOf(cache.setOptions),
  CacheLoadOptions: limitsOf(cache.loadOptions),
  CacheChangeOptions: limitsOf(changeOptions),
  QueueCallOptions: limitsOf(callOptions),
  AddCallOptions: limitsOf(queue.addCallOptions),

  RaftOptions: raftLimits(),
  ChangeOptions: changeLimits,
  SupervisorOptions: supervisor,
  Backoff: supervisor.get('backoff')?.parts,
  RingOptions: supervisor.get('linkOptions')?.parts,
  ChildSpec: limitsOf(childSpec),
  AskOptions: limitsOf(askOptions),
  CheckOptions: limitsOf(checkLimitOptions),
  HistoryCheckOptions: limitsOf(historyCheckOptions),
  DashboardOptions: limitsOf(dashboardOptions),
  SimulateOptions: limitsOf(simulateOptions),
  ClientFaultOptions: limitsOf(clientFaultOptions),
  TimeoutOptions: limitsOf(timeoutOptions),
  BoundOptions: limitsOf({ bytesMax: placementOptions.bytesMax }),
  AdapterOptions: limitsOf(rateLimitOptions),
  LevelOptions: limitsOf(levelOptions),
  SessionStoreOptions: limitsOf(sessionStoreOptions),
  SocketIoOptions: limitsOf(socketIoOptions),
  UnstorageOptions: limitsOf(unstorageOptions),
  ItemOptions: limitsOf({ ttl: itemTtl }),
};

function variantsOf(type: string, { tables = {} }: Option<unknown>): Record<string, LimitTable> {
  const kinds = Object.entries(tables);
  return Object.fromEntries(kinds.map(([kind, table]) => [`${type}.${kind}`, limitsOf(table)]));
}
