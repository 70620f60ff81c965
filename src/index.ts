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

export { deletion } from './api/basic-store.js';
export { outside } from './api/call-context.js';
export type { CodecName } from './api/codec.js';
export { onceRange } from './api/once-records.js';
export type {
  Atomic,
  AtomicResult,
  BalsaAtomic,
  BalsaStore,
  BalsaTransaction,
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
} from './api/store.js';
export { type ErrorCode, type ErrorDetails, errorCodes, RaftError } from './base/errors.js';
export type { WaitOptions } from './base/time/waiting.js';
export type { Client, MachineClient } from './client/client.js';
export { type ConnectOptions, connect } from './client/open-clusters.js';
export type { ClientPort, PortOptions } from './client/port.js';
export type { MachineSource, TypedMachineClient } from './client/typed-machine.js';
export type { BackupOptions, ExportedSnapshot } from './cluster/backups/backup.js';
export type { Cluster } from './cluster/cluster.js';
export { createCluster } from './cluster/create-cluster.js';
export type { EmbeddedStore } from './cluster/embedded-store.js';
export type { OrClient, WithClients } from './cluster/faults/client-objects.js';
export type { DiskFaults } from './cluster/faults/disk-faults.js';
export type { Fault, InjectedMessage } from './cluster/faults/network-faults.js';
export type { SlowMotionOptions } from './cluster/faults/slow-motion.js';
export type {
  AddNodeOptions,
  ChangeLimit,
  ReplaceNodeOptions,
} from './cluster/membership/options.js';
export type { ResolvedOptions } from './cluster/options.js';
export type {
  ClusterOptions,
  RestartOptions,
  SyncPolicy,
  TimeoutRange,
} from './cluster/public-options.js';
export type { Distribution } from './network/distribution.js';
export type { PartitionOptions, ReleaseOptions } from './network/installed.js';
export type { PartitionShape } from './network/partition.js';
export type { Effect, LinkOptions, Rule } from './network/rule.js';
export type { Selector } from './network/selector.js';
export {
  type EtcdCredentials,
  type EtcdOptions,
  type OpenOptions,
  openStore,
  type SharedStatus,
  type SharedStore,
} from './open-store.js';
export type { Machine, MachineContext, MachineFactory } from './protocol/custom-machine.js';
export type { ClusterEvent, DownReason } from './status/event.js';
export type { FaultEffect, HeldMessage, SeenMessage } from './status/network-status.js';
export type { HostEvent, SharedEvent } from './status/shared-event.js';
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
} from './status/status.js';
