import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parse } from 'yaml';
import { parseAdvertised, parseDirectory } from '../../../src/cli/definitions/setup.ts';
import { withServers } from '../../../src/daemon/mount/start/servers.ts';
import {
  defaultDeviceOf,
  fleetingAddressesOf,
  lastingFor,
  type Network,
  rankAddresses,
} from '../../../src/setup/address.ts';
import { dataDropInText, serverText, unitText } from '../../../src/setup/file-texts.ts';
import { checkEncryption } from '../../../src/setup/init.ts';
import type { Installation } from '../../../src/setup/installation.ts';
import { invitationIn } from '../../../src/setup/invitation-input.ts';
import { COMMAND, DATA_DROP_IN, HELPERS, serverFile } from '../../../src/setup/layout.ts';
import type { Entry, MachineView } from '../../../src/setup/machine-view.ts';
import { planDataDropIn, planMember } from '../../../src/setup/plan-member.ts';
import { type Plan, planProgram } from '../../../src/setup/plan-program.ts';
import type { MachineRecord } from '../../../src/setup/record.ts';
import { actionOf, type Step } from '../../../src/setup/steps.ts';

const machineWith = (entries: Record<string, Entry>): MachineView => ({
  hasSystemd: true,
  entry: (path) => entries[path],
  diskOf: () => '/',
  canWrite: () => true,
  serviceUser: () => ({ uid: 900, gid: 900 }),
  isEnabled: () => false,
  isActive: () => false,
});
const link = (target: string, real: string | undefined = target): Entry => ({ kind: 'link', target, real });

describe('the address of a first server', () => {
  const best = (devices: Record<string, string>, more: Partial<Network> = {}): string | undefined => {
    const addresses = Object.entries(devices).map(([device, address]) => ({ device, address }));
    return rankAddresses({
      addresses,
      named: ['127.0.1.1'],
      fleeting: [],
      defaultDevice: undefined,
      ...more,
    })[0]?.address;
  };

  it('is never that of a bridge for containers, or of a link alone', () => {
    const local = {
      docker0: '172.17.0.1',
      'br-0123456789ab': '172.18.0.1',
      virbr0: '192.168.122.1',
      eth1: 'fe80::1',
    };
    assert.equal(best(local), undefined);
    assert.equal(best({ ...local, br0: '10.0.0.1' }), '10.0.0.1');
  });

  it('is that of the host name, else that of the default route, and IPv4 if there is one', () => {
    const two = { eth0: '10.0.0.1', eth1: '10.1.0.1' };
    assert.equal(best(two, { defaultDevice: 'eth1' }), '10.1.0.1');
    assert.equal(best(two, { defaultDevice: 'eth1', named: ['10.0.0.1'] }), '10.0.0.1');
    assert.equal(best({ eth0: 'fd00::1', eth1: '10.1.0.1' }, { defaultDevice: 'eth0' }), '10.1.0.1');
    assert.equal(best({ eth0: 'fd00::1' }), 'fd00::1');
  });

  it('is not the one that all guests of VirtualBox share', () => {
    assert.equal(
      best({ eth0: '10.0.2.15', eth1: '192.168.56.2' }, { defaultDevice: 'eth0' }),
      '192.168.56.2',
    );
  });

  it('is a temporary one only if the machine has no other', () => {
    const [temporary, fleeting] = ['2001:db8::a', ['2001:db8::a']];
    const more = { fleeting, named: [temporary], defaultDevice: 'eth0' };
    assert.equal(best({ eth0: temporary, eth1: 'fd00::1' }, more), 'fd00::1');
    assert.equal(best({ eth0: temporary }, more), temporary);
  });

  it('follows the default route with the lowest metric', () => {
    const row = (device: string, metric: number, mask: string): string =>
      `${device}\t00000000\t0100000A\t0003\t0\t0\t${metric}\t${mask}\t0\t0\t0`;
    const routes = [row('tun0', 0, '00000080'), row('wlan0', 600, '00000000'), row('eth0', 100, '00000000')];
    assert.equal(defaultDeviceOf(routes.join('\n')), 'eth0');
  });
});

