/** The comparison with the kernel, over a cluster in memory. It must notice planted mistakes. */
import assert from 'node:assert/strict';
import { after, before, describe, it, type TestContext } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import { seededRandom } from '../../src/base/random.ts';
import { Files } from '../../src/client/files/files.ts';
import { asPerson } from '../../src/client/files/person/as-person.ts';
import { WholeFile } from '../../src/client/files/whole-file.ts';
import { Vfs } from '../../src/client/vfs/vfs.ts';
import { W_OK, X_OK } from '../../src/core/access/permission.ts';
import { identityOf } from '../../src/core/access/person.ts';
import { Rights } from '../../src/core/access/rights.ts';
import { HttpServer } from '../../src/io/http/http-server.ts';
import { systemRandom } from '../../src/io/os/system-random.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { GatewayContext } from '../../src/protocols/http/context.ts';
import type { LinkRecords, OpenLink } from '../../src/protocols/http/links/link-records.ts';
import type { TokenRights } from '../../src/protocols/http/login.ts';
import type { S3Keys } from '../../src/protocols/s3/access.ts';
import { S3Service } from '../../src/protocols/s3/s3-service.ts';
import { searchSeed } from '../sim/harness/seed-search.ts';
import { GatewayFixture } from '../support/mount/gateway-fixture.ts';
import { davDoor, httpDoor, libraryDoor, linkDoor, s3Door } from '../support/rights/doors.ts';
import { Kernel } from '../support/rights/kernel.ts';
import { randomPersons } from '../support/rights/random-tree.ts';
import { type Door, runTrial } from '../support/rights/trial.ts';

const SEEDS = Number(process.env['SEEDS'] ?? 4);
const STEPS = 250;

function linksOf(logins: ReadonlyMap<string, TokenRights>): LinkRecords {
  const all = new Map<string, OpenLink>();
  return {
    make({ name }, wanted) {
      const id = String(all.size).padStart(16, '0');
      const link = { ...wanted, id, maker: name, keyId: '', createdSec: 0, expiresSec: 2 ** 32 };
      all.set(id, { link, identity: logins.get(name)!.identity });
      return Promise.resolve({ link });
    },
    list: () => Promise.resolve([]),
    revoke: () => Promise.resolve(),
    open: (secret) => Promise.resolve(all.get(secret)),
    secretOf: ({ id }) => id,
  };
}

/** The token and the secret key of a person are her name. */
async function trial(kernel: Kernel, seed: number, only = /./): Promise<void> {
  const persons = randomPersons(seededRandom(-seed), 'user');
  const logins = new Map<string, TokenRights>(
    persons.map(({ name, uid, gid, groups }) => [
      name,
      {
        name,
        keyId: '',
        readOnly: false,
        root: undefined,
        owner: { uid, gid },
        identity: identityOf(uid, gid, groups),
      },
    ]),
  );
  const tokens = { find: (name: string) => Promise.resolve(logins.get(name)) };
  const http = await GatewayFixture.start({}, tokens, { links: linksOf(logins) });
  const keys: S3Keys = {
    find: (name) =>
      Promise.resolve({ ...logins.get(name), secret: name, mayRead: () => true, mayWrite: () => true }),
  };
  const components = { logger: http.logger, timers: new SystemTimers(), random: systemRandom, keys };
  const objects = new HttpServer(components, new S3Service(components, http.gateway.context, { root: '/' }));
  const endpoint = `http://127.0.0.1:${await objects.listen('127.0.0.1:0')}`;
  const tree = { meta: http.other.meta, files: http.other.vfs };
  const clients: S3[] = [];
  const doors = persons.flatMap((person): Door[] => {
    const { name } = person;
    const credentials = { accessKeyId: name, secretAccessKey: name };
    clients.push(new S3({ endpoint, region: 'us-east-1', forcePathStyle: true, credentials }));
    return [
      ...[httpDoor, davDoor, linkDoor].map((door) => door(person, http.port, name)),
      s3Door(person, clients.at(-1)!),
      libraryDoor('library', person, new Files(asPerson(tree, logins.get(name)!.identity!), person)),
    ];
  });
  try {
    const files = new Files(tree, { uid: 0, gid: 0 });
    await runTrial({ kernel, files, doors: doors.filter(({ name }) => only.test(name)) }, seed, STEPS);
  } finally {
    for (const client of clients) client.destroy();
    await objects.close();
    await http.close();
  }
}

