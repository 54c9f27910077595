import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { furtherName, newInstance } from '../../../src/setup/further-directory.ts';
import { configPath, DATA_DROP_IN, serverFile } from '../../../src/setup/layout.ts';
import type { MachineView } from '../../../src/setup/machine-view.ts';
import { planLeave } from '../../../src/setup/plan-leave.ts';
import { planMember } from '../../../src/setup/plan-member.ts';
import type { MachineRecord } from '../../../src/setup/record.ts';
import { actionOf } from '../../../src/setup/steps.ts';

const machineWith = (files: readonly string[]): MachineView => ({
  hasSystemd: true,
  entry: (path) => (files.includes(path) ? { kind: 'file', text: '' } : undefined),
  diskOf: () => '/',
  canWrite: () => true,
  serviceUser: () => undefined,
  isEnabled: () => false,
  isActive: () => false,
});

describe('a further directory', () => {
  const [CONF, KEY, RECORD] = ['conf', 'key', 'json'].map((kind) => configPath(`mount/store.${kind}`));
  const record: MachineRecord = {
    ...{ state: 'admitted', command: 'join', role: 'client', name: 'ws-store', servers: ['a:1'] },
    ...{ instance: 'store', mount: '/store', readOnly: true, key: 'k' },
  };

  it('is named after its mount point, and never like another', () => {
    const named = ['/srv/store', '/a/my "data" %i', '/測定', '/main', '/b/home'].map((directory) =>
      newInstance(directory, ['home', 'home-2']),
    );
    assert.deepEqual(named, ['store', 'my-data-i', 'directory', 'main-2', 'home-3']);
  });

  it('is a client apart from the machine, also if --name repeats the name of that', () => {
    const first = { ...record, name: 'ws' };
    assert.deepEqual(
      [furtherName(first, 'store', 'ws'), furtherName(first, 'store', 'x')],
      ['ws-store', 'x'],
    );
  });

  it('gets a key, settings and a service of its own', () => {
    const { steps } = planMember(machineWith([]), record, { serverAnswers: false, mountPoint: 'guarded' });
    assert.deepEqual(steps.map(actionOf), [
      `write ${KEY}`,
      `write ${CONF}`,
      'enable and start ringfs-mount@store.service',
      `write ${RECORD}`,
    ]);
    assert.ok(steps[1]?.kind === 'file' && steps[1].text.includes(`\nOPTIONS=key=${KEY},bg,ro\n`));
  });

  it('leaves without a change to the files of the machine', () => {
    const machine = machineWith([CONF!, KEY!, serverFile(), DATA_DROP_IN, configPath('client.key')]);
    const steps = planLeave(machine, {
      record: { ...record, state: 'leaving', keyFile: KEY, leftFolder: 'left-1' },
      mounts: [{ file: CONF!, mountPoint: undefined }],
      serverAnswers: false,
    });
    const touched = steps.map((step) => ('path' in step ? step.path : actionOf(step)));
    assert.deepEqual([...new Set(touched)], [RECORD, 'revoke the key of ws-store', CONF, KEY, '/store']);
  });
});
