import assert from 'node:assert/strict';
import { chmodSync, mkdirSync } from 'node:fs';
import { after, before, describe, it, type TestContext } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import { createClient } from '@redis/client';
import { seededRandom } from '../../src/base/random.ts';
import { connect, type RingFs } from '../../src/library/index.ts';
import { sessionOf, setLogin } from '../support/login/logins.ts';
import { OpenLdap } from '../support/login/open-ldap.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { PeopleSite } from '../support/processes/people-site.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { ringfs } from '../support/processes/test-cluster.ts';
import {
  commandDoor,
  davDoor,
  httpDoor,
  libraryDoor,
  linkDoor,
  mcpDoor,
  mountDoor,
  redisDoor,
  s3Door,
} from '../support/rights/doors.ts';
import { Kernel, type Person } from '../support/rights/kernel.ts';
import { randomPersons } from '../support/rights/random-tree.ts';
import { type Door, runTrial, type Tally } from '../support/rights/trial.ts';

useCommandThread();

const FIRST_SEED = Number(process.env['SEED'] ?? 1);
const SEEDS = Number(process.env['SEEDS'] ?? 2);
const STEPS = 400;

describe('a person has the rights that Linux gives her, on real processes', () => {
  let site: PeopleSite;
  let files: RingFs;
  let kernel: Kernel;
  let ldap: OpenLdap;
  const mounts: string[] = [];
  const tally: Tally = new Map();

  const withKey = (key: string): Promise<RingFs> =>
    connect({ servers: [site.group.addresses()], keyFile: site.file(key) });

  async function mounted(key: string): Promise<string> {
    const at = site.file(`${key}.mount`);
    mkdirSync(at);
    await succeeds('mount', at, ...site.flags(key), '-o', `nosharecache,log=${at}.log`);
    mounts.push(at);
    return at;
  }

  /** Her uid and her groups come from OpenLDAP. Returns the token of her session. */
  async function loggedIn({ name, uid, gid, groups }: Person): Promise<string> {
    await ldap.addPerson(name, uid, gid);
    for (const group of groups) await ldap.addGroup(`${name}-${group}`, group, [name]);
    await setLogin(site, 'ldap', ...ldap.flags());
    return await sessionOf(site, name);
  }

  async function doorsOf(
    t: TestContext,
    person: Person,
    hasMount: boolean,
    isFromDirectory: boolean,
  ): Promise<Door[]> {
    const { name, uid, gid, groups } = person;
    const key = `${name}.key`;
    const more = groups.length === 0 ? [] : ['--groups', groups.join(',')];
    const session = isFromDirectory ? await loggedIn(person) : undefined;
    const making = isFromDirectory ? ['key', name] : ['add', name, '--squash', `${uid}:${gid}`, ...more];
    site.file(key, await site.ok('client', ...making));
    const token = await site.token('token', name);
    await site.answers(200, '/v1/login', { token });
    const port = Number(new URL(site.origin).port);
    const credentials = { accessKeyId: name, secretAccessKey: token };
    const s3 = new S3({
      endpoint: `http://${site.s3Address}`,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials,
    });
    const own = await withKey(key);
    t.after(() => own.close().finally(() => s3.destroy()));
    const redis = await createClient({
      url: `redis://${site.redisAddress}`,
      username: name,
      password: token,
    }).connect();
    t.after(() => redis.destroy());
    return [
      httpDoor(person, port, session ?? token),
      linkDoor(person, port, session ?? token),
      davDoor(person, port, token),
      s3Door(person, s3),
      redisDoor(person, (words) => redis.sendCommand(words), files),
      libraryDoor('library', person, own),
      await mcpDoor(person, own),
      commandDoor(person, (...args) => ringfs(...args, ...site.flags(key))),
      mountDoor('mount of a machine', person, kernel, mounts[0]!),
      ...(hasMount ? [mountDoor('her own mount', person, kernel, await mounted(key))] : []),
    ];
  }

  before(async () => {
    kernel = new Kernel();
    site = await PeopleSite.make();
    chmodSync(site.group.root, 0o755);
    await site.start(1);
    ldap = await OpenLdap.start();
    files = await withKey('cluster.key');
    site.file('machine.key', await site.ok('client', 'add', 'machine'));
    await mounted('machine.key');
  });
  after(async () => {
    kernel.close();
    await files?.close();
    for (const at of mounts) ringfs('umount', '--force', at);
    await site.close();
    await ldap?.close();
  });

  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    // A directory has each uid only once.
    it(`seed ${seed}${seed === FIRST_SEED ? ', with people from a directory' : ''}`, async (t) => {
      const doors: Door[] = [];
      for (const person of randomPersons(seededRandom(-seed), `seed${seed}`)) {
        doors.push(...(await doorsOf(t, person, doors.length === 0, seed === FIRST_SEED)));
      }
      const only = new RegExp(process.env['DOORS'] ?? '');
      await runTrial(
        { kernel, files, doors: doors.filter(({ name }) => only.test(name)) },
        seed,
        STEPS,
        tally,
      );
    });
  }

  it('has seen calls of each interface succeed and fail', () => {
    const kinds = new Set([...tally.keys()].map((key) => key.replace(/ \w+ (done|refused)$/, ' $1')));
    assert.equal(kinds.size, 2 * 10, [...kinds].sort().join(', '));
  });
});
