/**
 * The pages of the reference, and the order of their contents. A member that is not listed goes
 * below its type. A type that is not listed goes on the first page that uses it.
 */

export interface SectionOutline {
  readonly title: string;
  /** Functions, types and members, such as `Store.get`. */
  readonly items: readonly string[];
}

interface PageHead {
  readonly file: string;
  readonly title: string;
  /** One line for the first page. */
  readonly summary: string;
  readonly introduction: string;
}

export interface PageOutline extends PageHead {
  /** The module that programs import its names from. */
  readonly entry: string;
  /** Whether it shows the comment at the top of the entry's file. */
  readonly hasEntryDoc?: boolean;
  /** The unions whose variants get a heading each. */
  readonly unfolded?: readonly string[];
  readonly sections: readonly SectionOutline[];
}

/** `names` are words. One that begins with a dot is a member of `type`. */
function section(title: string, type: string, names: string): SectionOutline {
  const items = names.split(' ').map((name) => (name.startsWith('.') ? type + name : name));
  return { title, items };
}

const store: PageOutline = {
  file: 'store.md',
  title: 'Store',
  summary: 'Reads, writes, transactions, watches, leases and locks',
  introduction:
    'The methods of the key-value store. `BalsaStore` has all of them: it is what `openStore` ' +
    'resolves to, and a `Cluster` and a `Client` are one. `Store` is the part that an adapter ' +
    'needs. These types, `SharedStore` and `LockedStore` have each method, unless it says "Not in". ' +
    'The [guide](../README.md) shows them at work, and ' +
    '[Outcomes](../guide/retries.md) says what a write that failed may have done.',
  entry: 'balsa',
  sections: [
    section(
      'The store',
      'Store',
      'Store .close BalsaStore BalsaStore.unref BalsaStore.ref BalsaStore.info StoreInfo',
    ),
    section('Reading', 'Store', '.get BalsaStore.has .peek .entry .getMany .entries .keys .count'),
    section('Writing', 'Store', '.set .setMany .delete BalsaStore.deleteMany .increment .cas'),
    section('Expiry', 'BalsaStore', '.ttl .expire .persist'),
    section(
      'Transactions',
      'Store',
      '.transaction Transaction BalsaTransaction TransactionCode TransactionRange TransactionRangeOptions .atomic Atomic BalsaAtomic MoveRange MovingAtomic MoveResult',
    ),
    section('Watches and history', 'Store', '.watch Watch RevisionChanges Change .compact'),
    section('Leases', 'Store', '.lease Lease'),
    section(
      'Locks',
      'Store',
      'BalsaStore.withLock LockedCode LockedStore .lock Lock .locks LockInfo .breakLock',
    ),
    section('Keys and values', '', 'Key KeyRange ReadRange onceRange Value StoreEntry'),
    section('Results', '', 'WriteResult SetResult CasResult DeleteResult AtomicResult'),
    section('Errors', '', 'RaftError ErrorDetails Settled ErrorCode errorCodes'),
  ],
};

const cluster: PageOutline = {
  file: 'cluster.md',
  title: 'Cluster and clients',
  summary: 'Opening a store, status and metrics, backups, custom state machines',
  introduction:
    'How to open a store, and what a cluster can do beyond the methods of `Store`. Its ' +
    '[events](events.md) and [faults](faults.md) have their own pages.',
  entry: 'balsa',
  sections: [
    section('Opening', '', 'createCluster connect openStore'),
    section(
      'The cluster',
      'Cluster',
      'Cluster .nodes .options .leaderId .transferLeadership .close',
    ),
    section('Clients', 'Cluster', '.client .port PortOptions Client'),
    section('Waiting', 'Cluster', '.waitForLeader .waitForApplied .waitForConverged'),
    section(
      'Status and metrics',
      'Cluster',
      '.status ClusterStatus NodeStatus .metrics ClusterMetrics NodeMetrics .prometheus .traffic ' +
        '.inspect .log .leases .turns .toString',
    ),
    section('Shared stores', '', 'SharedStore SharedStatus'),
    section('Backups', 'Cluster', '.exportSnapshot .importSnapshot'),
    section(
      'Custom state machines',
      'Cluster',
      '.machine .submit .query MachineClient TypedMachineClient MachineSource MachineFactory Machine MachineContext',
    ),
  ],
};

