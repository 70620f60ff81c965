/**
 * The part of etcd's API that the store uses: fields by name, each with its number and its kind.
 *
 * Field numbers and meanings are those of `rpc.proto`, `kv.proto` and `auth.proto` of etcd 3.4.
 * `wire.ts` turns messages into bytes and back. Fields that are not here are skipped.
 *
 *     bytes, text, flag   as they are
 *     number              an integer up to 2^53, or an enumeration
 *     id                  64 bits, as a hexadecimal text, as etcdctl prints it
 *     a message's name    that message; with `many`, a list of them
 */

export const messages = {
  Header: { clusterId: [1, 'id'], revision: [3, 'number'], raftTerm: [4, 'number'] },
  StatusHeader: {
    clusterId: [1, 'id'],
    memberId: [2, 'id'],
    revision: [3, 'number'],
    raftTerm: [4, 'number'],
  },
  KeyValue: {
    key: [1, 'bytes'],
    createRevision: [2, 'number'],
    modRevision: [3, 'number'],
    version: [4, 'number'],
    value: [5, 'bytes'],
    lease: [6, 'id'],
  },

  RangeRequest: {
    key: [1, 'bytes'],
    rangeEnd: [2, 'bytes'],
    limit: [3, 'number'],
    revision: [4, 'number'],
    /** 0 none, 1 upwards, 2 downwards. */
    sortOrder: [5, 'number'],
    /** 0 by key, 2 by `createRevision`, 4 by value. */
    sortTarget: [6, 'number'],
    serializable: [7, 'flag'],
    /** Leaves out the values, and from etcd 3.7 on the leases. */
    keysOnly: [8, 'flag'],
    countOnly: [9, 'flag'],
    maxCreateRevision: [13, 'number'],
  },
  RangeResponse: {
    header: [1, 'Header'],
    kvs: [2, 'KeyValue', 'many'],
    more: [3, 'flag'],
    count: [4, 'number'],
  },
  PutRequest: {
    key: [1, 'bytes'],
    value: [2, 'bytes'],
    lease: [3, 'id'],
    /** Keeps the value that the key has. */
    ignoreValue: [5, 'flag'],
    /** Keeps the lease that the key has. */
    ignoreLease: [6, 'flag'],
  },
  PutResponse: { header: [1, 'Header'] },
  DeleteRangeRequest: { key: [1, 'bytes'], rangeEnd: [2, 'bytes'] },
  DeleteRangeResponse: {
    header: [1, 'Header'],
    deleted: [2, 'number'],
  },

  /** One of its fields. */
  RequestOp: {
    range: [1, 'RangeRequest'],
    put: [2, 'PutRequest'],
    deleteRange: [3, 'DeleteRangeRequest'],
    txn: [4, 'TxnRequest'],
  },
  ResponseOp: {
    range: [1, 'RangeResponse'],
    put: [2, 'PutResponse'],
    deleteRange: [3, 'DeleteRangeResponse'],
    txn: [4, 'TxnResponse'],
  },
  /** Compares what `target` names with what is given. With `rangeEnd`, each key has to pass. */
  Compare: {
    /** 0 equal, 2 less, 3 not equal. */
    result: [1, 'number'],
    /** 1 for `createRevision`, 2 for `modRevision`, 3 for `value`, 4 for `lease`. */
    target: [2, 'number'],
    key: [3, 'bytes'],
    createRevision: [5, 'number'],
    modRevision: [6, 'number'],
    value: [7, 'bytes'],
    lease: [8, 'id'],
    rangeEnd: [64, 'bytes'],
  },
  TxnRequest: {
    compare: [1, 'Compare', 'many'],
    success: [2, 'RequestOp', 'many'],
    failure: [3, 'RequestOp', 'many'],
  },
  TxnResponse: {
    header: [1, 'Header'],
    succeeded: [2, 'flag'],
    responses: [3, 'ResponseOp', 'many'],
  },
  CompactionRequest: { revision: [1, 'number'] },
  CompactionResponse: { header: [1, 'Header'] },

  WatchRequest: { create: [1, 'WatchCreateRequest'] },
  WatchCreateRequest: {
    key: [1, 'bytes'],
    rangeEnd: [2, 'bytes'],
    startRevision: [3, 'number'],
    progressNotify: [4, 'flag'],
    watchId: [7, 'number'],
  },
  WatchResponse: {
    header: [1, 'Header'],
    created: [3, 'flag'],
    canceled: [4, 'flag'],
    compactRevision: [5, 'number'],
    cancelReason: [6, 'text'],
    events: [11, 'Event', 'many'],
  },
  /** `type` is 0 for a put, 1 for a delete. */
  Event: { type: [1, 'number'], kv: [2, 'KeyValue'] },

  LeaseGrantRequest: { ttl: [1, 'number'] },
  LeaseGrantResponse: { header: [1, 'Header'], id: [2, 'id'], ttl: [3, 'number'] },
  /** For revoking and renewing. */
  LeaseRequest: { id: [1, 'id'] },
  LeaseRevokeResponse: { header: [1, 'Header'] },
  /** `ttl`: seconds that are left; 0 or less if the lease has ended. */
  LeaseResponse: { header: [1, 'Header'], id: [2, 'id'], ttl: [3, 'number'] },
  LeaseTimeToLiveRequest: { id: [1, 'id'], withKeys: [2, 'flag'] },
  /** `ttl`: whole seconds that are left; -1 if the lease is gone. */
  LeaseTimeToLiveResponse: {
    header: [1, 'Header'],
    ttl: [3, 'number'],
    /** The last of the keys that hang on it. */
    key: [5, 'bytes'],
  },
  /** Not messages of etcd: all that is sent, and all that comes, on one stream of renewals. */
  Renewals: { leases: [1, 'LeaseRequest', 'many'] },
  Renewed: { header: [1, 'Header'], leases: [2, 'LeaseResponse', 'many'] },

  StatusRequest: {},
  StatusResponse: {
    header: [1, 'StatusHeader'],
    version: [2, 'text'],
    dbSize: [3, 'number'],
    leader: [4, 'id'],
    raftIndex: [5, 'number'],
    raftTerm: [6, 'number'],
    raftAppliedIndex: [7, 'number'],
    /** The last of its alarms and other troubles. */
    error: [8, 'text'],
    isLearner: [10, 'flag'],
  },
  MemberListRequest: {},
  MemberListResponse: { header: [1, 'Header'], members: [2, 'Member', 'many'] },
  /** `clientUrl` is the last of those that it advertises. */
  Member: { id: [1, 'id'], clientUrl: [4, 'text'] },
  AuthenticateRequest: { name: [1, 'text'], password: [2, 'text'] },
  AuthenticateResponse: { header: [1, 'Header'], token: [2, 'text'] },
} as const;

