/**
 * Turns cluster events, such as node starts, elections and partitions, into the log lines that
 * `balsa chi` prints with `--verbose` (info level) and `--debug` (debug level).
 */
import type { ClusterEvent } from '../../status/event.ts';
import type { Printer } from './printer.ts';

export function logEvent(event: ClusterEvent, printer: Printer): void {
  switch (event.kind) {
    case 'node-started':
      printer.log('info', `${event.nodeId} connected`);
      break;
    case 'node-down':
      printer.log('info', `${event.nodeId} is down (${event.reason})`);
      break;
    case 'leader-elected':
      printer.log('debug', `${event.nodeId} became leader in term ${event.term}`);
      break;
    case 'leader-stepped-down':
      printer.log('debug', `${event.nodeId} stepped down and is now in term ${event.term}`);
      break;
    case 'campaign-started':
      printer.log('debug', `${event.nodeId} started an election for term ${event.term}`);
      break;
    case 'fault-installed':
      printer.log('debug', `partition or fault '${event.name}' is active`);
      break;
    case 'fault-healed':
      printer.log('debug', `partition or fault '${event.name}' was healed`);
      break;
  }
}
