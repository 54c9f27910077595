import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { gatewayOptionsOf } from '../../../../src/daemon/gateway/gateway-options.ts';
import { upOptions, withHttpPort } from '../../../../src/daemon/local-cluster/up-options.ts';
import { optionsOf } from '../../../../src/daemon/server/run-server.ts';
import type { KeyRing } from '../../../../src/io/tls/key-ring.ts';
import { refusedLine, serverValues, upFlags } from '../../../support/cli/command-line.ts';

const PROTOCOLS = ['--s3-listen=127.0.0.1:9000', '--redis-listen=localhost:6379'];

const aloneWith = (...args: string[]): ReturnType<typeof gatewayOptionsOf> =>
  gatewayOptionsOf(serverValues(['--id=g1', '--roles=gateway', '--servers=h1:1', ...args]), '1', undefined);

const KEYS = { clusterKey: {} } as KeyRing;

const withKey = (...args: string[]): ReturnType<typeof gatewayOptionsOf> =>
  gatewayOptionsOf(
    serverValues(['--id=g1', '--roles=gateway', '--servers=h1:1', ...args]),
    '1',
    undefined,
    KEYS,
  );

describe('the settings of a gateway', () => {
  let dir = '';
  before(() => {
    dir = mkdtempSync(path.join(tmpdir(), 'ringfs-gateway-'));
  });
  after(() => rmSync(dir, { recursive: true }));

  it('alone: it needs --servers, and listens on this machine only', () => {
    const values = serverValues(['--id', 'g1', '--roles', 'gateway', '--servers', 'h1:1,h2:2']);
    const options = gatewayOptionsOf(values, '1', undefined);
    assert.deepEqual(
      [options?.addresses, options?.listen, options?.uid, options?.gid, options?.alone],
      [['h1:1', 'h2:2'], '127.0.0.1:8080', 0, 0, true],
    );
  });

  it('beside a server: it contacts that server first, then the others of its cluster', async () => {
    const server = ['--id', 's2', '--listen', 'h2:1', '--data', dir];
    const values = serverValues([...server, '--roles=meta,block,gateway', '--peers=s1=h1:1,s2=h2:1'], {
      RINGFS_HTTP_LISTEN: '0.0.0.0:80',
      RINGFS_INSECURE: 'yes',
    });
    const options = gatewayOptionsOf(values, '1', await optionsOf(values, '1'));
    assert.deepEqual(
      [options?.addresses, options?.listen, options?.alone],
      [['h2:1', 'h1:1'], '0.0.0.0:80', false],
    );
    const blockValues = serverValues([
      ...server,
      '--roles=block,gateway',
      '--peers=s1=h1:1',
      '--cluster-id=c',
    ]);
    const asked = gatewayOptionsOf(blockValues, '1', await optionsOf(blockValues, '1'));
    assert.deepEqual(asked?.addresses, ['h1:1']);
  });

  it('a login needs the key of the cluster, and HTTPS both of its files', () => {
    const gateway = (...args: string[]): ReturnType<typeof gatewayOptionsOf> =>
      gatewayOptionsOf(
        serverValues(['--id=g1', '--roles=gateway', '--servers=h1:1', ...args]),
        '1',
        undefined,
      );
    assert.throws(() => gateway('--http-login'), /--http-login needs the key/);
    assert.throws(() => gateway('--http-listen=0.0.0.0:80'), /other machines.*no login/);
    assert.equal(gateway('--http-listen=0.0.0.0:80', '--insecure')?.listen, '0.0.0.0:80');
    assert.throws(() => gateway('--http-cert=c'), /HTTPS needs a certificate/);
    assert.deepEqual(gateway('--http-cert=c', '--http-key=k')?.certificate, { cert: 'c', key: 'k' });
    assert.equal(gateway()?.tokenKeys, undefined);
  });

  it('each protocol on loopback without a login is guarded, unless a flag opens it', () => {
    const guarded = (...args: string[]): unknown => aloneWith(...PROTOCOLS, ...args)?.guarded;
    assert.deepEqual(guarded(), ['http', 's3', 'redis']);
    assert.deepEqual(guarded('--s3-keys=k'), ['http', 'redis']);
    assert.deepEqual(guarded('--redis-password-file=p', '--http-listen=none'), ['s3']);
    assert.deepEqual(guarded('--local-users=all'), []);
    assert.deepEqual(guarded('--insecure', '--http-listen=0.0.0.0:80'), []);
    assert.deepEqual(guarded('--insecure', '--local-users=7'), ['http', 's3', 'redis']);
    assert.throws(() => guarded('--insecure', '--local-users=7', '--http-listen=0.0.0.0:80'), /cannot guard/);
    assert.deepEqual(aloneWith('--local-users=7,root')?.localUids, [7, 0]);
    for (const wrong of ['', '7,', 'no such user', '--help']) {
      assert.throws(() => aloneWith(`--local-users=${wrong}`), refusedLine(/There is no user/));
    }
  });

  it('no protocol speaks to other machines in the clear, unless --insecure allows it', () => {
    const files = ['--http-cert=c', '--http-key=k'];
    for (const host of ['0.0.0.0', '[::]', '10.0.0.1', 'host1']) {
      const protocols = [
        [`--http-listen=${host}:80`, '--http-login'],
        [`--s3-listen=${host}:9000`, '--s3-keys=k'],
        [`--s3-listen=${host}:9000`, '--http-login'],
        [`--redis-listen=${host}:6379`, '--redis-password-file=p'],
      ];
      for (const args of protocols) {
        assert.throws(() => withKey(...args), /in the clear/);
        assert.equal(withKey(...args, '--insecure')?.certificate, undefined);
        assert.notEqual(withKey(...args, ...files)?.certificate, undefined);
      }
      const all = [...protocols.flat(), ...files];
      assert.deepEqual(withKey(...all)?.tls, { s3: true, redis: true });
      assert.deepEqual(withKey(...all, '--insecure')?.tls, { s3: true, redis: true });
      assert.throws(() => withKey(...all, '--s3-tls=no'), /S3 at .* in the clear/);
      assert.throws(() => withKey(...all, '--redis-tls=no'), /Redis at .* in the clear/);
      assert.deepEqual(withKey(...all, '--s3-tls=no', '--insecure')?.tls, { s3: false, redis: true });
    }
  });

  it('beside a login, --insecure allows clear text and nothing else', () => {
    const proxied = withKey('--insecure', '--http-login', '--http-listen=0.0.0.0:80', ...PROTOCOLS);
    assert.deepEqual([proxied?.tokenKeys, proxied?.guarded], [KEYS, ['redis']]);
    const guarded = (...args: string[]): unknown => aloneWith('--insecure', ...args)?.guarded;
    assert.deepEqual(guarded('--s3-listen=0.0.0.0:9000', '--s3-keys=k'), ['http']);
    assert.deepEqual(guarded('--redis-listen=0.0.0.0:6379', '--redis-password-file=p'), ['http']);
    assert.throws(() => guarded('--s3-listen=0.0.0.0:9000'), /needs access keys/);
    assert.throws(() => guarded('--redis-listen=0.0.0.0:6379'), /there is no password/);
  });

  it('on loopback, S3 and Redis have TLS only if their own switch says so', () => {
    const files = ['--http-cert=c', '--http-key=k'];
    assert.deepEqual(aloneWith(...PROTOCOLS, ...files)?.tls, { s3: false, redis: false });
    assert.deepEqual(aloneWith(...PROTOCOLS, ...files, '--redis-tls')?.tls, { s3: false, redis: true });
    assert.throws(() => aloneWith(...PROTOCOLS, '--s3-tls'), /--s3-tls needs a certificate/);
    assert.throws(() => aloneWith(...files, '--redis-tls'), /--redis-listen is missing/);
  });

  it('ringfs up tells its gateway whom to serve', () => {
    const access = (...args: string[]): unknown =>
      upOptions(upFlags('--data', dir, ...args), () => 'c').access;
    assert.deepEqual(access('--http-port=8080'), []);
    assert.deepEqual(access('--http-port=8080', '--insecure'), ['--local-users', 'all']);
    assert.deepEqual(access('--s3-port=9000', '--local-users=7,8', '--http-login'), [
      '--local-users',
      '7,8',
      '--http-login=yes',
    ]);
    assert.deepEqual(access('--redis-port=6379', '--redis-password-file=/p'), [
      '--redis-password-file',
      '/p',
    ]);
    assert.throws(() => access('--http-port=8080', '--insecure', '--http-login'), /needs keys/);
    assert.throws(() => access('--redis-port=6379', '--http-login'), /is for HTTP and S3/);
    assert.throws(() => access('--redis-password-file=/p'), /is for the key-value store/);
  });

  it('S3: it needs keys, unless only this machine reaches it', () => {
    const optionsFor = (...args: string[]): ReturnType<typeof gatewayOptionsOf> =>
      gatewayOptionsOf(
        serverValues(['--id', 'g1', '--roles', 'gateway', '--servers', 'h1:1', ...args]),
        '1',
        undefined,
      );
    const local = optionsFor('--s3-listen', '127.0.0.1:9000', '--http-listen', 'none');
    assert.deepEqual(local?.s3, { listen: '127.0.0.1:9000', root: '/', keysFile: undefined });
    assert.equal(local?.listen, undefined);
    assert.throws(() => optionsFor('--s3-listen', '0.0.0.0:9000'), /needs access keys/);
    assert.throws(() => optionsFor('--s3-listen', '127.evil.example:9000'), /needs access keys/);
    const shared = optionsFor(
      '--s3-listen',
      '0.0.0.0:9000',
      '--s3-keys',
      'k',
      '--s3-root',
      '/s3',
      '--insecure',
    );
    assert.deepEqual(shared?.s3, { listen: '0.0.0.0:9000', root: '/s3', keysFile: 'k' });
    assert.throws(() => optionsFor('--s3-root', '/s3'), /--s3-listen is missing/);
    assert.throws(() => optionsFor('--http-listen', 'none'), /would serve nothing/);
  });

  it('without the role, there are none', () => {
    const values = serverValues(['--id', 's1']);
    assert.equal(gatewayOptionsOf(values, '1', undefined), undefined);
  });

  it('the key-value store needs a password if other machines can connect', () => {
    const gateway = (...args: string[]) =>
      gatewayOptionsOf(
        serverValues(['--id=g1', '--roles=gateway', '--servers=h1:1', ...args]),
        '1',
        undefined,
      );
    assert.equal(gateway()?.redis, undefined);
    const local = gateway('--redis-listen', '127.0.0.1:6379');
    assert.deepEqual([local?.listen, local?.redis?.root], ['127.0.0.1:8080', '/.redis']);
    const alone = gateway('--redis-listen=127.0.0.1:6379', '--http-listen=none');
    assert.equal(alone?.listen, undefined);
    assert.throws(() => gateway('--http-listen=none'), /would serve nothing/);
    assert.throws(() => gateway('--redis-listen', '0.0.0.0:6379'), /there is no password/);
    const open = gateway('--redis-listen=0.0.0.0:6379', '--redis-password-file=/etc/password', '--insecure');
    assert.equal(open?.redis?.passwordFile, '/etc/password');
    assert.throws(() => gateway('--redis-maxmemory', '1G'), /--redis-listen is missing/);
    assert.throws(() => gateway('--redis-max-staleness', '2'), /--redis-listen is missing/);
    const stale = gateway('--redis-listen=127.0.0.1:6379', '--redis-max-staleness=2');
    assert.equal(stale?.redis?.staleMsMax, 2000);
  });

  it('ringfs up starts a gateway only with --http-port; its metrics port follows that of the mount', () => {
    const up = (...args: string[]) =>
      upOptions(upFlags('--data', dir, '--nodes', '1', '--metrics-base-port', '100', ...args), () => 'id');
    const without = up();
    assert.deepEqual([without.http, without.metrics], [undefined, ['127.0.0.1:100', '127.0.0.1:101']]);
    const options = up('--http-port', '8080');
    assert.deepEqual([options.http, options.metrics.at(-1)], ['127.0.0.1:8080', '127.0.0.1:102']);
    assert.throws(() => up('--http-port', '0'), refusedLine(/--http-port/));
  });

  it('ringfs up --http-port auto takes a free port that no server will use', async () => {
    const flags = upFlags('--data', dir, '--nodes', '3', '--base-port', '8079', '--http-port', 'auto');
    const { httpPort } = await withHttpPort(flags);
    assert.ok(typeof httpPort === 'number' && httpPort >= 8082, String(httpPort));
  });
});
