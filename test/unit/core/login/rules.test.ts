import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { isServerId } from '../../../../src/base/address.ts';
import { accountOfClaims, entryOfClaims, groupNotes } from '../../../../src/core/login/claims.ts';
import { whyClosed } from '../../../../src/core/login/closed-account.ts';
import { clientNameOf, idOf, judge } from '../../../../src/core/login/policy.ts';
import { bytesOfSid, idOfSid, textOfSid } from '../../../../src/core/login/sids.ts';
import { type Attempt, Throttle } from '../../../../src/core/login/throttle.ts';
import type { OidcSettings } from '../../../../src/gen/ringfs/v1/login.ts';

describe('ids from SIDs', () => {
  it('are those of libsss_idmap 2.8.2', () => {
    const domain = 'S-1-5-21-2153326666-2176343378-3404031434';
    const expected = {
      [`${domain}-513`]: 770_800_513,
      [`${domain}-199999`]: 770_999_999,
      [`${domain}-200000`]: 504_400_000,
      [`${domain}-412345`]: 324_212_345,
      'S-1-5-21-123-45-6789-500': 576_400_500,
      'S-1-5-21-1-2-3-1000': 686_201_000,
      'S-1-5-21-3623811015-3361044348-30300820-1013': 674_001_013,
      'S-1-5-32-544': undefined,
    };
    for (const [sid, id] of Object.entries(expected)) assert.equal(idOfSid(sid), id, sid);
  });

  it('reads only whole SIDs', () => {
    const bytes = Buffer.from('01020000000000052000000020020000', 'hex');
    assert.deepEqual([textOfSid(bytes), textOfSid(bytes.subarray(0, -1))], ['S-1-5-32-544', undefined]);
    assert.deepEqual(Buffer.from(bytesOfSid('S-1-5-32-544')), bytes);
  });
});

describe('a closed account', () => {
  const cases: [string, string, RegExp | undefined][] = [
    ['userAccountControl', '514', /disabled/],
    ['userAccountControl', '66048', undefined],
    ['accountExpires', '132223104000000000', /expired/],
    ['accountExpires', '0', undefined],
    ['accountExpires', '9223372036854775807', undefined],
    ['pwdAccountLockedTime', '000001010000Z', /disabled/],
    ['pwdAccountLockedTime', '20241231000000Z', undefined],
    ['pwdStartTime', '20250101000001Z', /not valid yet/],
    ['pwdEndTime', '202501010100+0200', /expired/],
    ['krbPrincipalExpiration', '20250101000001.5Z', undefined],
    ['shadowExpire', '20089', /expired/],
    ['shadowExpire', '20090', undefined],
    ['shadowExpire', '-1', undefined],
    ['nsAccountLock', 'TRUE', /disabled/],
  ];
  it('is told by the marks of each server', () => {
    for (const [attribute, value, expected] of cases) {
      const why = whyClosed((name) => (name === attribute ? value : undefined), Date.UTC(2025, 0, 1));
      assert.match(why ?? 'open', expected ?? /^open$/, `${attribute}: ${value}`);
    }
  });
});

describe('the policy', () => {
  const policy = { makesHomes: false, uidMin: 1_000, sessionSec: 1, checkSec: 1 };

  it('gives each name a form that a client can have', () => {
    fc.assert(
      fc.property(fc.string({ unit: 'binary', maxLength: 80 }), (name) => isServerId(clientNameOf(name, 7))),
    );
  });

  it('takes no text for an id that a conversion would turn into another', () => {
    const bad = ['', ' 1', '-1', '1e3', '0x10', 1.5, '4294967295', 2 ** 32, true, null, [1]];
    for (const value of bad) assert.equal(idOf(value), undefined, `${value}`);
  });

  it('refuses more groups than a person can have', () => {
    const entry = { name: 'a', uid: 1_000, gid: 1, memberships: [] };
    const withGroups = (length: number) =>
      judge({ ...entry, gids: Array.from({ length }, (_, at) => at + 1) }, policy);
    assert.deepEqual(['person' in withGroups(1_024), 'person' in withGroups(1_025)], [true, false]);
  });
});