describe('an IPv6 address that ends soon', () => {
  it('is told by the flags of the kernel', () => {
    const row = (last: string, flags: string): string =>
      `20010db80000000000000000000000${last} 102 40 00 ${flags}     eth0`;
    const table = [row('0a', '01'), row('0b', '80'), row('0c', '20'), row('0d', '00'), ''].join('\n');
    assert.deepEqual(fleetingAddressesOf(table), ['2001:db8::a', '2001:db8::c']);
  });

  it('gives way, for a joining server, to a lasting one of its device and prefix', () => {
    const source = '2001:db8::a';
    const chosen = (...others: string[]): string => {
      const own = [source, 'fe80::1', '10.0.0.1', ...others].map((address) => ({ device: 'eth0', address }));
      const addresses = [{ device: 'eth1', address: '2001:db8::99' }, ...own];
      return lastingFor(source, { addresses, named: [], fleeting: [source], defaultDevice: undefined });
    };
    assert.deepEqual(
      [chosen('fd00::1', '2001:db8::1'), chosen('fd00::1'), chosen()],
      ['2001:db8::1', 'fd00::1', source],
    );
  });
});

describe('the arguments of the setup', () => {
  it('take an address with or without its port', () => {
    const given = ['host1', 'host1:7500', 'fd00::1', '[fd00::1]', '[fd00::1]:7500'];
    assert.deepEqual(given.map(parseAdvertised), [
      'host1:7400',
      'host1:7500',
      '[fd00::1]:7400',
      '[fd00::1]:7400',
      '[fd00::1]:7500',
    ]);
    for (const bad of ['', '0.0.0.0', '::', 'host1:0', 'a b', ':7400']) {
      assert.throws(() => parseAdvertised(bad), bad);
    }
  });

  it('refuse a directory that would add a line to a file', () => {
    for (const bad of ['', '/mnt/a\nOPTIONS=x', '/mnt/a\r']) assert.throws(() => parseDirectory(bad));
  });

  it('find the invitation in a pasted line', () => {
    for (const line of [
      'rfi1-x\n',
      '# note\n sudo ringfs join rfi1-x /mnt/ringfs',
      '/opt/ringfs/ringfs join rfi1-x',
    ]) {
      assert.equal(invitationIn(line), 'rfi1-x');
    }
  });
});

