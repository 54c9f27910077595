import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { readGrace, writeGrace } from '../../../../src/daemon/server/garbage-grace.ts';
import { formatDuration, parseDuration } from '../../../../src/text/values.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

describe('the stored ages of deleted data', () => {
  it('come back as written, and not at all if a digit has changed', async (t) => {
    const data = mkdtempSync(path.join(tmpdir(), 'grace-'));
    t.after(() => rmSync(data, { recursive: true }));
    mkdirSync(path.join(data, 'meta'));
    const logger = new RecordingLogger();
    assert.equal(await readGrace(data, logger), undefined);
    const stored = { chosenMs: { s2: 7, 1: 8 }, history: [{ ageMs: 1234, index: 9 }] };
    await writeGrace(data, stored);
    assert.deepEqual(await readGrace(data, logger), stored);
    assert.equal(logger.lines.length, 0);
    const file = path.join(data, 'meta', 'retention.json');
    writeFileSync(file, readFileSync(file, 'utf8').replace('[1234,', '[9234,'));
    assert.equal(await readGrace(data, logger), undefined);
    assert.equal(logger.lines.length, 1);
  });
});

describe('a span of time', () => {
  it('is seconds, or has a unit', () => {
    const texts = ['90000', '90s', '30m', '36h', '14d', '2w'];
    assert.deepEqual(texts.map(parseDuration), [90_000, 90, 1_800, 129_600, 1_209_600, 1_209_600]);
    const shown = texts.map((text) => formatDuration(parseDuration(text) * 1000));
    assert.deepEqual(shown, ['25 hours', '90 s', '1800 s', '36 hours', '14 days', '14 days']);
    for (const wrong of ['', '0', '-1', '1.5s', '1M', 'd', '14 nights', '4000d']) {
      assert.throws(() => parseDuration(wrong), /with s, m, h, d, w, mo or y/, wrong);
    }
  });
});
