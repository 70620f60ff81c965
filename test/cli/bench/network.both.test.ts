/**
 * Tests that the failure and recovery benchmarks support the network flags of plain `balsa bench`.
 */
import { soak, test } from '../../support/soak.ts';
import { balsaHere } from '../in-process.ts';

const bench = (flags: string) => balsaHere(`bench ${flags} --json`.split(' '));

/** For each benchmark: small flags, and a time that includes at least one round trip. */
const benchmarks: Record<string, (report) => number> = {
  'failover --kills 1 --rate 100': (report) => report.spread.min,
  'reelection --nodes 3 --failed 1 --trials 1 --fault crash': (report) => report.cases[0].ms[0],
  'downtime --trials 1 --rate 100': (report) => report.cases[2].spread.min,
  // At this rate, the follower never has the very latest commit.
  'catch-up --writes 100 --keys 10 --rate 1000 --seconds 0.5': (report) =>
    report.stages.before.latencyMicros.p50 / 1_000,
  'replace --keys 10 --rate 100 --seconds 0.5': (report) =>
    report.stages.during.latencyMicros.p50 / 1_000,
};

for (const [flags, timeOf] of Object.entries(benchmarks)) {
  soak(`with a network delay, balsa bench ${flags} measures at least a round trip`, async (t) => {
    t.timeout(120_000);

    const { exitCode, stdout, stderr } = await bench(
      `${flags} --delay-ms 50 --jitter-ms 1 --election-timeout-ms 500`,
    );

    t.is(exitCode, 0, stderr);
    const report = JSON.parse(stdout);
    t.is(report.config.delayMs, 50);
    t.true(timeOf(report) >= 100, String(timeOf(report)));
  });
}

test.serial(
  'bench failover rejects network flags with which no failover can be measured, and explains why',
  async (t) => {
    const refused = {
      '--delay-ms 200': /too short.* add --election-timeout-ms \d+/,
      '--pair-delay-ms n4=1': /unknown node 'n4'/,
      '--heartbeat-ms 100': /more than half of the election timeout/,
      '--bytes-per-second 20000': /carries about \d+ writes per second, but --rate is 5000/,
    };
    for (const [flags, says] of Object.entries(refused)) {
      const { exitCode, stderr } = await bench(`failover ${flags}`);

      t.is(exitCode, 2, flags);
      t.regex(stderr, says);
    }
  },
);
