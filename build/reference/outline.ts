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
  /** One line for the table on the index page. */
  readonly summary: string;
  readonly introduction: string;
}

export interface PageOutline extends PageHead {
  /** The module that applications import the page's names from. */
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
    'The methods of the key-value store. For examples, start with ' +
    '[Keys and values](../guide/keys.md). [Errors, retries and idempotency](../guide/retries.md) ' +
    'explains how to tell whether a failed write was applied.\n\n' +
    '`Store` is the full store interface. `EmbeddedStore`, `Cluster` and `Client` ' +
    'all implement it. `BasicStore` is the smaller interface that the ' +
    'adapters require.\n\n' +
    'Each store method is available on `Store`, `BasicStore`, `Cluster`, `Client`, `EmbeddedStore`, ' +
    '`SharedStore` and `LockedStore`, unless its entry lists the type under "Not available on".',
  entry: 'balsa',
  sections: [
    section(
      'The store',
      'BasicStore',
      'Store .close Store.unref Store.ref Store.info StoreInfo BasicStore',
    ),
    section('Reading', 'BasicStore', '.get Store.has .peek .entry .getMany .entries .keys .count'),
    section('Writing', 'BasicStore', '.set .setMany .delete Store.deleteMany .increment .cas'),
    section('Expiry', 'Store', '.ttl .expire .persist'),
    section(
      'Transactions',
      'BasicStore',
      '.transaction Transaction BasicTransaction TransactionCode TransactionRange TransactionRangeOptions .atomic Atomic BalsaAtomic MoveRange MovingAtomic MoveResult',
    ),
    section('Watches and history', 'BasicStore', '.watch Watch RevisionChanges Change .compact'),
    section('Leases', 'BasicStore', '.lease Lease'),
    section(
      'Locks',
      'BasicStore',
      'Store.withLock LockedCode LockedStore .lock Lock .locks LockInfo .breakLock',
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
    'The functions that open a store, and the methods that a `Cluster` has in addition to the ' +
    '[store methods](store.md). For cluster events and fault injection, see ' +
    '[Events](events.md) and [Faults](faults.md).',
  entry: 'balsa',
  sections: [
    section('Opening a store', '', 'createCluster connect openStore EmbeddedStore'),
    section(
      'The cluster',
      'Cluster',
      'Cluster .nodes .options .leaderId .transferLeadership .close',
    ),
    section('Clients', 'Cluster', '.client .port PortOptions Client'),
    section(
      'Waiting for the cluster',
      'Cluster',
      '.waitForLeader .waitForApplied .waitForConverged',
    ),
    section(
      'Status and metrics',
      'Cluster',
      '.status ClusterStatus NodeStatus .metrics ClusterMetrics NodeMetrics .prometheus .traffic ' +
        '.inspect .log .leases .turns .toString',
    ),
    section('Shared stores', '', 'SharedStore SharedStatus'),
    section('Backups', 'Cluster', '.exportSnapshot'),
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
  summary: 'Cluster, etcd and per-call options, with their ranges and defaults',
  introduction:
    'The options for opening a store and for individual calls. balsa rejects an unknown option ' +
    'or an out-of-range value with `RAFT_INVALID_OPTION`. An option that is `undefined` gets its ' +
    'default, except where a table says that `undefined` is rejected: those options select where ' +
    'data lives or guard a write or a connection, so omit them instead. The options for fault injection are ' +
    'listed under [Faults](faults.md).',
  entry: 'balsa',
  sections: [
    section(
      'Opening a store',
      '',
      'ClusterOptions TimeoutRange RestartOptions ConnectOptions EtcdOptions EtcdCredentials',
    ),
    section('Options for every call', '', 'CallOptions'),
    section('Reads', '', 'ReadOptions RangeOptions WatchOptions'),
    section(
      'Writes',
      '',
      'WriteOptions TransactionOptions CommitOptions ReserveOptions IdempotencyKey WriteName SetOptions ExpiryOptions ' +
        'DeleteOptions IncrementOptions',
    ),
    section('Leases and locks', '', 'LeaseOptions BreakLockOptions'),
    section('Waiting and backups', '', 'WaitOptions LeaderOptions BackupOptions'),
  ],
};

const events: PageOutline = {
  file: 'events.md',
  title: 'Events',
  summary: 'The events that a cluster emits, and how to subscribe to them',
  introduction:
    'A `Cluster` emits events about its nodes, such as elections and crashes. The same events ' +
    'are published on the diagnostics channel `balsa:event` as `{ cluster, event }`, and ' +
    'setting `NODE_DEBUG=balsa` prints them. See [Monitoring](../operations/monitoring.md) for ' +
    'other ways to observe a cluster.',
  entry: 'balsa',
  unfolded: ['ClusterEvent', 'HostEvent'],
  sections: [
    section('Subscribing to events', 'Cluster', '.on .onAny .once OnceOptions'),
    section('Cluster events', '', 'ClusterEvent DownReason'),
    section('Shared store events', '', 'SharedEvent HostEvent'),
  ],
};

const faults: PageOutline = {
  file: 'faults.md',
  title: 'Faults',
  summary: 'Crashes, pauses, partitions, unreliable links, disk failures and slow motion',
  introduction:
    'The `Cluster` methods that inject faults into the nodes, the network and the disks. See ' +
    '[Fault injection](../lab/faults.md) for examples. On this page, a _frame_ is a single ' +
    'message sent over a link.',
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
    section('Removing faults', 'Cluster', '.heal .faults Fault ReleaseOptions'),
    section('Disks', 'Cluster', '.disk DiskFaults'),
    section('Messages', 'Cluster', '.slowMotion SlowMotionOptions .hopMs .onMessage .held .inject'),
  ],
};

const raft: PageOutline = {
  file: 'raft.md',
  title: '`balsa/raft`',
  summary: 'The Raft algorithm without I/O, for use with your own storage and transport',
  introduction:
    "Import the Raft core with `import { Raft } from 'balsa/raft'`. See " +
    '[The Raft core](../guide/raft.md) for examples.',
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
    section('Supervisors', '', 'Supervisor SupervisorOptions Backoff RingOptions ChildSpec Child'),
    section('Message-based actors', '', 'messageActor Handlers actorRef Messenger AskOptions'),
    section('Frame-based actors', '', 'runActor ActorContext Behavior Mailbox Frame LinkWriter'),
    section('Guest actors', '', 'openGuest Guest'),
    section('Events', '', 'SupervisorEvent ChildEvent ChildNews LinkEvent DownReason'),
  ],
};

const chaos: PageOutline = {
  file: 'chaos.md',
  title: '`balsa/chaos`',
  summary: 'A linearizability checker for operation histories from any store',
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
  summary: 'A live web dashboard for a cluster in your application',
  introduction:
    'Serves a web page that shows the live state of a cluster. ' +
    '[The dashboard](../dashboard.md) explains what the page shows.',
  entry: 'balsa/dashboard',
  sections: [section('Serving the dashboard', '', 'dashboard DashboardOptions Dashboard')],
};

const test: PageOutline = {
  file: 'test.md',
  title: '`balsa/test`',
  summary: 'Deterministic simulation tests of your code, with faults and virtual time',
  introduction:
    'Functions for testing your own code under faults. See ' +
    '[Test your code with simulate](../lab/simulate.md) for examples.',
  entry: 'balsa/test',
  sections: [
    section('Running a simulation', '', 'simulate SimulateOptions SimulatedTest FaultName'),
    section('Inside a simulated test', '', 'Sim SimCluster ClientFaultOptions ClientFault'),
    section('Results', '', 'SimulationReport SimulationError'),
    section(
      'Testing on a live cluster',
      '',
      'createTestCluster TestClusterOptions Teardown TestCluster',
    ),
  ],
};

const queue: PageOutline = {
  file: 'queue.md',
  title: '`balsa/queue`',
  summary: 'A job queue with workers, retries, schedules and transactional enqueueing',
  introduction:
    'A job queue that keeps its jobs in a store. See [Job queue](../guide/queues.md) for ' +
    'examples.',
  entry: 'balsa/queue',
  sections: [
    section('Opening a queue', 'Queue', 'openQueue QueueOptions Queue .name listQueues'),
    section('Adding jobs', 'Queue', '.add .addMany AddOptions AddManyOptions JobOptions AddResult'),
    section(
      'Processing jobs',
      'Queue',
      '.work WorkOptions JobHandler Job Worker WorkerEvents CloseOptions',
    ),
    section('Results and failures', 'Queue', '.result PermanentError'),
    section(
      'Pausing and limiting a queue',
      'Queue',
      '.pause .resume .isPaused .setLimits .limits WorkLimits',
    ),
    section('Schedules', 'Queue', '.schedule .unschedule .schedules ScheduleOptions ScheduleInfo'),
    section('Inspecting jobs', 'Queue', '.job .jobs PageOptions JobPage JobInfo JobState JobError'),
    section(
      'Retrying and removing jobs',
      'Queue',
      '.retry .remove .clear JobChangeOptions RemoveOptions',
    ),
    section('Cancelling jobs', 'Queue', '.cancel'),
    section('Timeouts', 'Queue', 'QueueCallOptions AddCallOptions'),
    section('Metrics', 'Queue', '.counts .metrics JobCounts QueueMetrics queuePrometheus'),
  ],
};

const cache: PageOutline = {
  file: 'cache.md',
  title: '`balsa/cache`',
  summary: 'A size-limited cache with tags and stampede protection across processes',
  introduction:
    'A size-limited cache that keeps its entries in a store. See [Cache](../guide/cache.md) ' +
    'for examples.',
  entry: 'balsa/cache',
  sections: [
    section('Opening a cache', 'Cache', 'openCache CacheOptions Cache .name'),
    section(
      'Reading and writing',
      'Cache',
      '.get .set .getOrLoad CacheEntryOptions CacheSetOptions CacheLoadOptions CacheCallOptions',
    ),
    section('Invalidating entries', 'Cache', '.delete .invalidate .clear CacheChangeOptions'),
    section('Statistics', 'Cache', '.stats CacheStats'),
  ],
};

function adapter(name: string, summary: string, names: string): PageOutline {
  return {
    file: `${name}.md`,
    title: `\`balsa/${name}\``,
    summary,
    introduction: `${summary}. See [Framework adapters](../guide/adapters.md) for examples.`,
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
  adapter(
    'express-session',
    'A session store for express-session',
    'SessionStore SessionStoreOptions',
  ),
  adapter(
    'express-rate-limit',
    'A store for express-rate-limit',
    'RateLimitStore RateLimitHits AdapterOptions',
  ),
  adapter('fastify-session', 'A session store for `@fastify/session`', 'FastifySessionStore'),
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
  adapter(
    'level',
    'A database that implements the abstract-level interface',
    'BalsaLevel LevelOptions',
  ),
  {
    ...adapter('socket.io', 'An adapter for socket.io', 'createAdapter SocketIoOptions'),
    introduction: 'An adapter for socket.io. See [socket.io](../guide/socket-io.md) for examples.',
  },
];

export const commandsOutline: PageHead = {
  file: 'commands.md',
  title: 'Commands',
  summary: '`balsa`, `balsa-chistributed` and `balsa-node`, with every flag',
  introduction:
    'The package includes three executables: [`balsa`](#balsa), ' +
    '[`balsa-chistributed`](#balsa-chistributed) and [`balsa-node`](#balsa-node). Run any ' +
    'command with `--help` to print its help. An option takes a value if this page lists the ' +
    'values that it accepts.\n\nFor the method behind a benchmark, see its `--help` and ' +
    '[Benchmarks](../benchmarks.md). For the commands that you can use inside a `.chi` script, ' +
    'see [chistributed](../chistributed.md).',
};

export const indexOutline: Omit<PageHead, 'summary'> & { readonly conventions: string } = {
  file: 'README.md',
  title: 'Reference',
  introduction:
    'This reference describes every function, method, option, event, fault and command in ' +
    'balsa. For error codes, see [Errors](../errors.md).',
  conventions: `
- A \`?\` marks an optional parameter or field. The \`readonly\` modifier is not shown.
- An option that has no listed default and is not marked as required is unset by default.
- A † marks a table row whose description continues below the table.
- Ranges are inclusive. A number must be an integer unless its range says "with fractions".
- Durations and sizes are plain numbers. An option with \`Ms\` in its name is in milliseconds, and
  one with \`Bytes\` is in bytes. 1 KiB is 1,024 bytes.
- "Depends on" means that an option's range or default changes with the other options named there.
  The values shown apply when those other options have their defaults.
- § refers to a section of the Raft paper, and "dissertation" means Diego Ongaro's dissertation on
  Raft.`.trim(),
};