/** Path, request and response of each call. */
export const methods = {
  range: ['/etcdserverpb.KV/Range', 'RangeRequest', 'RangeResponse'],
  put: ['/etcdserverpb.KV/Put', 'PutRequest', 'PutResponse'],
  deleteRange: ['/etcdserverpb.KV/DeleteRange', 'DeleteRangeRequest', 'DeleteRangeResponse'],
  txn: ['/etcdserverpb.KV/Txn', 'TxnRequest', 'TxnResponse'],
  compact: ['/etcdserverpb.KV/Compact', 'CompactionRequest', 'CompactionResponse'],
  watch: ['/etcdserverpb.Watch/Watch', 'WatchRequest', 'WatchResponse'],
  leaseGrant: ['/etcdserverpb.Lease/LeaseGrant', 'LeaseGrantRequest', 'LeaseGrantResponse'],
  leaseRevoke: ['/etcdserverpb.Lease/LeaseRevoke', 'LeaseRequest', 'LeaseRevokeResponse'],
  leaseKeepAlive: ['/etcdserverpb.Lease/LeaseKeepAlive', 'Renewals', 'Renewed'],
  leaseTimeToLive: [
    '/etcdserverpb.Lease/LeaseTimeToLive',
    'LeaseTimeToLiveRequest',
    'LeaseTimeToLiveResponse',
  ],
  status: ['/etcdserverpb.Maintenance/Status', 'StatusRequest', 'StatusResponse'],
  memberList: ['/etcdserverpb.Cluster/MemberList', 'MemberListRequest', 'MemberListResponse'],
  authenticate: ['/etcdserverpb.Auth/Authenticate', 'AuthenticateRequest', 'AuthenticateResponse'],
} as const;

/** The calls that read or write keys. Their answers have the revision of the store. */
export const keyMethods: ReadonlySet<MethodName> = new Set(['range', 'put', 'deleteRange', 'txn']);

type Messages = typeof messages;
export type MessageName = keyof Messages;
export type MethodName = keyof typeof methods;
export type RequestOf<Method extends MethodName> = Given<(typeof methods)[Method][1]>;
export type ResponseOf<Method extends MethodName> = Received<(typeof methods)[Method][2]>;

/** The kinds of fields that are no messages. */
export interface Scalars {
  readonly bytes: Uint8Array;
  readonly text: string;
  readonly number: number;
  readonly id: string;
  readonly flag: boolean;
}

/** A message that was read. A field that was not sent has its default; a message has none. */
export type Received<Name extends MessageName> = {
  readonly [Field in keyof Messages[Name]]: Read<Messages[Name][Field]>;
};

type Read<Field> = Field extends readonly [number, infer Kind extends MessageName, 'many']
  ? readonly Received<Kind>[]
  : Field extends readonly [number, infer Kind extends MessageName]
    ? Received<Kind> | undefined
    : Field extends readonly [number, infer Kind extends keyof Scalars]
      ? Scalars[Kind]
      : never;

/** A message to write. What is left out has its default. */
export type Given<Name extends MessageName> = {
  readonly [Field in keyof Messages[Name]]?: Written<Messages[Name][Field]> | undefined;
};

type Written<Field> = Field extends readonly [number, infer Kind extends MessageName, 'many']
  ? readonly Given<Kind>[]
  : Field extends readonly [number, infer Kind extends MessageName]
    ? Given<Kind>
    : Read<Field>;
