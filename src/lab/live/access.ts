/** Which orders a page may give. Changes of the data do not bring the faults with them. */
import { RaftError } from '../../base/errors.js';
import { type Option, oneOf } from '../../base/options/options.js';
import type { Order, StoreOrder } from '../recording/live.js';
import type { Access } from '../recording/store-view.js';
import { isWrite } from './console.js';

export const accessOption: Option<Access> = {
  ...oneOf(['read', 'write', 'control']),
  default: 'control',
};

const storeOrders: Readonly<Record<StoreOrder['order'], true>> = {
  'retry-job': true,
  'retry-failed': true,
  'remove-job': true,
  'cancel-job': true,
  'pause-queue': true,
  'resume-queue': true,
  'clear-cache': true,
  'delete-key': true,
  'break-lock': true,
};

export function isStoreOrder(order: Order): order is StoreOrder {
  return Object.hasOwn(storeOrders, order.order);
}

/** Throws `RAFT_ACCESS_DENIED`. `granted`: what the page may do once it follows a program. */
export function checkAccess(
  order: Order,
  {
    now: access,
    granted = access,
  }: { readonly now: Access; readonly granted?: Access | undefined },
): void {
  const isOfData = order.order === 'call' || isStoreOrder(order);
  const isRead = order.order === 'call' && !isWrite(order.line);
  if (isRead || access === 'control' || (access === 'write' && isOfData)) return;
  if (access === 'read' && granted !== 'read') {
    const message = 'This page only looks, at a copy of the directory. Start its program first.';
    throw new RaftError('RAFT_ACCESS_DENIED', message);
  }
  const now = access === 'read' ? 'This page only looks.' : 'This page only changes data.';
  const advice = isOfData
    ? 'Start it with --write to change data, or with --control for faults, too.'
    : 'Start it with --control to change the cluster.';
  throw new RaftError('RAFT_ACCESS_DENIED', `${now} ${advice}`);
}
