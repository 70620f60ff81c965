/**
 * balsa: a complete Raft cluster inside one Node.js process. This is the main public entry point.
 *
 * `openStore` opens a replicated key-value store. `createCluster` opens the same store with control
 * over its nodes, membership and injected faults. `connect` opens a client of a running cluster
 * from any thread.
 *
 * The other entry points are `balsa/actor`, `balsa/cache`, `balsa/chaos`, `balsa/dashboard`,
 * `balsa/queue`, `balsa/raft`, `balsa/test`, and the adapters in src/features/adapters/. The entry
 * point `balsa/worker` is the script that the node threads run. The option `worker` takes the URL
 * of a copy of that script.
 */

export { deletion } from './api/basic-store.ts';
export { outside } from './api/call-context.ts';
export type { CodecName } from './api/codec.ts';
export { onceRange } from './api/once-records.ts';
export type {
  Atomic,
  AtomicResult,
  BalsaAtomic,
  BasicStore,
  BasicTransaction,
  BreakLockOptions,
  CallOptions,
  CasResult,
  Change,
  CommitOptions,
  Consistency,
  DeleteOptions,
  DeleteResult,
  ExpiryOptions,
  IdempotencyKey,
  IncrementOptions,
  Key,
  KeyRange,
  Lease,
  LeaseId,
  LeaseOptions,
  Lock,
  LockedCode,
  LockedStore,
  LockInfo,
  MoveRange,
  MoveResult,
  MovingAtomic,
  RangeOptions,
  ReadOptions,
  ReadRange,
  ReserveOptions,
  RevisionChanges,
  SetOptions,
  SetResult,
  Settled,
  Store,
  StoreEntry,
  StoreInfo,
  StoreOrTransaction,
  SubmitResult,
  Transaction,
  TransactionCode,
  TransactionOptions,
  TransactionRange,
  TransactionRangeOptions,
  Value,
  Watch,
  WatchOptions,
  WriteName,
  WriteOptions,
  WriteResult,
} from './api/store.ts';
export { type ErrorCode, type ErrorDetails, errorCodes, RaftError } from './base/errors.ts';
export type { WaitOptions } from './base/time/waiting.ts';
export type { Client, MachineClient } from './client/client.ts';
export { type ConnectOptions, connect } from './client/open-clusters.ts';
export type { ClientPort, PortOptions } from './client/port.ts';
export type { MachineSource, TypedMachineClient } from './client/typed-machine.ts';
export type { BackupOptions, ExportedSnapshot } from './cluster/backups/backup.ts';
export type { Cluster } from './cluster/cluster.ts';
export { createCluster } from './cluster/create-cluster.ts';
export type { EmbeddedStore } from './cluster/embedded-store.ts';
export type { OrClient, WithClients } from './cluster/faults/client-objects.ts';
export type { DiskFaults } from './cluster/faults/disk-faults.ts';
export type { Fault, InjectedMessage } from './cluster/faults/network-faults.ts';
export type { SlowMotionOptions } from './cluster/faults/slow-motion.ts';
export type {
  AddNodeOptions,
  ChangeLimit,
  ReplaceNodeOptions,
} from './cluster/membership/options.ts';
export type { ResolvedOptions } from './cluster/options.ts';
export type {
  ClusterOptions,
  RestartOptions,
  SyncPolicy,
  TimeoutRange,
} from './cluster/public-options.ts';
export type { Distribution } from './network/distribution.ts';
export type { PartitionOptions, ReleaseOptions } from './network/installed.ts';
export type { PartitionShape } from './network/partition.ts';
export type { Effect, LinkOptions, Rule } from './network/rule.ts';
export type { Selector } from './network/selector.ts';
export {
  type EtcdCredentials,
  type EtcdOptions,
  type OpenOptions,
  openStore,
  type SharedStatus,
  type SharedStore,
} from './open-store.ts';
export type { Machine, MachineContext, MachineFactory } from './protocol/custom-machine.ts';
export type { ClusterEvent, DownReason } from './status/event.ts';
export type { FaultEffect, HeldMessage, SeenMessage } from './status/network-status.ts';
export type { HostEvent, SharedEvent } from './status/shared-event.ts';
export type {
  ClusterMetrics,
  ClusterStatus,
  Inspection,
  LinkTraffic,
  LogTail,
  NodeMetrics,
  NodeState,
  NodeStatus,
  TurnReport,
} from './status/status.ts';
