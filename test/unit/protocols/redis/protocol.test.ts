import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { after, before, describe, it } from 'node:test';
import fc from 'fast-check';
import { concatBytes } from '../../../../src/base/bytes.ts';
import type { TcpServer } from '../../../../src/io/tcp/tcp-server.ts';
import { keyOfName, nameOfKey } from '../../../../src/protocols/redis/key-name.ts';
import { encodeReply } from '../../../../src/protocols/redis/resp/reply.ts';
import {
  ProtocolError,
  type Request,
  RequestParser,
} from '../../../../src/protocols/redis/resp/request-parser.ts';
import { settle } from '../../../support/mount/vfs-fixture.ts';
import { RedisFixture } from '../../../support/redis/redis-fixture.ts';

const BYTES_MAX = 1 << 20;
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'latin1'));
const texts = (requests: readonly Request[]): string[][] =>
  requests.map((args) => args.map((arg) => Buffer.from(arg).toString('latin1')));

function parseIn(pieces: readonly Uint8Array[]): Request[] {
  const parser = new RequestParser();
  return pieces.flatMap((piece) => parser.push(piece, BYTES_MAX));
}

/** Cuts `data` at the given places. */
function cut(data: Uint8Array, places: readonly number[]): Uint8Array[] {
  const ends = [...places.map((place) => place % (data.length + 1)), data.length].sort((a, b) => a - b);
  return ends.map((end, i) => data.subarray(ends[i - 1] ?? 0, end));
}

describe('the parser of requests', () => {
  const argument = fc.uint8Array({ maxLength: 40 });
  const requests = fc.array(fc.array(argument, { minLength: 1, maxLength: 5 }), { maxLength: 5 });

  it('finds the same requests, however the bytes arrive', () => {
    fc.assert(
      fc.property(requests, fc.array(fc.nat()), (sent, places) => {
        const data: Uint8Array[] = [];
        for (const request of sent) encodeReply(request, 2, data);
        const got = parseIn(cut(concatBytes(data), places));
        assert.deepEqual(texts(got), texts(sent));
      }),
    );
  });

  it('answers any bytes with requests or a ProtocolError', () => {
    const letters = fc.constantFrom(...'*$\r\n0123-ab"\\'.split(''));
    fc.assert(
      fc.property(fc.string({ unit: letters, maxLength: 60 }), fc.array(fc.nat()), (text, places) => {
        try {
          parseIn(cut(bytes(text), places));
        } catch (thrown) {
          assert.ok(thrown instanceof ProtocolError, String(thrown));
        }
      }),
      { numRuns: 2000 },
    );
  });

  it('reads lines that people type', () => {
    const line = "SET \"a b\\x41\\n\" 'it\\'s' plain\r\n\r\nPING\n";
    assert.deepEqual(texts(parseIn([bytes(line)])), [['SET', 'a bA\n', "it's", 'plain'], ['PING']]);
    assert.throws(() => parseIn([bytes('GET "a\r\n')]), /unbalanced quotes/);
  });

  it('keeps the bytes of UTF-8 in such lines', () => {
    const words = ['SET', 'là-bas', 'Рим'];
    const [request = []] = parseIn([Buffer.from(`${words.join(' ')}\r\n`)]);
    assert.deepEqual(
      request.map((word) => Buffer.from(word).toString()),
      words,
    );
  });

  it('refuses what is too large before it arrives', () => {
    assert.throws(() => parseIn([bytes('*2\r\n$3\r\nGET\r\n$1048576\r\n')]), /invalid bulk length/);
    assert.throws(() => parseIn([bytes('*65537\r\n')]), /invalid multibulk length/);
    assert.throws(() => parseIn([new Uint8Array(70_000).fill(0x61)]), /too big request line/);
  });
});

describe('the file name of a key', () => {
  it('leads back to the key, and is a valid name', () => {
    const key = fc.array(fc.constantFrom(0, 0x25, 0x2e, 0x2f, 0x32, 0x45, 0x61, 0xff), { maxLength: 6 });
    fc.assert(
      fc.property(key, (codes) => {
        const name = nameOfKey(Uint8Array.from(codes));
        assert.ok(name.length > 0 && !name.includes(0) && !name.includes(0x2f));
        assert.ok(!['.', '..'].includes(Buffer.from(name).toString()));
        assert.deepEqual([...(keyOfName(name) ?? [])], codes);
      }),
    );
    assert.equal(keyOfName(bytes('100%')), undefined);
  });
});

