import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { healthyText, serverOfDisk } from '../../../src/admin/health/disks.ts';
import { disksIn, withDisks } from '../../../src/setup/disk-settings.ts';
import { escapedPath } from '../../../src/setup/layout.ts';
import type { MachineView } from '../../../src/setup/machine-view.ts';
import { planDiskDropIn } from '../../../src/setup/plan-member.ts';

describe('the disks in the settings of a server', () => {
  it('are added, and comments and other values stay', () => {
    const text = '# mine\nid: 007\nrejoin: yes # for now\nlisten: "[::]:7400"\n';
    assert.equal(withDisks(Buffer.from(text), ['/a', '/b: #c']), `${text}disk: [/a, "/b: #c"]\n`);
  });

  it('are found and replaced in each spelling', () => {
    for (const text of ['disk: /a,b/\n', 'disk:\n  - /a\n  - /b\n', '{"id": "s", "disk": ["/a", "/b"]}']) {
      const old = Buffer.from(text);
      assert.deepEqual(disksIn(Buffer.from(withDisks(old, [...disksIn(old), '/c']))), ['/a', '/b', '/c']);
    }
  });
});

describe('the service of a server with a further disk', () => {
  it('names a mount as systemd-escape does', () => {
    assert.deepEqual(['/', '/mnt/d-1', '/.a/b.c ü'].map(escapedPath), [
      '-',
      'mnt-d\\x2d1',
      '\\x2ea-b.c\\x20\\xc3\\xbc',
    ]);
  });

  it('waits for the mount, and does not require it', () => {
    const machine = { hasSystemd: true, diskOf: () => '/mnt/d1', entry: () => undefined };
    const [step] = planDiskDropIn(machine as unknown as MachineView, '/mnt/d1/ringfs').steps;
    assert.deepEqual(step?.kind === 'file' && step.text.match(/^\w+=.*$/gm), [
      'Wants=mnt-d1.mount',
      'After=mnt-d1.mount',
      'ReadWritePaths=-/mnt/d1',
    ]);
  });
});

describe('a disk in the status', () => {
  it('belongs to the server at its host, also after a move or without a process of that server', () => {
    const nodes = [
      { id: 'a', address: 'h1:1', domain: 'a' },
      { id: 'a-00ff00', address: 'h1:2', domain: 'rack' },
      { id: 'b-00ff01', address: 'h1:3', domain: 'a' },
      { id: 'c-00ff02', address: 'h2:2', domain: 'c' },
      { id: 'node-123456', address: 'h3:1', domain: 'rack' },
      { id: 'a-123456', address: 'h1:9', domain: null },
    ];
    const servers = nodes.map((node) => serverOfDisk(node, nodes));
    assert.deepEqual(servers, [undefined, 'a', 'a', 'c', undefined, undefined]);
  });

  it('is no server, and its failure makes its server unhealthy', () => {
    const text = (health: string): string =>
      healthyText([
        { id: 'a', health: 'ok' },
        { id: 'a-1', health, diskOf: 'a' },
        { id: 'c-1', health: 'ok', diskOf: 'c' },
        { id: 'c-2', health: 'ok', diskOf: 'c' },
      ]);
    assert.deepEqual([text('ok'), text('down')], ['2 of 2 servers healthy', '1 of 2 servers healthy']);
  });
});
