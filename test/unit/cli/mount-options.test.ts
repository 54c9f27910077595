import assert from 'node:assert/strict';
import { homedir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { splitSource } from '../../../mount/source.ts';
import { wantsKeeper } from '../../../src/cli/keeper-entry.ts';
import { switchedOff } from '../../../src/client/meta/mechanisms.ts';
import { commonOptions, conflictsWith } from '../../../src/daemon/mount/options/compare.ts';
import {
  droppedPromises,
  fromMountProgram,
  isHard,
  parseMountOptions,
  squashOf,
} from '../../../src/daemon/mount/options/parse.ts';
import {
  changedFixedOptions,
  type MountSettings,
  mountRequest,
  optionsOf,
  withFlags,
} from '../../../src/daemon/mount/start/settings.ts';
import { cliError } from '../../support/cli/cli-errors.ts';

const DEFAULTS = {
  driver: 'auto',
  memoryBytes: undefined,
  cacheBytes: undefined,
  cacheDirectory: undefined,
  cacheDirectoryBytes: 20 * 2 ** 30,
  blockThreads: undefined,
  timeoutMs: 30_000,
  allowOther: true,
  readOnly: false,
  noSuid: true,
  noDev: true,
  noExec: false,
  noAtime: false,
  shareCache: true,
  remount: false,
  hold: false,
  intentLog: true,
  locks: 'cluster',
  followers: 'on',
  durable: 'auto',
  fuseblk: 'auto',
  at: undefined,
  snapshotDirectory: '.snapshots',
  key: undefined,
  log: undefined,
  logLevel: 'info',
  logFormat: 'auto',
  metricsListen: undefined,
  hard: undefined,
  background: false,
  rootSquash: undefined,
  allSquash: undefined,
  anonUid: undefined,
  anonGid: undefined,
  file_delegations: 'on',
  time_slices: 'on',
  downgrades: 'on',
  shared_files: 'on',
};

describe('mount options', () => {
  it('have defaults', () => assert.deepEqual(parseMountOptions(''), DEFAULTS));

  it('make the mount of a snapshot read-only, separate, and private unless they say otherwise', () => {
    const { at, readOnly, shareCache, allowOther } = parseMountOptions('at=daily,rw,sharecache');
    assert.deepEqual([at, readOnly, shareCache, allowOther], ['daily', true, false, false]);
    assert.equal(parseMountOptions('allow_other,at=daily').allowOther, true);
    assert.equal(parseMountOptions('nosnapdir').snapshotDirectory, undefined);
    assert.throws(() => parseMountOptions('snapdir=a/b'), /without a slash/);
  });

  it('are all read', () => {
    const text =
      'hard,bg,driver=devfuse,cache=1G,cache-dir=cache/dir,cache-size=5G,block-threads=0,timeout=5,noallow_other,ro,suid,dev,noexec,noatime,nosharecache,remount,hold,locks=local,followers=off,durable=always,fuseblk=off,snapdir=old,key=a/b.key,log=a/b.log,log_level=debug,log_format=json,metrics_listen=[::1]:7480';
    assert.deepEqual(parseMountOptions(text), {
      ...DEFAULTS,
      hard: true,
      background: true,
      driver: 'devfuse',
      cacheBytes: 1 << 30,
      cacheDirectory: path.resolve('cache/dir'),
      cacheDirectoryBytes: 5 * 2 ** 30,
      blockThreads: 0,
      timeoutMs: 5000,
      allowOther: false,
      readOnly: true,
      noSuid: false,
      noDev: false,
      noExec: true,
      noAtime: true,
      shareCache: false,
      remount: true,
      hold: true,
      intentLog: true,
      locks: 'local',
      followers: 'off',
      durable: 'always',
      fuseblk: 'off',
      at: undefined,
      snapshotDirectory: 'old',
      key: path.resolve('a/b.key'),
      log: path.resolve('a/b.log'),
      logLevel: 'debug',
      logFormat: 'json',
      metricsListen: '[::1]:7480',
    });
  });

  it('may include the options of fstab(5) for every file system', () => {
    const text =
      'defaults,rw,exec,auto,noauto,nouser,dirsync,lazytime,X-mount.mkdir,noatime,nodiratime,relatime,_netdev,x-systemd.automount,x-foo=bar,comment=mine,,nofail';
    assert.deepEqual(parseMountOptions(text), DEFAULTS);
  });

  it('take - and _ alike, units, ~, and the line end of Windows', () => {
    const usual = `cache-dir=${homedir()}/c,log_level=debug,timeout=90,followers=off,noallow_other,ro`;
    const typed = 'cache_dir=~/c, log-level=DEBUG,timeout=1m30s\r,followers=false,noallow-other,ro\r';
    assert.deepEqual(parseMountOptions(typed), parseMountOptions(usual));
  });

  it('turn each mechanism of write-behind off by itself, and take only on or off', () => {
    for (const name of ['file_delegations', 'time_slices', 'downgrades', 'shared_files']) {
      assert.deepEqual(switchedOff(parseMountOptions(`${name}=off`)), [name]);
      assert.deepEqual(switchedOff(parseMountOptions(`${name}=off,${name}=on`)), []);
      assert.throws(() => parseMountOptions(`${name}=some`), new RegExp(`mount option ${name}.*on.*off`));
      assert.throws(() => parseMountOptions(name), /needs a value/);
    }
  });

  it('take the last of several values', () => {
    assert.equal(parseMountOptions('timeout=5,timeout=6').timeoutMs, 6000);
    assert.deepEqual(parseMountOptions('hard,bg,soft,fg'), { ...DEFAULTS, hard: false });
    assert.equal(parseMountOptions('noallow_other,allow_other').allowOther, true);
  });

  it('make a mount hard, unless they ask for a time limit or for a driver without signals', () => {
    const hard = ['', 'defaults', 'bg', 'hard,timeout=5', 'timeout=5,hard', 'soft,hard'];
    const soft = ['soft', 'timeout=30', 'timeout=5,defaults', 'hard,timeout=5,soft', 'driver=fuse-native'];
    assert.deepEqual(
      [...hard, ...soft].filter((text) => isHard(parseMountOptions(text))),
      hard,
    );
  });

  it('have the meaning of mount(8)', () => {
    assert.deepEqual(parseMountOptions('ro,user'), { ...DEFAULTS, readOnly: true, noExec: true });
    assert.deepEqual(parseMountOptions('users,exec,suid'), { ...DEFAULTS, noSuid: false });
    assert.deepEqual(parseMountOptions('suid,dev,owner'), DEFAULTS);
    assert.deepEqual(parseMountOptions('rw,allow_suid,allow_dev'), parseMountOptions('suid,dev'));
    assert.deepEqual(parseMountOptions('ro,suid,dev,noexec,defaults'), DEFAULTS);
  });

  it('that are unknown are ignored with sloppy and remount', () => {
    assert.deepEqual(parseMountOptions('vers=3,fast,sloppy'), DEFAULTS);
    assert.deepEqual(parseMountOptions('user_id=0,remount'), { ...DEFAULTS, remount: true });
  });

  for (const [text, pattern] of [
    ['readonly', /unknown mount option 'readonly'[\s\S]*cache/],
    ['cache-szie=1G', /did you mean cache-size\?$/],
    ['sync', /sync is not supported[\s\S]*durable=always/],
    ['async=no', /async takes no value/],
    ['ro=1', /ro takes no value/],
    ['user=me', /user takes no value/],
    ['nosnapdir=x', /nosnapdir takes no value/],
    ['snapdir', /snapdir needs a value/],
    ['constructor', /unknown mount option 'constructor'/],
    ['__proto__=1', /unknown mount option '__proto__'/],
    ['driver=floppy', /driver.*'floppy'.*devfuse/],
    ['driver', /driver needs a value/],
    ['log=', /log needs a value/],
    ['cache=much', /cache.*'much'/],
    ['cache=99999999T', /cache.*too large/],
    ['timeout=0', /timeout.*'0'/],
    ['timeout=1.5', /timeout.*'1\.5'/],
    ['timeout=1e2', /timeout.*'1e2'/],
    ['log_level=loud', /log_level.*'loud'/],
    ['allow_other=no', /allow_other takes no value/],
  ] as const) {
    it(`refuse ${text}`, () => assert.throws(() => parseMountOptions(text), cliError(pattern, 2)));
  }
});

describe('the options of NFS', () => {
  const NEEDLESS = `nfsvers=3 vers=4.2 v4.1 minorversion=1 intr nointr rsize=8192 wsize=32k ac acregmin=0
    acregmax=9 acdirmin=0 acdirmax=9 actimeo=0 nconnect=4 max_connect=2 rdirplus nordirplus sec=sys resvport
    noresvport lookupcache=none nofsc proto=tcp tcp mountport=635 mountproto=udp mounthost=a mountvers=3
    namlen=255 lock cto nocto acl local_lock=none clientaddr=10.0.0.1 addr=fd00::1 migration nomigration
    nosoftreval xprtsec=none trunkdiscovery noalignwrite write=lazy`.split(/\s+/);
  const REFUSED = `timeo=14 retrans=2 retry=5 softerr softreval sec=krb5 sec=sys:krb5p sec=none xprtsec=tls
    proto=udp udp rdma port=2049 nolock local_lock=flock noac noacl fsc sync write=wait context=x`.split(
    /\s+/,
  );

  it('mount if they only tune NFS, or ask for what holds anyway', () => {
    assert.deepEqual(parseMountOptions(NEEDLESS.join(',')), DEFAULTS);
  });

  it('are refused with advice if they promise safety or change the meaning', () => {
    for (const word of REFUSED) {
      assert.throws(() => parseMountOptions(word), { message: `mount option ${word} is not supported` });
    }
    assert.throws(() => parseMountOptions('soft,timeo=14'), { hint: /tenths.*timeout=SECONDS/ });
  });

  it('hide no slip in an option of RingFS', () => {
    assert.throws(() => parseMountOptions('lock=local'), { hint: /did you mean locks/ });
  });

  it('get one message, together with all other bad words', () => {
    assert.throws(() => parseMountOptions('rsize=8192,bg,timeo=14,colour,cache=much,sec=krb5,timeo=14'), {
      message: '4 mount options are refused: timeo=14, colour, cache=much, sec=krb5',
      hint: /^.*tenths.*\n.*'colour'\n.*'much'.*\n.*Kerberos.*\n.*--help$/,
      exitCode: 2,
    });
  });

  it('get a warning if sloppy drops them', () => {
    assert.match(droppedPromises('sloppy,vers=3,fast,sec=krb5').join('\n'), /^.*sec=krb5 is ignored.*$/);
  });
});

describe('the options that mount(8) passes on', () => {
  const flags = (text: string): boolean[] => {
    const { noSuid, noDev } = parseMountOptions(fromMountProgram(text));
    return [noSuid, noDev];
  };

  it('let nosuid and nodev win in any order and spelling', () => {
    assert.deepEqual(flags(',rw,allow_suid,allow_dev'), [false, false]);
    assert.deepEqual(flags(',rw,nosuid,allow_suid,allow_dev'), [true, false]);
    assert.deepEqual(flags(',rw,nodev,allow-suid,ALLOW_DEV'), [false, true]);
  });

  it('keep the flags in force in a remount from the mount table', () => {
    assert.deepEqual(flags(',ro,nodev,remount,user_id=0'), [false, true]);
    assert.deepEqual(flags(',ro,remount'), [true, true]);
  });
});

describe('options of a running mount', () => {
  const bare = { source: 'h:1', addresses: ['h:1'], mountPoint: '/m', options: '' };
  const settings = (options: string): MountSettings => withFlags(bare, { options });

  it('keep their paths in another working directory', () => {
    const stored = JSON.parse(JSON.stringify(settings('key=k,log=l,cache-dir=c'))) as MountSettings;
    const { key, log, cacheDirectory } = optionsOf({
      ...withFlags(stored, { options: 'cache=1G' }),
      options: '',
    });
    assert.deepEqual(
      [key, log, cacheDirectory],
      ['k', 'l', 'c'].map((name) => path.resolve(name)),
    );
  });

  for (const [old, wanted, ofFirst, ofSecond] of [
    ['', 'cache=1G,hard,timeout=5,log=l,bg,hold,driver=devfuse,no_root_squash', '', ''],
    ['root_squash,all_squash', 'all_squash', '', ''],
    ['', 'soft', '', 'hard'],
    ['', 'timeout=5', '', 'hard'],
    ['', 'ro,fuseblk=off,nosnapdir', 'fuseblk,ro,snapdir', ''],
    ['time_slices=off,async', 'durable=always', 'time_slices', 'durable,time_slices'],
    ['', 'async', '', ''],
    ['all_squash', 'all_squash,anonuid=7,driver=fuse-native', 'driver,anonuid', 'hard,driver,anonuid'],
  ] as const) {
    it(`are compared in a replacement of '${old}' by '${wanted}'`, () => {
      const changed = (isShared: boolean): string =>
        changedFixedOptions(settings(old), settings(wanted), isShared).join(',');
      assert.deepEqual([changed(false), changed(true)], [ofFirst, ofSecond]);
    });
  }

  it('are compared with those of a second mount point', () => {
    const old = {
      clusterId: 'c',
      allowOther: true,
      locks: 'local',
      durable: 'fsync',
      hard: false,
      downgrades: 'off',
    };
    assert.deepEqual(conflictsWith(old, parseMountOptions('locks=local,downgrades=off,ro,cache=1G')), []);
    assert.deepEqual(conflictsWith(old, parseMountOptions('hard')), [
      'soft',
      'locks=local',
      'downgrades=off',
    ]);
    const { allowOther, locks, durable, ...added } = commonOptions(parseMountOptions('async'));
    assert.deepEqual([allowOther, locks, durable], [true, 'cluster', 'fsync']);
    assert.deepEqual(conflictsWith({ clusterId: 'c', ...added }, parseMountOptions('')), []);
    assert.deepEqual(conflictsWith({ clusterId: 'c', ...added }, parseMountOptions('timeout=9')), ['hard']);
  });

  it('give a second mount point with the defaults only what is safe', () => {
    const conflicts = (durable: string, hearsSync: boolean, wanted: string, hard = true): string => {
      const mode = { name: 'synchronous', reason: '', hearsSync } as const;
      const served = { clusterId: 'c', durable, hard, mode };
      return conflictsWith(served, parseMountOptions(wanted)).join(',');
    };
    const accepted = [
      conflicts('fsync', true, ''),
      conflicts('always', true, ''),
      conflicts('always', false, ''),
    ];
    assert.deepEqual([...accepted, conflicts('fsync', false, 'async')], ['', '', '', '']);
    assert.equal(conflicts('fsync', false, '', false), 'soft,async');
    assert.equal(conflicts('fsync', true, 'durable=always'), 'async');
    assert.equal(conflicts('always', false, 'async'), 'durable=always');
  });
});

it('a keeper starts for a mount in the foreground that can have an intent log', () => {
  const wanted = [
    'mount h:1 d -f',
    '--key k mount --foreground d',
    'mount -fo ro d',
    'mount -f d -o nointentlog,intentlog',
    'mount -f d -o nointentlog,intent_log',
    'mount -f d -o driver=fuse-native -o Driver=AUTO',
    'mount -f nointentlog',
    'mount -f d --replace -o nointentlog',
  ];
  const others = [
    'mount h:1 d',
    'umount -f d',
    'mount d -o -f',
    'mount -f d -o ro,nointentlog',
    'mount -fono-intent-log d',
    'mount -f d --options driver=fuse-native',
    'mount -f d --options=driver=Fuse-Native',
    'mount -f d -o driver=floppy',
  ];
  assert.deepEqual(
    [...wanted, ...others].filter((line) => wantsKeeper(line.split(' '))),
    wanted,
  );
});

describe('squash options', () => {
  const squash = (text: string) => squashOf(parseMountOptions(text));

  it('combine as in exports(5)', () => {
    assert.deepEqual(squash('root_squash'), { users: 'root', uid: 65_534, gid: 65_534 });
    assert.deepEqual(squash('all_squash,no_root_squash,anonuid=0,anongid=7'), {
      users: 'all',
      uid: 0,
      gid: 7,
    });
    assert.equal(squash('root_squash,all_squash,no_all_squash')?.users, 'root');
    assert.equal(squash('root_squash,anonuid=7,no_root_squash'), undefined);
  });

  it('are refused if they are invalid, or would protect nothing', () => {
    assert.throws(() => squash('anonuid=7'), /no effect alone/);
    assert.throws(() => squash('all_squash,dev'), /devices/);
    for (const id of ['-1', 'nobody', '4294967295']) {
      assert.throws(() => squash(`all_squash,anongid=${id}`), /anongid/);
    }
  });
});

describe('the source of a mount', () => {
  it('has a directory of any characters after the last server', async () => {
    const source = 'a:1,[::1]:2:/x y,b:3:/z';
    assert.deepEqual((await mountRequest([source, 'mnt'], {})).addresses, ['a:1', '[::1]:2']);
    assert.equal(splitSource(source).directory, '/x y,b:3:/z');
  });

  it('is refused without its colon, with .., or without a mount point', async () => {
    for (const source of ['a:1/x', 'a:1:/x/../y']) {
      await assert.rejects(mountRequest([source, 'mnt'], {}), /invalid source/);
    }
    await assert.rejects(mountRequest(['a:1:/x', undefined], {}), /missing required argument/);
  });
});