const options: PageOutline = {
  file: 'options.md',
  title: 'Options',
  summary: 'The options of a cluster, of etcd and of each call, with ranges and defaults',
  introduction:
    'An option that is misspelt or out of range is refused with `RAFT_INVALID_OPTION`. The ' +
    'options of faults are [on their page](faults.md).',
  entry: 'balsa',
  sections: [
    section(
      'Opening a store',
      '',
      'ClusterOptions TimeoutRange RestartOptions ConnectOptions EtcdOptions EtcdCredentials',
    ),
    section('Every call', '', 'CallOptions'),
    section('Reads', '', 'ReadOptions RangeOptions WatchOptions'),
    section(
      'Writes',
      '',
      'WriteOptions TransactionOptions CommitOptions ReserveOptions IdempotencyKey WriteName SetOptions ExpiryOptions ' +
        'DeleteOptions IncrementOptions',
    ),
    section('Leases and locks', '', 'LeaseOptions BreakLockOptions'),
    section('Waits and backups', '', 'WaitOptions LeaderOptions BackupOptions'),
  ],
};

const events: PageOutline = {
  file: 'events.md',
  title: 'Events',
  summary: 'What a cluster reports, and how to listen',
  introduction:
    'A `Cluster` reports what happens to its nodes. The diagnostics channel `balsa:event` gets ' +
    'the same events as `{ cluster, event }`, and `NODE_DEBUG=balsa` prints them. ' +
    '[Monitoring](../operations/monitoring.md) has more ways to see into a cluster.',
  entry: 'balsa',
  unfolded: ['ClusterEvent', 'HostEvent'],
  sections: [
    section('Listening', 'Cluster', '.on .onAny .once OnceOptions'),
    section('The events', '', 'ClusterEvent DownReason'),
    section('The events of a shared store', '', 'SharedEvent HostEvent'),
  ],
};

const faults: PageOutline = {
  file: 'faults.md',
  title: 'Faults',
  summary: 'Crashes, pauses, partitions, bad links, failing disks, slow motion',
  introduction:
    'The methods of a `Cluster` that inject faults into its nodes, network and disks. ' +
    '[The laboratory](../lab/faults.md) shows them at work. A frame is one message on a link.',
  entry: 'balsa',
  unfolded: ['PartitionShape', 'Effect', 'Distribution'],
  sections: [
    section(
      'Nodes',
      'Cluster',
      'Selector SelectorRole .crash CrashOptions .restart .pause .resume',
    ),
    section('Partitions', 'Cluster', '.partition .isolate PartitionOptions PartitionShape'),
    section('Links', 'Cluster', '.link LinkOptions .rule Rule Effect Distribution'),
    section('Clients', 'Cluster', '.endLeases WithClients OrClient'),
    section('Healing', 'Cluster', '.heal .faults Fault ReleaseOptions'),
    section('Disks', 'Cluster', '.disk DiskFaults'),
    section('Messages', 'Cluster', '.slowMotion SlowMotionOptions .hopMs .onMessage .held .inject'),
  ],
};

const raft: PageOutline = {
  file: 'raft.md',
  title: '`balsa/raft`',
  summary: 'The pure core of Raft, for your own storage and transport',
  introduction: "`import { Raft } from 'balsa/raft'`",
  entry: 'balsa/raft',
  hasEntryDoc: true,
  unfolded: ['Message'],
  sections: [
    section('The node', '', 'Raft RaftOptions Ready RaftStatus InvariantError'),
    section(
      'Members',
      '',
      'changeConfiguration leaveJoint MemberChange RaftMembership Configuration',
    ),
    section(
      'Messages',
      '',
      'Envelope Message MessageOf OutboundMessage MessageBody Entry EntryHeader',
    ),
  ],
};