describe('the plan for the program', () => {
  const [UNIT, PACKAGED] = ['/etc/systemd/system/a.service', '[Service]\nExecStart=/usr/bin/ringfs server\n'];
  const npm: Installation = {
    source: '/usr/lib/node_modules/ringfs',
    folder: '/usr/lib/node_modules/ringfs',
    isPackage: false,
    searchPath: undefined,
    units: { 'a.service': PACKAGED },
  };
  const linked = {
    [COMMAND]: link('../lib/node_modules/ringfs/ringfs', `${npm.folder}/ringfs`),
    ...Object.fromEntries(HELPERS.map((helper) => [helper, link(COMMAND, `${npm.folder}/ringfs`)])),
  };
  const actions = (entries: Record<string, Entry>, installation = npm, upgrades = false): string[] =>
    planProgram(machineWith(entries), installation, upgrades).steps.map(actionOf);

  it('has no step for the Debian package, unless an earlier archive would hide it', () => {
    const deb = { ...npm, source: '/usr/lib/ringfs', folder: '/usr/lib/ringfs', isPackage: true };
    assert.deepEqual(actions({}, deb), []);
    assert.equal(actions(linked, deb, true)[0], `link ${COMMAND} to /usr/lib/ringfs/ringfs`);
  });

  it('renews a unit of an earlier release, and keeps one that was edited or masked', () => {
    const old = unitText(`${PACKAGED}Nice=1\n`, undefined);
    assert.deepEqual(actions({ ...linked, [UNIT]: { kind: 'file', text: old } }), [`write ${UNIT}`]);
    assert.deepEqual(actions({ ...linked, [UNIT]: { kind: 'file', text: `${old}Nice=2\n` } }), []);
    assert.deepEqual(actions({ ...linked, [UNIT]: link('/dev/null') }), []);
  });

  it('writes a generator as a program, and renews it unless it was edited', () => {
    const file = '/etc/systemd/system-generators/a-generator';
    const planned = (script: string, text?: string): readonly Step[] => {
      const entries = { ...linked, ...(text !== undefined && { [file]: { kind: 'file', text } as const }) };
      return planProgram(machineWith(entries), { ...npm, units: { 'a-generator': script } }, true).steps;
    };
    const [first] = planned('#!/bin/sh\nold\n');
    assert.ok(first?.kind === 'file');
    assert.deepEqual([first.path, first.mode, first.text.split('\n')[0]], [file, 0o755, '#!/bin/sh']);
    assert.equal(planned('#!/bin/sh\nnew\n', first.text).length, 1);
    assert.equal(planned('#!/bin/sh\nnew\n', first.text.replace('/sh', '/bash')).length, 0);
  });

  const withReadOnly = (folders: RegExp, entries: Record<string, Entry> = {}): Plan =>
    planProgram({ ...machineWith(entries), canWrite: (path) => !folders.test(path) }, npm, false);

  it('leaves out the helpers where /sbin is read-only, and says so once', () => {
    const { steps, notes } = withReadOnly(/^\/sbin/);
    assert.deepEqual(steps.map(actionOf), [`link ${COMMAND} to ${npm.folder}/ringfs`, `write ${UNIT}`]);
    assert.match(notes.join('\n'), /^\/sbin is read-only.*$/);
  });

  it('puts the command below /opt where /usr/local is read-only too', () => {
    const [command, unit] = withReadOnly(/^\/(sbin|usr)/).steps;
    assert.deepEqual(command, { kind: 'link', path: '/opt/bin/ringfs', target: `${npm.folder}/ringfs` });
    assert.match(unit?.kind === 'file' ? unit.text : '', /^ExecStart=\/opt\/bin\/ringfs server$/m);
  });

  it('needs only /etc if the image of the system has the program, and else names that way', () => {
    const { steps, notes } = withReadOnly(/^\/(?!etc)/, linked);
    assert.deepEqual([steps.map(actionOf), notes], [[`write ${UNIT}`], []]);
    assert.throws(() => withReadOnly(/^\/(?!etc)/), { hint: /ringfs install while you build the image/ });
  });

  it('gives units the command and the Node.js of the installation', () => {
    assert.match(
      unitText(PACKAGED, '/opt/my 100%/bin:/bin'),
      /^\[Service\]\nEnvironment="PATH=\/opt\/my 100%%\/bin:\/bin"\nExecStart=\/usr\/local\/bin\/ringfs server$/m,
    );
  });

  it('never replaces a script in the place of the command, and mends a link that leads nowhere', () => {
    assert.throws(() => actions({ [COMMAND]: { kind: 'file', text: '#!/bin/sh' } }, npm, true), /no link/);
    const dangling: Entry = { kind: 'link', target: '/ringfs/mount.ringfs', real: undefined };
    assert.equal(
      actions({ ...linked, '/sbin/mount.ringfs': dangling })[0],
      `link /sbin/mount.ringfs to ${COMMAND}`,
    );
  });
});

