/**
 * Tests a client of a shared store, which talks to the host through a socket. It runs the API tests
 * that every kind of store must pass (test/api/suite/).
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../../src/base/time/clock.ts';
import { openStore } from '../../../src/open-store.ts';
import { testStore } from '../../api/suite.ts';
import { slow } from '../../support/slow.ts';
import { soak, test } from '../../support/soak.ts';

const supports = { visibleRevisions: true, namedWrites: true, operationsMax: 1_024, ttlMsMin: 50 };

for (const codec of ['balsa', 'json'] as const) {
  let dataDir: string | undefined;
  let host: ReturnType<typeof open> | undefined;
  const open = () => {
    dataDir ??= mkdtempSync(join(tmpdir(), 'balsa-test-'));
    return openStore({
      dataDir,
      shared: true,
      codec,
      syncPolicy: 'none',
      requestTimeoutMs: 60_000,
    });
  };
  test.after.always(async () => {
    await (await host)?.close();
    if (dataDir !== undefined) rmSync(dataDir, { recursive: true });
  });
  testStore(`through the socket, ${codec}`, {
    open: async () => {
      host ??= open();
      await host;
      return await open();
    },
    supports: { ...supports, clock: systemClock, peek: false, anyValue: codec === 'balsa' },
    registerLong: soak,
    register: codec === 'balsa' ? slow(test.serial) : soak,
  });
}