type Mock = TestContext['mock'];

const { permits } = Rights.prototype;
const { tmpfile, transact } = Vfs.prototype;
const { replace } = WholeFile.prototype;
const { ofLink } = GatewayContext.prototype;

const withFileMode = (mock: Mock, change: (mode: number) => number): void => {
  mock.method(
    Vfs.prototype,
    'tmpfile',
    function (this: Vfs, ...[ctx, parent, mode, flags]: Parameters<typeof tmpfile>) {
      return tmpfile.call(this, ctx, parent, change(mode), flags);
    },
  );
  mock.method(
    Vfs.prototype,
    'transact',
    function (this: Vfs, ...[ctx, expected, changes]: Parameters<typeof transact>) {
      const changed = changes.map((each) =>
        each.type === 'write' ? { ...each, newMarks: { mode: change(each.newMarks.mode) } } : each,
      );
      return transact.call(this, ctx, expected, changed);
    },
  );
};

/** Each with the doors that show it, and with what the trial must say. */
const MISTAKES: Readonly<Record<string, readonly [RegExp, RegExp, (mock: Mock) => unknown]>> = {
  'the sticky bit is ignored': [
    /HTTP/,
    /(unlink|rename|rmdir) .* gives done, and Linux refused/,
    (mock) =>
      mock.method(
        Rights.prototype,
        'remove',
        async function (this: Rights, ...[{ parent }]: Parameters<Rights['remove']>) {
          await this.access(parent, W_OK | X_OK);
          return undefined;
        },
      ),
  ],
  'access lists are ignored': [
    /WebDAV/,
    /gives .*, and Linux/,
    (mock) =>
      mock.method(
        Rights.prototype,
        'permits',
        function (this: Rights, ...[attr, wanted]: Parameters<typeof permits>) {
          return permits.call(this, { ...attr, hasAccessAcl: false }, wanted);
        },
      ),
  ],
  'the steps of a path need no right': [
    /S3/,
    /and Linux refused|shows/,
    (mock) =>
      mock.method(
        Rights.prototype,
        'permits',
        function (this: Rights, ...[attr, wanted]: Parameters<typeof permits>) {
          return wanted === X_OK ? Promise.resolve(true) : permits.call(this, attr, wanted);
        },
      ),
  ],
  'a link forgets its maker below its top': [
    /link/,
    /^link: .*(and Linux refused|shows)/,
    (mock) =>
      mock.method(
        GatewayContext.prototype,
        'ofLink',
        function (this: GatewayContext, ...args: Parameters<typeof ofLink>) {
          return ofLink.apply(this.of({ identity: identityOf(0, 0) }), args);
        },
      ),
  ],
  'other hard links keep the old content': [
    /HTTP/,
    /write .*: it leaves/,
    (mock) =>
      mock.method(
        WholeFile.prototype,
        'replace',
        function (this: WholeFile, ...[entry, old, isChecked]: Parameters<typeof replace>) {
          return replace.call(this, entry, { ...old, nlink: 1 }, isChecked);
        },
      ),
  ],
  'the umask cuts a default access list': [
    /HTTP/,
    /write .*: it leaves/,
    (mock) => withFileMode(mock, (mode) => mode & ~0o022),
  ],
  'a copy is as open as a new file': [
    /S3/,
    /copy .* has mode/,
    (mock) => withFileMode(mock, (mode) => mode | 0o644),
  ],
};

describe('the interfaces over a cluster in memory', () => {
  let kernel: Kernel;
  before(() => {
    kernel = new Kernel();
  });
  after(() => kernel.close());

  for (let seed = 1; seed <= SEEDS; seed++) {
    it(`agree with Linux: seed ${seed}`, () => trial(kernel, 100 + seed));
  }

  for (const [name, [doors, finding, plant]] of Object.entries(MISTAKES)) {
    it(`differ from Linux if ${name}`, async (t) => {
      plant(t.mock);
      const finds = (thrown: unknown): boolean => {
        assert.ok(thrown instanceof assert.AssertionError, thrown as Error);
        return finding.test(thrown.message);
      };
      await searchSeed(t, 20, (seed) => trial(kernel, seed, doors).then(() => false, finds));
    });
  }
});