describe('a connection', () => {
  const check = (user: string, password: Uint8Array): boolean =>
    user === 'default' && Buffer.from(password).toString() === 'secret';
  const fixture = new RedisFixture({ required: true, check });
  let server: TcpServer;
  let port = 0;
  before(async () => {
    ({ server, port } = await fixture.listen());
  });
  after(() => server.close());

  /** Everything that the server sends until it closes the connection. */
  const talk = async (send: string | ((socket: Socket) => void)): Promise<string> => {
    const socket = connect(port, '127.0.0.1');
    if (typeof send === 'string') socket.end(bytes(send));
    else send(socket);
    let all = '';
    for await (const data of socket.setEncoding('latin1')) all += data as string;
    return all;
  };

  it('needs the password', async () => {
    assert.match(await talk('GET a\r\nPING\r\n'), /^-NOAUTH[^\n]*\n-NOAUTH/);
    assert.match(await talk('AUTH wrong\r\nGET a\r\n'), /^-WRONGPASS[^\n]*\n-NOAUTH/);
    assert.equal(await talk('AUTH secret\r\nGET a\r\n'), '+OK\r\n$-1\r\n');
    assert.equal(await talk('AUTH default secret\r\nRESET\r\nAUTH secret\r\n'), '+OK\r\n+RESET\r\n+OK\r\n');
  });

  it('speaks RESP3 after HELLO 3', async () => {
    const reply = await talk('HELLO 3 AUTH default secret SETNAME me\r\nGET none\r\nHELLO 2\r\nGET none\r\n');
    assert.match(reply, /^%7\r\n[\s\S]*_\r\n\*14\r\n[\s\S]*\$-1\r\n$/);
  });

  it('ends with an error after broken input, and with QUIT', async () => {
    assert.match(await talk('*1\r\n+PING\r\n'), /^-ERR Protocol error: expected/);
    assert.equal(await talk((socket) => socket.write('QUIT\r\nPING\r\n')), '+OK\r\n');
  });

  it('ends at a line of HTTP, before any later command runs', async () => {
    const body = 'AUTH secret\r\nSET posted yes\r\n';
    const leavingOpen = (text: string): Promise<string> => talk((socket) => socket.write(text + body));
    assert.equal(await leavingOpen('POST / HTTP/1.1\r\nHost: localhost\r\n\r\n'), '');
    assert.match(await leavingOpen('PUT / HTTP/1.1\r\nhOsT: localhost\r\n\r\n'), /^-NOAUTH[^\n]*\n$/);
    assert.equal(await leavingOpen('AUTH secret\r\n*1\r\n$4\r\npost\r\n'), '+OK\r\n');
    assert.equal(await leavingOpen('AUTH secret\r\nMULTI\r\nPOST\r\nEXEC\r\n'), '+OK\r\n+OK\r\n');
    assert.equal(await talk('AUTH secret\r\nGET posted\r\n'), '+OK\r\n$-1\r\n');
    assert.equal(fixture.logger.lines.filter(({ message }) => message.includes('HTTP request')).length, 1);
  });

  it('may have the words of HTTP in keys and values', async () => {
    assert.equal(
      await talk('AUTH secret\r\nSET POST Host:\r\nGET POST\r\n'),
      '+OK\r\n+OK\r\n$5\r\nHost:\r\n',
    );
  });

  it('may not send much before the password', async () => {
    assert.match(await talk('*2\r\n$4\r\nAUTH\r\n$20000\r\n'), /invalid bulk length/);
  });

  it('may send a large value right behind the password', async () => {
    const set = `*3\r\n$3\r\nSET\r\n$5\r\nlarge\r\n$20000\r\n${'x'.repeat(20_000)}\r\n`;
    assert.equal(await talk(`AUTH secret\r\n${set}`), '+OK\r\n+OK\r\n');
    assert.match(await talk(`AUTH wrong\r\n${set}`), /^-WRONGPASS.*\r\n.*invalid bulk length\r\n$/);
  });

  it('gets the replies of the commands before broken input', async () => {
    assert.match(await talk('AUTH secret\r\nPING\r\nGET "a\r\n'), /^\+OK\r\n\+PONG\r\n-ERR Protocol error/);
  });

  it('has its queued commands counted as buffered, until the transaction ends', async () => {
    const socket = connect(port, '127.0.0.1');
    const bufferedAfter = async (commands: string): Promise<number> => {
      socket.write(commands);
      await once(socket, 'data');
      await settle();
      return fixture.service.stats().bufferedBytes;
    };
    const counts = [await bufferedAfter('AUTH secret\r\n')];
    for (const end of ['EXEC', 'DISCARD']) {
      counts.push(await bufferedAfter(`MULTI\r\nSET q ${'x'.repeat(999)}\r\n`));
      counts.push(await bufferedAfter(`${end}\r\n`));
    }
    await once(socket.end().resume(), 'close');
    assert.deepEqual(counts, [0, 1000, 0, 1000, 0]);
  });

  it('frees its memory when the client disconnects half way', async () => {
    await talk('AUTH secret\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1000000\r\nhalf');
    assert.deepEqual([fixture.service.stats().connections, fixture.service.stats().bufferedBytes], [0, 0]);
  });
});
