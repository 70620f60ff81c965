/**
 * Formats the operations of a history as short human-readable labels, such as `get "x" = 1`. The
 * linearizability checker uses them in its explanations and in its HTML view.
 */
import { formatValue } from './event.ts';
import { isRead, type SeenStep } from './fields.ts';
import type { Operation } from './operation.ts';

/** Labels an operation without its key, for a view of one key: `cas 1 → 2`, `get = "a"`. */
export function labelOf(operation: Operation): string {
  return describeOperation(operation, '');
}

/** Labels an operation including its key: `cas "x": 1 → 2`, `get "x" = "a"`. */
export function fullLabelOf(operation: Operation): string {
  return describeOperation(operation, operation.key === '' ? '' : ` ${formatValue(operation.key)}`);
}

/** Returns the name of the client that made the call. */
export function clientOf({ process, invocation }: Operation): string {
  return invocation.client ?? `process ${process}`;
}

/** Describes where an operation is in the history: `of process 3 (line 17)`. */
export function locationOf({ process, line }: Operation): string {
  return `of process ${process} (line ${line})`;
}

function describeOperation(operation: Operation, key: string): string {
  const { completion, outcome } = operation;
  if (!completion?.isSettled) return callText(operation, key);
  return `${callText(operation, key)}, settled as ${outcome === 'ok' ? 'applied' : 'not applied'}`;
}

function callText(operation: Operation, key: string): string {
  const { op, value, expected, outcome, result, error, invocation, completion } = operation;
  const errorText = outcome === 'ok' ? '' : ` (${error ?? outcome})`;
  const resultText = outcome === 'ok' ? ` = ${formatValue(result)}` : errorText;
  switch (op) {
    case 'get':
      return `${invocation.peek ? 'peek' : op}${key}${resultText}`;
    case 'ttl':
      return `ttl${key}${resultText}`;
    case 'expire':
      return `expire${key} in ${invocation.ttlMs} ms${errorText}`;
    case 'set':
      return `set${key} ${formatValue(value)}${invocation.ifPresent ? ' if present' : ''}${errorText}`;
    case 'cas':
      return `cas${key}${key && ':'} ${formatValue(expected)} → ${formatValue(value)}${errorText}`;
    case 'delete':
      return `delete${key}${typeof result === 'boolean' ? ` = ${result}` : errorText}`;
    case 'increment':
      return `increment${key} by ${formatValue(value)}${result === undefined ? errorText : resultText}`;
    case 'lock':
      return `lock${key}${outcome === 'ok' ? ` with token ${formatValue(result)}` : errorText}`;
    case 'count':
      return `count ${formatValue({ ...invocation.range })}${resultText}`;
    case 'watch':
    case 'entries': {
      const entries = completion?.entries ?? [];
      const list = entries.map((entry) => `${entry.key}: ${formatValue(entry.value)}`).join(', ');
      const at = op === 'watch' ? ` at revision ${completion?.revision}` : '';
      const entriesText = outcome === 'ok' ? ` = {${list}}${at}` : errorText;
      return `${op} ${formatValue({ ...invocation.range })}${entriesText}`;
    }
    case 'transaction': {
      const results = completion?.results ?? [];
      const steps = (invocation.steps ?? []).map((step, at) => {
        const hasResult = isRead(step) && results[at] !== undefined;
        return `${stepText(step)}${hasResult ? ` = ${formatValue(results[at])}` : ''}`;
      });
      return `transaction (${steps.join(', ')})${errorText}`;
    }
    case 'persist':
    case 'revoke':
    case 'unlock':
      return `${op}${key}${errorText}`;
  }
}

function stepText(step: SeenStep): string {
  switch (step.op) {
    case 'check':
      return `check ${step.key} at ${step.revision}`;
    case 'set':
      return `set ${step.key} ${formatValue(step.value)}`;
    case 'increment':
      return `add ${step.value} to ${step.key}`;
    case 'get':
      return `get ${step.key}`;
    case 'entries':
    case 'keys':
    case 'count':
      return `${step.op} ${formatValue({ ...step.range })}`;
    case 'delete':
      return `delete ${'key' in step ? step.key : formatValue({ ...step.range })}`;
  }
}
