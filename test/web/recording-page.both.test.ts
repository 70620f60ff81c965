/**
 * Tests the dashboard in a browser when it plays back a finished recording.
 * `live-page.soak.test.ts` covers a running cluster. A recording holds a cluster's events, and the
 * timeline is the slider that moves through them.
 */
import { readFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import type { Recording } from '../../src/lab/recording/recording.ts';
import { membersAt, nodeAt, replacement } from '../lab/recording/replacement.ts';
import {
  address,
  htmlOf,
  pageOfFile,
  scrubTo,
  showRecording,
  soakWithBrowser,
  withBrowser,
} from './browser.ts';
import { sampleRecording } from './sample-recording.ts';

const open = pageOfFile();

/** Waits for a headline. */
async function headlineIs(page: Page, text: string): Promise<void> {
  await page.getByRole('heading', { name: text, exact: true }).waitFor();
}

withBrowser('moving the timeline back shows the leader and term of that moment', async (t) => {
  const page = await open(t);
  await showRecording(page, sampleRecording());

  await scrubTo(page, 13_700);
  await headlineIs(page, 'n3 is the leader in term 6.');
  t.is(await page.getByRole('button', { name: 'n1 down term 5' }).count(), 1);
  await scrubTo(page, 5_000);

  await headlineIs(page, 'n2 is the leader in term 4.');
  t.is(await page.getByRole('button', { name: 'n1 follower term 4' }).count(), 1);
});

soakWithBrowser(
  'the keyboard steps through the recording, and activating an event jumps to its time',
  async (t) => {
    const page = await open(t);
    await showRecording(page, sampleRecording());
    await scrubTo(page, 5_000);
    await headlineIs(page, 'n2 is the leader in term 4.');

    await page.getByRole('button', { name: 'Next event' }).press('Enter');
    const faults = page.getByRole('list', { name: 'Faults' });
    await faults.getByText('n2 and n4 are cut off from n1, n3 and n5').waitFor();
    await page.getByRole('button', { name: 'n3 became leader in term 6' }).press('Enter');
    await headlineIs(page, 'n3 is the leader in term 6.');
    await page.getByRole('slider', { name: 'Timeline' }).press('Home');

    await headlineIs(page, 'No leader.');
    t.pass();
  },
);

soakWithBrowser(
  'log entries that differ from the leader’s log are also described in text',
  async (t) => {
    const page = await open(t);
    await showRecording(page, sampleRecording());

    await scrubTo(page, 10_600);
    await headlineIs(page, 'n1 is the leader in term 5.');

    const text = await page.getByRole('row', { name: /^n4/ }).textContent();
    t.regex(
      text ?? '',
      /7: set seats\/7 "Eve", term 4, not committed, differs from the leader’s log/,
    );
  },
);

withBrowser('HTML in keys, fault names and the title is escaped', async (t) => {
  const page = await open(t);
  const hostile = '</script><img src=x onerror="document.title=\'bad\'"><script>a()</script>';
  const { nodes, events } = sampleRecording(`set ${hostile} 1`);
  const fault = { kind: 'fault', fault: hostile, text: hostile, nodes: [], links: [] } as const;
  const last = { ...fault, at: events.at(-1)?.at ?? 0, isCut: true, isOver: false };
  await showRecording(page, { title: hostile, nodes, events: [...events, last] });

  await scrubTo(page, last.at);
  await page.getByRole('button', { name: hostile }).waitFor();

  t.is(await page.title(), hostile);
  t.is(await page.locator('img').count(), 0);
  t.is(await page.locator('script').count(), 2);
  t.true((await page.getByRole('row', { name: /^n3/ }).textContent())?.includes(hostile));
});

soakWithBrowser(
  'moving the timeline shows the members of each moment, and HTML in their names is escaped',
  async (t) => {
    const page = await open(t);
    const name = '<img src=x>';
    await showRecording(page, { title: 'x', nodes: ['n1', 'n2', 'n3'], events: replacement(name) });
    const seenAt = async (at: number): Promise<string[]> => {
      await scrubTo(page, at);
      const lines = await page.locator('#members li').allTextContents();
      const counts = ['#ring button', 'tbody tr'].map((part) => page.locator(part).count());
      return [...lines, (await Promise.all(counts)).join(' ')];
    };

    t.deepEqual(await seenAt(5_000), [`Voters n1 n3 ${name} quorum: 2`, '3 3']);
    t.deepEqual(await seenAt(3_000), [
      'Old voters n1 n2 n3 quorum: 2',
      `New voters n1 n3 ${name} quorum: 2`,
      '4 4',
    ]);
    t.deepEqual(await seenAt(2_000), ['Voters n1 n2 n3 quorum: 2', `Learners ${name}`, '4 4']);
    t.is(await page.getByRole('button', { name: `${name} learner term 1` }).count(), 1);
    t.deepEqual(await seenAt(500), ['Voters n1 n2 n3 quorum: 2', '3 3']);
    t.is(await page.getByRole('button', { name: 'n2 was removed' }).count(), 1);
    t.is(await page.locator('img').count(), 0);
  },
);

soakWithBrowser('sixteen nodes are drawn without overlapping, even on a phone', async (t) => {
  const page = await open(t, { viewport: { width: 360, height: 740 } });
  const nodes = Array.from({ length: 16 }, (_, position) => `n${position + 1}`);
  const members = membersAt(0, nodes, { voters: nodes.slice(0, 9), learners: nodes.slice(9) });
  const events = [members, ...nodes.map((id) => nodeAt(0, id)), nodeAt(10, 'n1')];
  await showRecording(page, { title: 'x', nodes: ['n1'], events });
  await scrubTo(page, 10);

  const buttons = await page.locator('#ring button').all();
  const boxes = (await Promise.all(buttons.map((one) => one.boundingBox()))).filter((box) => !!box);

  t.is(boxes.length, 16);
  for (const [position, { x, y, width }] of boxes.entries()) {
    const next = boxes[(position + 1) % boxes.length] ?? { x, y };
    t.true(Math.hypot(next.x - x, next.y - y) > width, nodes[position]);
  }
  t.is(await page.evaluate<number>('document.documentElement.scrollWidth'), 360);
});

soakWithBrowser('nothing is cut off on a narrow screen', async (t) => {
  const page = await open(t, { viewport: { width: 360, height: 740 } });
  const { title, events, nodes } = sampleRecording(
    'set a-key-that-is-longer-than-the-screen-is-wide 1',
  );
  await showRecording(page, { title: `${title}-`.repeat(12), events, nodes });

  await scrubTo(page, 13_700);
  await headlineIs(page, 'n3 is the leader in term 6.');

  const outside = await page.locator('body *:not(.unseen, svg *)').evaluateAll((all) => {
    const isOutside = (each: (typeof all)[number]): boolean => {
      return each.checkVisibility() && each.getBoundingClientRect().right > 360.5;
    };
    return all.filter(isOutside).map((each) => each.outerHTML.slice(0, 80));
  });
  t.deepEqual(outside, []);
  t.is(await page.evaluate<number>('document.documentElement.scrollWidth'), 360);
});

soakWithBrowser('Save downloads a single HTML file that plays the recording offline', async (t) => {
  const page = await open(t, { acceptDownloads: true });
  const recording = sampleRecording('set </script> 1');
  await showRecording(page, recording);

  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Save' }).click(),
  ]);
  const text = readFileSync(await download.path(), 'utf8');
  const offline = await open(t, { offline: true });
  await offline.setContent(text);
  await scrubTo(offline, 10_600);

  await headlineIs(offline, 'n1 is the leader in term 5.');
  t.is(download.suggestedFilename(), 'seats.html');
  t.false(/(?:src|href)=/.test(text.replace(/<(script|style)[\s\S]*?<\/\1>/g, '')));
});

