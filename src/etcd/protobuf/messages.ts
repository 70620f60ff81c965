/**
 * The schema of the subset of etcd's gRPC API that the etcd-backed store uses. It replaces
 * generated protobuf code: `wire.ts` encodes and decodes messages from this table, and the types
 * `Outgoing` (to send) and `Received` (decoded) are derived from it.
 *
 * Each field maps its name to its field number and kind. Numbers and meanings follow `rpc.proto`,
 * `kv.proto` and `auth.proto` of etcd 3.4, the oldest supported version. The same schema serves
 * newer versions, and is tested up to 3.7. Fields that are not listed are skipped when decoding. A
 * repeated field declared without `many` decodes to its last element. The kinds are:
 *
 *     bytes, text, flag   bytes, a string, a boolean
 *     number              an integer up to 2^53, or an enum
 *     id                  a 64-bit integer as a hexadecimal string, as etcdctl prints it
 *     a message name      that message; with `many`, a list of them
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
    /** 0 none, 1 ascending, 2 descending. */
    sortOrder: [5, 'number'],
    /** 0 by key, 2 by `createRevision`, 4 by value. */
    sortTarget: [6, 'number'],
    serializable: [7, 'flag'],
    /** Omits the values. From etcd 3.7 on, it also omits the leases. */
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
    /** Keeps the key's current value. */
    ignoreValue: [5, 'flag'],
    /** Keeps the key's current lease. */
    ignoreLease: [6, 'flag'],
  },
  PutResponse: { header: [1, 'Header'] },
  DeleteRangeRequest: { key: [1, 'bytes'], rangeEnd: [2, 'bytes'] },
  DeleteRangeResponse: {
    header: [1, 'Header'],
    deleted: [2, 'number'],
  },

  /** A `oneof`: exactly one field is set. */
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
  /**
   * Compares the key's field selected by `target` with the given value. With `rangeEnd`, every key
   * in the range must pass.
   */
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
    /**
     * Identifies a watch within its stream. Each stream carries one watch, so responses need no id.
     * Only the ping in `watches/watch-stream.ts` sets this field.
     */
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

  LeaseGrantRequest: { ttl: [1, 'number'], id: [2, 'id'] },
  LeaseGrantResponse: { header: [1, 'Header'], id: [2, 'id'], ttl: [3, 'number'] },
  /** The request for both revoking and renewing a lease. */
  LeaseRequest: { id: [1, 'id'] },
  LeaseRevokeResponse: { header: [1, 'Header'] },
  /**
   * `ttl` is the remaining time in seconds, or 0 or less if the lease has expired or was revoked.
   */
  LeaseResponse: { header: [1, 'Header'], id: [2, 'id'], ttl: [3, 'number'] },
  LeaseTimeToLiveRequest: { id: [1, 'id'], withKeys: [2, 'flag'] },
  /** `ttl` is the remaining time in whole seconds, or -1 if the lease is gone. */
  LeaseTimeToLiveResponse: {
    header: [1, 'Header'],
    ttl: [3, 'number'],
    /** The last of the keys attached to the lease. */
    key: [5, 'bytes'],
  },
  /**
   * `Renewals` and `Renewed` are not etcd messages. They bundle all requests and all responses of
   * one keep-alive stream, so that it can be treated as a unary call.
   */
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
    /** The last of the member's alarms and other errors. */
    error: [8, 'text'],
    isLearner: [10, 'flag'],
  },
  MemberListRequest: {},
  MemberListResponse: { header: [1, 'Header'], members: [2, 'Member', 'many'] },
  /** `clientUrl` is the last of the client URLs that the member advertises. */
  Member: { id: [1, 'id'], clientUrl: [4, 'text'] },
  AuthenticateRequest: { name: [1, 'text'], password: [2, 'text'] },
  AuthenticateResponse: { header: [1, 'Header'], token: [2, 'text'] },
} as const;

/** The gRPC path, request message and response message of each method. */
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

/**
 * The methods that read or write keys. Their responses must have a header with etcd's revision,
 * which the store checks to detect that etcd was restored from a backup.
 */
export const keyMethods: ReadonlySet<MethodName> = new Set(['range', 'put', 'deleteRange', 'txn']);

type Messages = typeof messages;
export type MessageName = keyof Messages;
export type MethodName = keyof typeof methods;
export type RequestOf<Method extends MethodName> = Outgoing<(typeof methods)[Method][1]>;
export type ResponseOf<Method extends MethodName> = Received<(typeof methods)[Method][2]>;

/** The TypeScript type of each scalar field kind. */
export interface Scalars {
  readonly bytes: Uint8Array;
  readonly text: string;
  readonly number: number;
  readonly id: string;
  readonly flag: boolean;
}

/**
 * A decoded message. An absent scalar field has its default value, and an absent message field is
 * `undefined`.
 */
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

/** A message to encode. Omitted fields have their default values. */
export type Outgoing<Name extends MessageName> = {
  readonly [Field in keyof Messages[Name]]?: Written<Messages[Name][Field]> | undefined;
};

type Written<Field> = Field extends readonly [number, infer Kind extends MessageName, 'many']
  ? readonly Outgoing<Kind>[]
  : Field extends readonly [number, infer Kind extends MessageName]
    ? Outgoing<Kind>
    : Read<Field>;
