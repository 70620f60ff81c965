/**
 * Lists the constants named `…Max` that randomized tests never make tiny, with the reasons.
 *
 * Any other limit belongs in its module's limits object (`bounds.ts` or `limits.ts`), and needs
 * tiny values in `lab/sim/swarm/bound-swarm.ts` or `test/support/small-limits.ts`. Names that end
 * in `MsMax` are exempt, because virtual time can reach any duration.
 */

/** The modules of the database. A path is one below `src/`, without `.ts`. */
export const database =
  /^(?:actor|api|client|cluster|etcd|features\/(?:cache|queue)|protocol|raft|replica|sharing|state-machine|storage)\//;

/**
 * The limits that a user can reach, each with words from the line that documents its value. The
 * line is in docs/limits.md, or in the etcd pages for a limit of the etcd client.
 */
export const promised = {
  'etcd/call-queue waitingMax': 'Calls in flight with `retry`',
  'features/cache/cache copyBytesMax': 'Size of a loaded value',
  'features/cache/options tagsMax': 'Tags on one entry',
  'client/batches/batcher waitingMax': 'Calls in flight or waiting',
  'client/core operationsMax': 'Checks and writes in one transaction',
  'cluster/assembly actorsMax': 'Nodes, clients and internal actors',
  'cluster/membership/plan votersMax': 'Voting nodes',
  'cluster/operators/operator-sessions sessionsMax': 'Commands attached to a running cluster',
  'etcd/store-limits keyBytesMax': 'Length of a key',
  'etcd/connection/transaction-parts operationsMax': 'Keys in one atomic write or transaction',
  'protocol/custom-machine resultBytesMax': 'Encoded result of a command',
  'protocol/encoding/byte-reader levelsMax': 'Levels of nesting in a value',
  'protocol/prefix moveBytesMax': 'Data that one `move` renames',
  'protocol/prefix moveKeysMax': 'Keys that one `move` renames',
  'features/queue/metrics requestsMax': 'the queue metric `oldestDueMs`',
  'features/queue/metrics scannedBytesMax': 'the queue metric `oldestDueMs`',
  'features/queue/worker/progress progressBytesMax': 'progress value',
  'replica/node/node-exports exportsMax': 'Concurrent exports from one node',
  'sharing/gateway/reception clientsMax': 'connected to one host',
  'state-machine/capacity keysMax': 'Number of keys',
  'state-machine/contents stateBytesMax': 'Total size of the store',
  'state-machine/machine-results queryResultBytesMax': 'Encoded result of a query',
  'state-machine/machine-results messageMax': 'Message of an error',
  'state-machine/receipts stateBytesMax': 'State that changed code can replay',
  'state-machine/memory/memory memoryBytesMax': 'Memory for one node',
  'state-machine/memory/published slotsMax': 'Nodes including learners',
  'state-machine/queries/failure-response valuesBytesMax': 'failed checks of one atomic write',
  'state-machine/queries/query readBytesMax': 'read in a single response',
};

/** The fixed limits, grouped by reason. An entry is a folder, a file, or a file and constants. */
export const fixed = {
  'No seed runs this code, which needs threads or real files.': [
    'actor/',
    'cluster/backups/',
    'cluster/directories/',
    'cluster/faults/',
    'cluster/operators/',
    'etcd/connection/http-date',
    'replica/node/',
    'replica/snapshots/export-stream',
    'storage/directory/gradual-removal',
    'storage/wal/log-inspection',
  ],
  'Seeds have their own value, or scale it with the log.': [
    'raft/spare-peers heldMax',
    'cluster/node-spec applyBytesMax forwardsMax',
    'storage/disk-space reserveBytesMax',
    'state-machine/capacity sessionBytesMax',
  ],
  'It is a part of a format, or of the rules of the log.': [
    'etcd/plans/move-plan requestBytesMax',
    'features/cache/format/keys plainLengthMax',
    'features/cache/format/space commitBytesMax',
    'client/writes/commit-sender commandBytesMax',
    'etcd/protobuf/',
    'protocol/number',
    'protocol/once-record',
    'features/queue/keys priorityMax',
    'features/queue/records etcdBytesMax causesMax messageLengthMax',
    'features/queue/schedules patternLengthMax',
    'sharing/gateway/relay requestIdMax',
    'sharing/peer/host-connection bodyBytesMax',
    'sharing/socket/notices noticeBytesMax',
    'storage/directory/identity bytesMax',
    'storage/directory/members-file bytesMax',
    'storage/memory/',
    'storage/owner/claim socketNameMax',
    'storage/snapshot/piece-file metadataBytesMax',
    'storage/wal/wal-record typeMax',
    'state-machine/commands/move-command keyBytesMax',
    'state-machine/commands/reserve requestedBytesMax',
    'state-machine/commands/revision-skip targetMax',
    'state-machine/keys/key-table slotBitsMax',
    'state-machine/leases/lease-table leaseIdMax',
    'state-machine/memory/slab',
    'state-machine/reader valueBytesMax',
    'state-machine/sessions/response-limits deferredBytesMax',
    'state-machine/snapshot/snapshot-header headerBytesMax',
  ],
  'It only chooses the faster of two ways, or when a buffer is freed.': [
    'api/atomic smallBytesMax',
    'api/method-options knownMax',
    'features/cache/capacity/inventory otherShareMax',
    'features/cache/format/payload jsonLevelsMax',
    'client/batches/batch-queue emptyMax',
    'client/watches/backlog keptBytesMax',
    'protocol/response keptBytesMax',
    'protocol/batch-writer loopBytesMax',
    'protocol/bytes loopBytesMax',
    'protocol/encoding/',
    'protocol/text loopCharsMax',
    'protocol/value',
    'features/queue/bulk batchMax',
    'sharing/socket/frames keptBytesMax',
    'state-machine/keys/key-block sharedBytesMax',
    'state-machine/keys/key-sort comparedMax',
    'state-machine/memory/unit-copy',
  ],
  'It counts tries or repeats, and is no size.': [
    'features/cache/loads/store-waits periodsMax',
    'api/transactions/contention lossesMax',
    'client/batches/resend-timeout attemptsMax',
    'client/routing/failure-board triesMax',
    'cluster/membership/member-changes nameTriesMax',
    'etcd/connection/etcd-clock failuresMax halvingsMax',
    'etcd/leases/ttl-leases idsTriedMax',
    'etcd/locks/lock-keys restartsMax',
    'etcd/watches/watch-pool stallsMax',
    'protocol/ordered-channel framesAfterGapMax',
    'features/queue/worker/claim-loop drainFailuresMax',
    'replica/corruption/digest-tally indexesMax',
    'replica/watches/watches asksMax',
    'sharing/socket/socket-folder triesMax',
    'storage/owner/lock triesMax',
    'state-machine/reader triesMax',
  ],
  'It only shortens what is shown to people.': [
    'raft/election refusalsMax',
    'replica/log-tail',
    'state-machine/usage/',
    'sharing/socket/presence',
    'state-machine/queries/lock-survey',
    'state-machine/queries/survey',
  ],
};