soakWithBrowser(
  'a recording can be opened from a JSON or HTML file, and an invalid file is rejected',
  async (t) => {
    const page = await open(t);
    const recording: Recording = { ...sampleRecording(), title: 'from a file' };
    const { title, nodes, events } = recording;
    const damaged = JSON.stringify({ ...recording, events: [{ at: 0, kind: 'log', id: 'n1' }] });
    const files = {
      json: JSON.stringify(recording),
      html: htmlOf(recording),
      // The names under which earlier releases saved it.
      earlier: JSON.stringify({ film: { title, nodes, shots: events }, isLive: false }),
      txt: 'no recording',
      damaged,
    };
    const choose = async (type: keyof typeof files): Promise<void> => {
      const buffer = Buffer.from(files[type]);
      const file = { name: `x.${type}`, mimeType: 'text/plain', buffer };
      await page.getByLabel('Recording file').setInputFiles(file);
    };

    for (const type of ['json', 'html', 'earlier'] as const) {
      await showRecording(page, sampleRecording());
      await choose(type);
      await page.getByRole('heading', { name: 'from a file' }).waitFor();
    }
    for (const type of ['txt', 'damaged'] as const) {
      await choose(type);
      await page.getByText(`x.${type} is not a cluster recording.`).waitFor();
    }

    t.is(page.url(), address);
  },
);

soakWithBrowser(
  'a recording has a playback speed slider, but no buttons that inject faults',
  async (t) => {
    const page = await open(t);
    await showRecording(page, sampleRecording());
    const slider = page.getByRole('slider', { name: 'Playback speed' });

    await slider.press('Home');
    await page.getByText('Slow motion: 1,000× slower').waitFor();
    await slider.press('End');
    await page.getByText('Fast forward: 10× faster').waitFor();

    t.deepEqual(await page.locator('#toolbar button:visible').allTextContents(), [
      'Back to normal speed',
    ]);
  },
);

withBrowser(
  'the event log shows a simulated leader crash without a preceding "stepped down" entry',
  async (t) => {
    const page = await open(t);
    const crash = { kind: 'fault', fault: '1', text: 'n1 crashed', nodes: ['n1'], links: [] };
    // The simulator and playback record a crash in this order.
    const events = [
      { ...nodeAt(0, 'n1'), role: 'leader' },
      { ...nodeAt(10, 'n1'), state: 'down' },
      { at: 10, kind: 'election', id: 'n1', term: 1, step: 'stepped down' },
      { at: 10, ...crash, isCut: false, isOver: false },
      { at: 20, kind: 'election', id: 'n2', term: 2, step: 'won' },
    ];
    await showRecording(page, { title: 'x', nodes: ['n1', 'n2'], events });
    await scrubTo(page, 20);

    t.deepEqual(await page.locator('#events span').allTextContents(), [
      'n1 crashed',
      'n2 became leader in term 2',
    ]);
  },
);
