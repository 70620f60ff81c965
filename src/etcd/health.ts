/**
 * Checks the health of every member of an external etcd cluster, for the command line. It queries
 * the addresses in the `etcd://` URL first, and then any other members in etcd's member list.
 */

import { RaftError } from '../base/errors.ts';
import { EtcdMember, type MemberCall } from './connection/member.ts';
import { loadEnvironment } from './environment.ts';
import { adviceOn, needsMajority } from './failure.ts';
import { KeySpace } from './key-space.ts';
import { type EtcdOptions, membersOfUrl, resolveEtcdOptions } from './options.ts';
import type { Received, ResponseOf } from './protobuf/messages.ts';

export interface MemberHealth {
  /** `HOST:PORT`, or the member id if the member has never started. */
  readonly address: string;
  /** The member's status. Undefined if it did not respond, or reveals its status only to root. */
  readonly status: ResponseOf<'status'> | undefined;
  readonly hasResponded: boolean;
  /** Why the member is unhealthy, or `undefined` if it is healthy. */
  readonly problem: RaftError | undefined;
}

/**
 * Returns the health of each member. A member is healthy if it has no alarm and serves a
 * linearizable read.
 *
 * Rejects with `RAFT_ACCESS_DENIED` if etcd rejects the user, because that says nothing about the
 * members.
 */
export async function healthOfEtcd(
  target: string,
  options: EtcdOptions,
  call: MemberCall,
): Promise<MemberHealth[]> {
  const addresses = membersOfUrl(target);
  const resolved = resolveEtcdOptions(options);
  const environment = await loadEnvironment();
  const { key } = new KeySpace(resolved).emptySpan;
  const probe = async (address: string): Promise<MemberProbe> => {
    const member = new EtcdMember(environment, address, resolved);
    return await probeMember(member, key, call).finally(() => member.close());
  };
  const named = await Promise.all(addresses.map(probe));
  const denied = named.find(({ problem }) => problem?.code === 'RAFT_ACCESS_DENIED');
  if (denied !== undefined) throw denied.problem;
  const { members = [] } = named.find((one) => one.members !== undefined) ?? {};
  const ids = named.map(({ status }) => status?.header?.memberId);
  const others = members.filter(({ id }) => !ids.includes(id));
  // An address in the URL that returned no status may be any of the other members, under a
  // different address. Query the others only if such addresses cannot account for all of them.
  const unnamed = others.length > ids.filter((id) => id === undefined).length ? others : [];
  const probing = unnamed.flatMap(({ id, clientUrl }) => {
    const address = clientUrl.replace(/^\w+:\/\/|\/$/g, '');
    if (addresses.includes(address)) return [];
    return address === '' ? neverStarted(id) : probe(address);
  });
  return [...named, ...(await Promise.all(probing))];
}

interface MemberProbe extends MemberHealth {
  readonly members?: readonly Received<'Member'>[] | undefined;
}

async function probeMember(
  member: EtcdMember,
  key: Uint8Array,
  call: MemberCall,
): Promise<MemberProbe> {
  const { address } = member;
  // Some etcd versions reveal the status and the member list only to root.
  const unlessDenied = (failure: unknown): undefined => {
    if (member.explain(failure).error.code !== 'RAFT_ACCESS_DENIED') throw failure;
  };
  let status: MemberProbe['status'];
  let members: MemberProbe['members'];
  try {
    if (member.login.isNeeded) await member.prepare(call);
    status = await member.call('status', {}, call).catch(unlessDenied);
    // A learner does not serve client requests.
    if (!status?.isLearner) {
      const listing = member.call('memberList', {}, call).catch(() => undefined);
      const reading = member.call('range', { key }, call);
      const [list] = await Promise.all([listing, reading.catch(() => undefined)]);
      members = list?.members;
      await reading;
    }
    return { address, status, members, hasResponded: true, problem: problemIn(address, status) };
  } catch (failure) {
    call.signal?.throwIfAborted();
    const problem = problemIn(address, status) ?? member.explain(failure).error;
    return { address, status, members, hasResponded: status !== undefined, problem };
  }
}

function problemIn(address: string, status: MemberProbe['status']): RaftError | undefined {
  const member = `The etcd member at ${address}`;
  if (status?.leader === '0')
    return new RaftError('RAFT_NO_LEADER', `${member} reports no leader. ${needsMajority}`);
  if (!status?.error) return undefined;
  const summary = `${member} reports an error: ${status.error.trim()}`;
  if (status.error.includes('NOSPACE')) {
    return new RaftError('RAFT_OVERLOADED', `${summary}. ${adviceOn('full')}`);
  }
  const advice = status.error.includes('CORRUPT') ? `. ${adviceOn('corrupt')}` : '';
  return new RaftError('RAFT_STORAGE_CORRUPT', summary + advice);
}

function neverStarted(id: string): MemberProbe {
  const message =
    `The etcd member ${id} was added to the cluster but has never started. ` +
    'Start that member, or remove it with etcdctl.';
  const problem = new RaftError('RAFT_NODE_DOWN', message);
  return { address: id, status: undefined, hasResponded: false, problem };
}