describe('the sandbox of a server with another data directory', () => {
  const writable = (data: string, disk: string, entries: Record<string, Entry> = {}): string | undefined => {
    const [step] = planDataDropIn({ ...machineWith(entries), diskOf: () => disk }, data).steps;
    return step?.kind === 'file' ? /^ReadWritePaths=(.*)$/m.exec(step.text)?.[1] : undefined;
  };

  it('opens the mount point of a data disk, but not a disk of the system', () => {
    assert.equal(writable('/srv/disk/ringfs', '/srv/disk'), '/srv/disk');
    assert.equal(writable('/srv/ringfs', '/'), '/srv/ringfs');
    assert.equal(writable('/var/ringfs', '/var'), '/var/ringfs');
  });

  it('is renewed if it names only the directory', () => {
    const text = dataDropInText('/srv/disk/ringfs', '/srv/disk/ringfs');
    assert.equal(
      writable('/srv/disk/ringfs', '/srv/disk', { [DATA_DROP_IN]: { kind: 'file', text } }),
      '/srv/disk',
    );
  });
});

describe('the settings of a reinstalled server', () => {
  const server = { advertise: '[fd00::2]:7400', data: '/srv/a: #b', roles: ['meta', 'block'], rejoin: true };
  const servers = ['[fd00::1]:7400', server.advertise];
  const record: MachineRecord = {
    state: 'admitted',
    command: 'join',
    role: 'server',
    name: '007',
    servers,
    server,
    key: 'k',
  };

  it('have rejoin until the cluster has taken it', () => {
    const { steps } = planMember(machineWith({}), record, { serverAnswers: false, mountPoint: 'missing' });
    const seen = steps.flatMap((step) => {
      if (step.kind === 'cluster') return [step.task];
      return step.kind === 'file' && step.path === serverFile() ? [String(parse(step.text).rejoin)] : [];
    });
    assert.deepEqual(seen, ['yes', 'enrol', 'undefined']);
  });

  it('keep each value as text', () => {
    const { id, listen, data, join } = parse(serverText(record, server));
    assert.deepEqual([id, listen, data, join], ['007', '[::]:7400', server.data, servers[0]]);
  });
});

describe('a repeated init', () => {
  it('refuses --encrypt for a cluster that has begun without it', () => {
    const plain: MachineRecord = { state: 'member', command: 'init', role: 'server', name: 'a', servers: [] };
    assert.throws(() => checkEncryption(plain, { encrypt: true }), /without encryption/);
    checkEncryption(plain, {});
    for (const flags of [{}, { encrypt: true }]) checkEncryption({ ...plain, encrypts: true }, flags);
  });
});

describe('the servers in the file of a mount service', () => {
  const file = (servers: string): string => `# mine\nSERVERS=${servers}\nDIRECTORY=/m\nFOLLOW_SERVERS=yes\n`;

  it('get new servers, and the rest of the file stays', () => {
    assert.equal(withServers(file('a:1:/home'), ['b:1', 'a:1'])?.text, file('b:1,a:1:/home'));
  });

  it('keep an address that was written for the next reload', () => {
    const known = ['10.0.0.1:1', '10.0.0.2:1'];
    const text = withServers(
      file('10.0.0.20:1,10.0.0.2:1,10.0.0.9:1'),
      known,
      new Set([...known, '10.0.0.9:1']),
    )?.text;
    assert.equal(text, file('10.0.0.1:1,10.0.0.2:1,10.0.0.20:1'));
  });

  it('keep their host names', () => {
    const known = ['10.0.0.1:1', '10.0.0.2:1'];
    const text = withServers(file('host1:1,10.0.0.1:1,10.0.0.9:1,[fd00::9]:1'), known)?.text;
    assert.equal(text, file('10.0.0.1:1,10.0.0.2:1,host1:1'));
  });

  it('stay without news, without the switch, and after a change to another cluster', () => {
    assert.equal(withServers(file('a:1,b:1'), ['b:1', 'a:1']), undefined);
    assert.equal(withServers(file('a:1').replace('=yes', '=no'), ['b:1', 'a:1']), undefined);
    assert.equal(withServers(file('x:1'), ['b:1', 'a:1']), undefined);
  });
});