describe('claims', () => {
  const settings = { accountClaim: '', emailDomain: 'example.org' } as OidcSettings;

  it('name an account only by a verified address in the domain', () => {
    const accountOf = (email: unknown, verified: unknown = true) =>
      accountOfClaims({ email, email_verified: verified, preferred_username: 'root' }, settings);
    assert.deepEqual(accountOf('Al.Ice@EXAMPLE.org'), { account: 'al.ice' });
    const bad = [
      'a@example.org.evil',
      'a@x.example.org',
      'a@evil@example.org',
      '\u212a@example.org',
      'a@example.org\n',
      7,
    ];
    for (const email of bad) assert.ok('refusal' in accountOf(email), `${email}`);
    for (const verified of [false, 'false', null]) {
      assert.ok('refusal' in accountOf('a@example.org', verified));
    }
  });

  it('tell which names of the settings miss a group only by its path', () => {
    const gids = ['lab', 'other', '/files'].map((name) => ({ name, gid: 5 }));
    const named = { ...settings, groupsClaim: 'groups', gids, policy: { allowed: { name: 'files' } } };
    assert.deepEqual(groupNotes({ groups: ['/files', '/site/lab'] }, named as OidcSettings), [
      'the claim groups has the groups /files, /site/lab',
      'files in --allow-group matches none of these groups; write /files',
      'lab in --gids matches none of these groups; write /site/lab',
    ]);
  });

  it('give no gid for the name of a group, unless the settings do', () => {
    const names = { uidClaim: 'u', gidClaim: 'g', gidsClaim: 'gs', groupsClaim: 'realm.roles' };
    const claims = { u: ['1000'], g: [1, 2], realm: { roles: ['27', 'lab'] } };
    const { uid, gid, gids } = entryOfClaims(claims, {
      ...settings,
      ...names,
      gids: [{ name: 'lab', gid: 5 }],
    });
    assert.deepEqual([uid, gid, gids], [1_000, undefined, [5]]);
  });
});

describe('the throttle', () => {
  const HOUR_MS = 3_600_000;

  /** The attempts that pass in an hour, of ten in each second. */
  function guesses(throttle: Throttle, attemptOf: (n: number) => Attempt): number {
    let passed = 0;
    for (let n = 0; n < HOUR_MS / 100; n++) if ('forgive' in throttle.begin(attemptOf(n), n * 100)) passed++;
    return passed;
  }

  it('limits guesses by name, by address, and by both', () => {
    const spellings = ['alice', 'ALICE ', 'ａlice', 'X\\alice', 'alice@x', 'ali\u00adce'];
    const limits: [number, (n: number) => Attempt][] = [
      [80, (n) => ({ name: spellings[n % spellings.length]!, address: `2001:db8::${n.toString(16)}` })],
      [400, (n) => ({ name: 'alice', address: `10.0.${n >> 8}.${n & 255}` })],
      [780, (n) => ({ name: `name${n}`, address: '::ffff:10.0.0.1' })],
      [80, (n) => ({ name: 'alice', address: `10.0.${n >> 8}.${n & 255}`, device: 'stolen' })],
    ];
    for (const [max, attemptOf] of limits) {
      const passed = guesses(new Throttle(), attemptOf);
      assert.ok(passed > max / 2 && passed <= max, `${passed} of ${max}`);
    }
  });

  it('lets no stranger lock a person out', () => {
    const own = { name: 'alice', address: '10.1.1.1' };
    const [byOne, byMany] = [new Throttle(), new Throttle()];
    guesses(byOne, () => ({ name: 'alice', address: '10.0.0.1' }));
    assert.ok('forgive' in byOne.begin(own, HOUR_MS + 10_000));
    guesses(byMany, (n) => ({ name: 'alice', address: `10.0.${n >> 8}.${n & 255}` }));
    assert.ok('forgive' in byMany.begin({ ...own, device: 'hers' }, HOUR_MS));
  });

  it('counts no attempt that has succeeded', () => {
    const throttle = new Throttle();
    for (let n = 0; n < 100; n++) {
      const attempt = throttle.begin({ name: 'alice', address: '10.0.0.1' }, 0);
      assert.ok('forgive' in attempt);
      attempt.forgive();
    }
  });
});