const actor: PageOutline = {
  file: 'actor.md',
  title: '`balsa/actor`',
  summary: 'Supervised actors on worker threads',
  introduction: '',
  entry: 'balsa/actor',
  hasEntryDoc: true,
  sections: [
    section('Supervising', '', 'Supervisor SupervisorOptions Backoff RingOptions ChildSpec Child'),
    section('Actors with messages', '', 'messageActor Handlers actorRef Messenger AskOptions'),
    section('Actors with frames', '', 'runActor ActorContext Behavior Mailbox Frame LinkWriter'),
    section('Guests', '', 'openGuest Guest'),
    section('Events', '', 'SupervisorEvent ChildEvent ChildNews LinkEvent DownReason'),
  ],
};

const chaos: PageOutline = {
  file: 'chaos.md',
  title: '`balsa/chaos`',
  summary: 'The checker of linearizability, for histories of any store',
  introduction: '',
  entry: 'balsa/chaos',
  hasEntryDoc: true,
  sections: [
    section('Checking a history', '', 'checkHistory HistoryCheckOptions HistoryResult Verdict'),
    section('Histories', '', 'HistoryEvent readHistory formatEvent operationsOf historyPage'),
    section('Checking calls against a model', '', 'checkCalls CheckOptions CallsResult Call Model'),
    section('Models', '', 'registerModel casModel appendModel bankModel'),
  ],
};

const dashboard: PageOutline = {
  file: 'dashboard.md',
  title: '`balsa/dashboard`',
  summary: 'The live page of a cluster in your program',
  introduction: 'Serves the dashboard of a cluster. docs/dashboard.md explains what it shows.',
  entry: 'balsa/dashboard',
  sections: [section('Serving the page', '', 'dashboard DashboardOptions Dashboard')],
};

const test: PageOutline = {
  file: 'test.md',
  title: '`balsa/test`',
  summary: 'Your own code under faults and virtual time, from a seed',
  introduction: 'Tests your own code under faults. docs/lab/simulate.md shows it at work.',
  entry: 'balsa/test',
  sections: [
    section('Simulating', '', 'simulate SimulateOptions SimulatedTest FaultName'),
    section('Inside a seed', '', 'Sim SimCluster ClientFaultOptions ClientFault'),
    section('Results', '', 'SimulationReport SimulationError'),
    section('A live cluster', '', 'createTestCluster TestClusterOptions Teardown TestCluster'),
  ],
};

const queue: PageOutline = {
  file: 'queue.md',
  title: '`balsa/queue`',
  summary: 'Jobs that commit with the data: workers, retries and schedules',
  introduction: 'A job queue in a store. docs/guide/queues.md shows it at work.',
  entry: 'balsa/queue',
  sections: [
    section('Opening', 'Queue', 'openQueue QueueOptions Queue BalsaQueue .name listQueues'),
    section('Adding jobs', 'Queue', '.add .addMany AddOptions AddManyOptions JobOptions AddResult'),
    section(
      'Working',
      'Queue',
      '.work WorkOptions JobHandler Job Worker WorkerEvents BalsaWorker BalsaWorkerEvents CloseOptions',
    ),
    section(
      'Results and progress',
      'BalsaQueue',
      '.result BalsaJob BalsaJobHandler PermanentError',
    ),
    section(
      'Pause and limits',
      'BalsaQueue',
      '.pause .resume .isPaused .setLimits .limits WorkLimits',
    ),
    section('Schedules', 'Queue', '.schedule .unschedule .schedules ScheduleOptions ScheduleInfo'),
    section('Looking at jobs', 'Queue', '.job .jobs PageOptions JobPage JobInfo JobState JobError'),
    section(
      'Retrying and removing',
      'Queue',
      '.retry .remove .clear JobChangeOptions RemoveOptions BalsaRemoveOptions',
    ),
    section('Cancelling', 'BalsaQueue', '.cancel'),
    section('Timeouts', 'Queue', 'QueueCallOptions AddCallOptions'),
    section(
      'Metrics',
      'Queue',
      '.counts .metrics JobCounts QueueMetrics BalsaQueueMetrics queuePrometheus',
    ),
  ],
};

