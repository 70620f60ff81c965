/** Asks every member of an etcd how it is, also those that the URL does not name. */

import { RaftError } from '../base/errors.js';
import { EtcdMember, type MemberCall } from './connection/member.js';
import { loadEnvironment } from './environment.js';
import { KeySpace } from './key-space.js';
import { type EtcdOptions, membersOfUrl, resolveEtcdOptions } from './options.js';
import type { Received, ResponseOf } from './protobuf/messages.js';

export interface MemberHealth {
  /** `HOST:PORT`, or the id of a member that has never started. */
  readonly address: string;
  /** Absent: it has not answered, or tells only root. */
  readonly status: ResponseOf<'status'> | undefined;
  readonly hasAnswered: boolean;
  /** Why it does not serve. */
  readonly problem: RaftError | undefined;
}

/**
 * A member is healthy if it has no alarm, and serves a linearizable read. Rejects with
 * `RAFT_ACCESS_DENIED` if the user is refused, because that says nothing about the members.
 */
export async function healthOfEtcd(
  target: string,
  options: EtcdOptions,
  call: MemberCall,
): Promise<MemberHealth[]> {
  const addresses = membersOfUrl(target);
  const resolved = resolveEtcdOptions(options);
  const environment = await loadEnvironment();
  const { key } = new KeySpace(resolved).nothing;
  const ask = async (address: string): Promise<Asked> => {
    const member = new EtcdMember(environment, address, resolved);
    return await askMember(member, key, call).finally(() => member.close());
  };
  const named = await Promise.all(addresses.map(ask));
  const denied = named.find(({ problem }) => problem?.code === 'RAFT_ACCESS_DENIED');
  if (denied !== undefined) throw denied.problem;
  const { members = [] } = named.find((one) => one.members !== undefined) ?? {};
  const ids = named.map(({ status }) => status?.header?.memberId);
  const others = members.filter(({ id }) => !ids.includes(id));
  // A named member that is silent may be any of the others, under another address.
  const unnamed = others.length > ids.filter((id) => id === undefined).length ? others : [];
  const asking = unnamed.flatMap(({ id, clientUrl }) => {
    const address = clientUrl.replace(/^\w+:\/\/|\/$/g, '');
    if (addresses.includes(address)) return [];
    return address === '' ? neverStarted(id) : ask(address);
  });
  return [...named, ...(await Promise.all(asking))];
}

interface Asked extends MemberHealth {
  readonly members?: readonly Received<'Member'>[] | undefined;
}

async function askMember(member: EtcdMember, key: Uint8Array, call: MemberCall): Promise<Asked> {
  const { address } = member;
  // Some versions tell these things only to root.
  const unlessDenied = (failure: unknown): undefined => {
    if (member.explain(failure).error.code !== 'RAFT_ACCESS_DENIED') throw failure;
  };
  let status: Asked['status'];
  let members: Asked['members'];
  try {
    if (member.login.isNeeded) await member.prepare(call);
    status = await member.call('status', {}, call).catch(unlessDenied);
    // A learner serves no client.
    if (!status?.isLearner) {
      const listing = member.call('memberList', {}, call).catch(() => undefined);
      const reading = member.call('range', { key }, call);
      const [list] = await Promise.all([listing, reading.catch(() => undefined)]);
      members = list?.members;
      await reading;
    }
    return { address, status, members, hasAnswered: true, problem: troubleIn(address, status) };
  } catch (failure) {
    call.signal?.throwIfAborted();
    const problem = troubleIn(address, status) ?? member.explain(failure).error;
    return { address, status, members, hasAnswered: status !== undefined, problem };
  }
}

function troubleIn(address: string, status: Asked['status']): RaftError | undefined {
  if (status?.leader === '0') return new RaftError('RAFT_NO_LEADER', `${address} knows no leader`);
  if (!status?.error) return undefined;
  const code = status.error.includes('NOSPACE') ? 'RAFT_OVERLOADED' : 'RAFT_STORAGE_CORRUPT';
  return new RaftError(code, `${address} reports ${status.error.trim()}`);
}

function neverStarted(id: string): Asked {
  const problem = new RaftError('RAFT_NODE_DOWN', `member ${id} was added, and has never started`);
  return { address: id, status: undefined, hasAnswered: false, problem };
}
