import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SocketOwners } from '../../../../src/io/tcp/socket-owners.ts';

const ENDS = { localAddress: '127.0.0.1', localPort: 0x1f90, remoteAddress: '127.0.0.1', remotePort: 0xa001 };
const [CLIENT, SERVER] = ['0100007F:A001', '0100007F:1F90'];
const [TCP, TCP6, UID_MAP] = ['/proc/net/tcp', '/proc/net/tcp6', '/proc/self/uid_map'];

const row = (local: string, remote: string, uid: number, inode = 4711, state = '01'): string =>
  `  12: ${local} ${remote} ${state} 00000000:00000000 00:00000000 00000000 ${String(uid).padStart(5)}        0 ${inode} 1 0 20 4 30 10 -1\n`;

/** A list has the text of each read of a file. The last text stays. */
function ownersWith(files: Record<string, string | string[]>): { owners: SocketOwners; reads: string[] } {
  const all: typeof files = {
    [UID_MAP]: '         0          0 4294967295\n',
    '/proc/sys/kernel/overflowuid': '65534\n',
    ...files,
  };
  const reads: string[] = [];
  const owners = new SocketOwners(async (file) => {
    const texts = [all[file] ?? []].flat();
    const text = texts[reads.filter((each) => each === file).length] ?? texts.at(-1);
    reads.push(file);
    if (text === undefined) throw Object.assign(new Error(`no ${file}`), { code: 'ENOENT' });
    return text;
  });
  return { owners, reads };
}

const peerIn = (files: Record<string, string | string[]>, ends = ENDS): Promise<number | undefined> =>
  ownersWith(files).owners.peerOf(ends);

describe('the owner of the other end of a connection', () => {
  it('is found by both addresses and both ports', async () => {
    const others = [
      row(SERVER, CLIENT, 0),
      row(CLIENT, '0100007F:1F91', 0),
      row(CLIENT, '0200007F:1F90', 0),
      row('0200007F:A001', SERVER, 0),
    ].join('');
    assert.equal(await peerIn({ [TCP]: others + row(CLIENT, SERVER, 4_000_000_000) }), 4_000_000_000);
    assert.equal(await peerIn({ [TCP]: others }), undefined);
  });

  it('is found for sockets of IPv6, also with addresses of IPv4', async () => {
    const mapped = '0000000000000000FFFF0000';
    const files = { [TCP]: '', [TCP6]: row(mapped + CLIENT, mapped + SERVER, 7) };
    assert.equal(await peerIn(files), 7);
    const address = '::ffff:127.0.0.1';
    assert.equal(await peerIn(files, { ...ENDS, localAddress: address, remoteAddress: address }), 7);
    const v6 = row('000080FE000000000000000002000A00:A001', '00000000000000000000000001000000:1F90', 8);
    assert.equal(
      await peerIn({ [TCP6]: v6 }, { ...ENDS, localAddress: '::1', remoteAddress: 'fe80::a:2%lo' }),
      8,
    );
  });

  it('is not root for a socket that was closed', async () => {
    for (const state of ['04', '05', '06']) {
      assert.equal(await peerIn({ [TCP]: row(CLIENT, SERVER, 0, 0, state) }), undefined);
    }
  });

  it('is unknown if sockets of two users have the same ends', async () => {
    const [root, other] = [row(CLIENT, SERVER, 0), row(CLIENT, SERVER, 7)];
    assert.equal(await peerIn({ [TCP]: other + root + root }), undefined);
    assert.equal(await peerIn({ [TCP]: other + other }), 7);
  });

  it('is unknown if the user namespace has no number for it', async () => {
    const files = { [TCP]: row(CLIENT, SERVER, 65_534) };
    assert.equal(await peerIn(files), 65_534);
    assert.equal(await peerIn({ ...files, [UID_MAP]: '65534 1000 1\n' }), undefined);
    assert.equal(await peerIn({ [TCP]: row(CLIENT, SERVER, 0), [UID_MAP]: '0 1000 1\n' }), 0);
  });

  it('is found if one read skips its row', async () => {
    assert.equal(await peerIn({ [TCP]: ['', row(CLIENT, SERVER, 7)] }), 7);
  });

  it('costs one read for connections that arrive together, and is never taken from an earlier read', async () => {
    const { owners, reads } = ownersWith({ [TCP]: [row(CLIENT, SERVER, 0), row(CLIENT, SERVER, 7)] });
    const together = Promise.all([owners.peerOf(ENDS), owners.peerOf(ENDS)]);
    while (reads.length === 0) await Promise.resolve();
    assert.equal(await owners.peerOf(ENDS), 7);
    assert.deepEqual(await together, [0, 0]);
    assert.equal(reads.filter((file) => file === TCP).length, 2);
  });
});