const cache: PageOutline = {
  file: 'cache.md',
  title: '`balsa/cache`',
  summary: 'A cache with a bound of its own, tags, and one load for all processes',
  introduction: 'A cache in a store. docs/guide/cache.md shows it at work.',
  entry: 'balsa/cache',
  sections: [
    section('Opening', 'Cache', 'openCache CacheOptions Cache .name'),
    section(
      'Reading and writing',
      'Cache',
      '.get .set .getOrLoad CacheEntryOptions CacheSetOptions CacheLoadOptions CacheCallOptions',
    ),
    section('Invalidating', 'Cache', '.delete .invalidate .clear CacheChangeOptions'),
    section('Statistics', 'Cache', '.stats CacheStats'),
  ],
};

function adapter(name: string, summary: string, names: string): PageOutline {
  return {
    file: `${name}.md`,
    title: `\`balsa/${name}\``,
    summary,
    introduction: `${summary}. docs/guide/adapters.md has examples and limits.`,
    entry: `balsa/${name}`,
    sections: [section('The adapter', '', names)],
  };
}

export const outline: readonly PageOutline[] = [
  store,
  cluster,
  options,
  events,
  faults,
  queue,
  cache,
  test,
  raft,
  actor,
  chaos,
  dashboard,
  adapter('express-session', 'A store for express-session', 'SessionStore SessionStoreOptions'),
  adapter(
    'express-rate-limit',
    'A store for express-rate-limit',
    'RateLimitStore RateLimitHits AdapterOptions',
  ),
  adapter('fastify-session', 'A store for `@fastify/session`', 'FastifySessionStore'),
  adapter(
    'keyv',
    'A storage adapter for Keyv',
    'KeyvStore KeyvStoreOptions TimeoutOptions BoundOptions KeyvWrite KeyvCapabilities',
  ),
  adapter(
    'unstorage',
    'A driver for unstorage, Nitro and Nuxt',
    'balsaDriver UnstorageOptions UnstorageDriver ItemOptions ItemWrite',
  ),
  adapter('level', 'A database of abstract-level', 'BalsaLevel LevelOptions'),
  {
    ...adapter('socket.io', 'An adapter for socket.io', 'createAdapter SocketIoOptions'),
    introduction: 'An adapter for socket.io. docs/guide/socket-io.md has examples and limits.',
  },
];

export const commandsOutline: PageHead = {
  file: 'commands.md',
  title: 'Commands',
  summary: '`balsa`, `balsa-chistributed` and `balsa-node`, with every flag',
  introduction:
    'The package has three programs: [`balsa`](#balsa), ' +
    '[`balsa-chistributed`](#balsa-chistributed) and [`balsa-node`](#balsa-node). Each prints ' +
    'its help with `--help`. An option takes a value if it says what it accepts. How a benchmark measures is in its help and in [docs/benchmarks.md](../benchmarks.md). The commands within a script are in ' +
    '[docs/chistributed.md](../chistributed.md).',
};

export const indexOutline: Omit<PageHead, 'summary'> & { readonly conventions: string } = {
  file: 'README.md',
  title: 'Reference',
  introduction:
    'Every function, method, option, event, fault and command of balsa. The error codes are in ' +
    '[docs/errors.md](../errors.md).',
  conventions: `
- A \`?\` marks a parameter or a field that may be left out. \`readonly\` is not shown.
- An option is not set by default, unless it has a default or is required.
- A † marks a row that has a note below its table.
- A range includes both ends. Numbers are whole, unless the range says "with fractions".
- Options take plain numbers: milliseconds if the name has \`Ms\`, and bytes if it has \`Bytes\`.
  1 KiB is 1,024 bytes.
- "Depends on" names other options that move a range or a default. The figures hold while those
  have their defaults.
- § cites a section of the Raft paper, and "dissertation" is Diego Ongaro's.`.trim(),
};
