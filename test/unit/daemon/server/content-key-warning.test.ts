import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { makeOwnKey } from '../../../../src/admin/new-keys.ts';
import { warnOfContentKey } from '../../../../src/daemon/server/server-keys.ts';
import { SystemTimers } from '../../../../src/io/os/system-timers.ts';
import { KeyRing } from '../../../../src/io/tls/key-ring.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

it('a server warns of the content key at its start, and when that comes back into its key file', (test) => {
  const data = mkdtempSync(path.join(tmpdir(), 'ringfs-content-key-'));
  test.after(() => rmSync(data, { recursive: true }));
  const file = makeOwnKey(data, true);
  const whole = readFileSync(file, 'utf8');
  const keys = new KeyRing(new SystemTimers(), file, { role: 'server', name: 's1', keyId: '' });
  const logger = new RecordingLogger();
  warnOfContentKey(keys, logger);
  const warningsWith = (text: string): number => {
    writeFileSync(file, text);
    keys.refresh(logger);
    return logger.lines.filter(({ message }) => message.includes('has the content key')).length;
  };
  assert.deepEqual([`${whole}\n`, whole.replace(/rfsc1.*/, ''), whole].map(warningsWith), [1, 1, 2]);
});
