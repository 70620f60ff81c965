/**
 * Streams a backup over the socket through which processes reach a running cluster (the gateway).
 * A shared store and `balsa snapshot export` both use it. The calling process writes the file, so
 * the file belongs to that process's user, even if another process runs the nodes.
 */
import type { CodecName } from '../../api/codec.ts';
import { untilAborted } from '../../base/time/call-deadline.ts';
import type { ExportPart } from '../../replica/snapshots/export-stream.ts';
import { callGateway, type OperatorConnection } from '../../sharing/socket/operator-messages.ts';
import type { BackupDescription } from '../../storage/descriptions.ts';
import { type ExportedSnapshot, type ExportRequest, writeExport } from './export-file.ts';

/** Makes one attempt to stream a node's snapshot to a file. `timeoutMs` applies to each step. */
export async function exportThroughGateway(
  line: OperatorConnection,
  {
    nodeId,
    minIndex,
    target,
    codec,
  }: ExportRequest & { readonly codec: BackupDescription['codec'] },
  limit: { readonly timeoutMs?: number; readonly signal: AbortSignal },
): Promise<ExportedSnapshot> {
  const machines = await callGateway(line, ['beginExport', nodeId, minIndex], limit);
  const read = async (): Promise<ExportPart> => {
    const { base64, ...part } = await callGateway(line, ['readExport'], limit);
    return { ...part, bytes: Buffer.from(base64, 'base64') };
  };
  const { signal } = limit;
  return await writeExport(target, { description: { machines, codec }, read, signal });
}

/** The exports of a shared store. They take turns, because a connection can have only one. */
export class GatewayExports {
  readonly #line: OperatorConnection;
  readonly #codec: CodecName;
  /** Resolves when all attempts so far have finished. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(line: OperatorConnection, codec: CodecName) {
    this.#line = line;
    this.#codec = codec;
  }

  /** Makes one attempt, after all earlier ones. */
  run(request: ExportRequest, signal: AbortSignal): Promise<ExportedSnapshot> {
    const earlier = this.#turn;
    const attempt = untilAborted(earlier, signal).then(() => this.#attempt(request, signal));
    this.#turn = attempt.then(
      () => undefined,
      () => earlier,
    );
    return attempt;
  }

  async #attempt(request: ExportRequest, signal: AbortSignal): Promise<ExportedSnapshot> {
    try {
      return await exportThroughGateway(this.#line, { ...request, codec: this.#codec }, { signal });
    } catch (error) {
      // Free the node's copy of the state. Do not await this, because the host may be gone or frozen.
      callGateway(this.#line, ['endExport'], {}).catch(() => undefined);
      throw error;
    }
  }
}
