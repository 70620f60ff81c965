/**
 * The dashboard's access control: decides whether a command (`Order`) from the browser is allowed.
 * There are three levels:
 *
 * - `read` allows only console commands that do not write.
 * - `write` also allows changes to data, such as retrying a job or deleting a key, but no faults.
 * - `control` allows everything, including fault injection and membership changes.
 */
import { RaftError } from '../../base/errors.ts';
import { type Option, oneOf, protective } from '../../base/options/options.ts';
import type { Order, StoreOrder } from '../recording/live.ts';
import type { Access } from '../recording/store-view.ts';
import { isWrite } from './console.ts';

export const accessOption: Option<Access> = protective<Access>(
  { ...oneOf(['read', 'write', 'control']), default: 'control' },
  "Pass 'read', 'write' or 'control'.",
);

const storeOrders: Readonly<Record<StoreOrder['order'], true>> = {
  'retry-job': true,
  'retry-failed': true,
  'remove-job': true,
  'cancel-job': true,
  'pause-queue': true,
  'resume-queue': true,
  'clear-cache': true,
  'edit-key': true,
  'delete-key': true,
  'break-lock': true,
};

export function isStoreOrder(order: Order): order is StoreOrder {
  return Object.hasOwn(storeOrders, order.order);
}

/**
 * Throws `RAFT_ACCESS_DENIED` unless the access level `now` allows the command.
 *
 * `granted` only selects the advice in the error message. It is the level that will apply once the
 * dashboard is attached to a running application. Until then, the dashboard may be limited to
 * reading a copy of the data directory.
 */
export function checkAccess(
  order: Order,
  {
    now: access,
    granted = access,
  }: { readonly now: Access; readonly granted?: Access | undefined },
): void {
  const isDataOrder = order.order === 'call' || isStoreOrder(order);
  const isRead = order.order === 'call' && !isWrite(order.line);
  if (isRead || access === 'control' || (access === 'write' && isDataOrder)) return;
  if (access === 'read' && granted !== 'read') {
    const message =
      'The dashboard is showing a read-only copy of the data directory. ' +
      'To make changes, start the application that uses it.';
    throw new RaftError('RAFT_ACCESS_DENIED', message);
  }
  const now =
    access === 'read'
      ? 'The dashboard is read-only.'
      : 'The dashboard was started with permission to change data only.';
  const advice = isDataOrder
    ? 'Restart it with --write to change data, or with --control to also inject faults.'
    : 'Restart it with --control to inject faults or change the cluster.';
  throw new RaftError('RAFT_ACCESS_DENIED', `${now} ${advice}`);
}
