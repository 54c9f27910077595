import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { SocketOwners } from '../../../../src/io/tcp/socket-owners.ts';
import { UserGate } from '../../../../src/io/tcp/user-gate.ts';
import type { AuditEvent } from '../../../../src/ports/audit.ts';

const STRANGER = 4_000_000;

/** Both ends of a real connection. The accepted one reads nothing, so it notices no close. */
async function connection(test: TestContext): Promise<{ client: Socket; accepted: Socket }> {
  const server = createServer({ pauseOnConnect: true, allowHalfOpen: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [[accepted]] = (await Promise.all([once(server, 'connection'), once(client, 'connect')])) as [
    [Socket],
    unknown,
  ];
  accepted.on('error', () => undefined);
  server.close();
  test.after(() => {
    client.destroy();
    accepted.destroy();
  });
  return { client, accepted };
}

function gateOver(
  owners: Pick<SocketOwners, 'peerOf'>,
  uids: readonly number[] = [],
  audited: AuditEvent[] = [],
): UserGate {
  const audit = { note: (event: AuditEvent) => void audited.push(event) };
  return new UserGate({ owners, audit }, { uids, protocol: 'http', login: '--http-login' });
}

describe('a port without a login', () => {
  it('serves the user of the process, also after it has sent all', async (test) => {
    const { client, accepted } = await connection(test);
    assert.equal(await gateOver(new SocketOwners()).refusalOf(accepted), undefined);
    await once(client.end('request'), 'finish');
    assert.equal(await gateOver(new SocketOwners()).refusalOf(accepted), undefined);
  });

  it('serves root and named users; others learn how to get in, and the audit log has them once', async (test) => {
    const { accepted } = await connection(test);
    const stranger = { peerOf: async () => STRANGER };
    assert.equal(await gateOver({ peerOf: async () => 0 }).refusalOf(accepted), undefined);
    assert.equal(await gateOver(stranger, [STRANGER]).refusalOf(accepted), undefined);
    const audited: AuditEvent[] = [];
    const gate = gateOver(stranger, [1], audited);
    for (let request = 0; request < 2; request++) {
      assert.match(String(await gate.refusalOf(accepted)), /--local-users 4000000.*--http-login/);
    }
    assert.deepEqual(
      audited.map(({ target, reason }) => [target, reason]),
      [['http', 'user 4000000 is not served']],
    );
  });

  it('refuses a client that has closed its socket', async (test) => {
    const { client, accepted } = await connection(test);
    await once(client.destroy(), 'close');
    assert.match(String(await gateOver(new SocketOwners()).refusalOf(accepted)), /does not tell which user/);
  });

  it('refuses a connection that was reset, although a socket of root has its ends by then', async (test) => {
    const { client, accepted } = await connection(test);
    const peerOf = async (): Promise<number> => {
      await once(client.resetAndDestroy(), 'close');
      return 0;
    };
    assert.match(String(await gateOver({ peerOf }).refusalOf(accepted)), /does not tell which user/);
  });

  it('refuses everybody without /proc, and names the way out', async (test) => {
    const { accepted } = await connection(test);
    const owners = new SocketOwners((file) => Promise.reject(new Error(`cannot read ${file}`)));
    assert.match(String(await gateOver(owners).refusalOf(accepted)), /\/proc\/net\/tcp.*--local-users all/);
  });
});
