import assert from 'node:assert/strict';
import type { ClientRequest } from 'node:http';
import { describe, it, type TestContext } from 'node:test';
import { KIB, MIB } from '../../../../src/base/limits.ts';
import { GATEWAY_WAITING_PER_PARTY_MAX } from '../../../../src/protocols/http/limits.ts';
import { Places } from '../../../../src/protocols/http/places.ts';
import { type Slot, Slots } from '../../../../src/protocols/http/slots.ts';
import { DavFixture } from '../../../support/mount/dav-fixture.ts';
import type { GatewayFixture } from '../../../support/mount/gateway-fixture.ts';
import { S3Fixture } from '../../../support/mount/s3-fixture.ts';
import { settle } from '../../../support/mount/vfs-fixture.ts';

function takeAll(slots: Slots, party: string): Slot[] {
  const slot = slots.tryTake(party);
  return slot === undefined ? [] : [slot, ...takeAll(slots, party)];
}

describe('slots', () => {
  it('keep some for further parties, however greedy the first ones are', () => {
    const slots = new Slots(32, 'downloads');
    const taken = [...'abcdefg'].map((party) => takeAll(slots, party).length);
    assert.deepEqual(taken, [24, 3, 2, 1, 1, 1, 0]);
  });

  it('go to the party with the fewest, and within a party to the oldest request', async () => {
    const slots = new Slots(2, 'downloads');
    const [first] = takeAll(slots, 'a');
    const order: string[] = [];
    const waits = ['a1', 'a2', 'b1', 'b2', 'c1'].map(async (name) => {
      using _slot = await slots.take(name[0]!, undefined);
      order.push(name);
    });
    first![Symbol.dispose]();
    first![Symbol.dispose]();
    await Promise.all(waits);
    assert.deepEqual([order, slots.used, slots.waiting], [['b1', 'c1', 'b2', 'a1', 'a2'], 1, 0]);
  });

  it('limit the waiters of one party, and forget those that leave', async () => {
    const slots = new Slots(1, 'downloads');
    const [held] = takeAll(slots, 'a');
    const leaving = Array.from({ length: GATEWAY_WAITING_PER_PARTY_MAX }, () => new AbortController());
    const waits = leaving.map(({ signal }) => assert.rejects(slots.take('a', signal), { code: 'EINTR' }));
    await assert.rejects(slots.take('a', undefined), { code: 'BUSY' });
    const other = slots.take('b', undefined);
    for (const controller of leaving) controller.abort();
    await Promise.all(waits);
    assert.equal(slots.waiting, 1);
    held![Symbol.dispose]();
    await other;
  });

  it('give strangers at most half, and are freed if the link ends during the wait', async () => {
    const places = new Places(4, 4);
    const stranger = (party: string) =>
      places.take(
        'downloads',
        { party, isStranger: true, stillAllowed: async () => assert.fail('ended') },
        undefined,
      );
    const [first] = [await stranger('a'), await stranger('b')];
    const third = stranger('c');
    await places.take('downloads', { party: 'alice' }, undefined);
    assert.deepEqual([places.used, places.waiting], [3, 1]);
    first[Symbol.dispose]();
    await assert.rejects(third, /ended/);
    assert.deepEqual([places.used, places.waiting], [2, 0]);
  });
});

async function until(gateway: GatewayFixture, used: number, waiting: number): Promise<void> {
  const { places } = gateway.gateway.context;
  while (places.used !== used || places.waiting !== waiting) await settle();
}

/** Requests that keep their places: a download is not read, and an upload is not finished. */
function stalled(t: TestContext, gateway: GatewayFixture, method: string, count: number): ClientRequest[] {
  return Array.from({ length: count }, (_, index) => {
    const path = method === 'GET' ? '/dav/film' : `/dav/upload${index}`;
    const request = gateway.open(path, { method, headers: { authorization: 'Bearer alice-token' } });
    request.on('error', () => undefined).on('response', () => undefined);
    if (method === 'GET') request.end();
    else request.write('x');
    t.signal.addEventListener('abort', () => request.destroy());
    return request;
  });
}

describe('a gateway whose places are taken', () => {
  const site = new DavFixture();
  const LARGE = Buffer.alloc(300 * KIB, 7);
  const writeFilm = () => site.files.write('/film', [], { prepare: (file) => file.truncate(64 * MIB) });

  it('serves small requests and other people at once, and lets the rest wait', async (t) => {
    await writeFilm();
    const slow = [...stalled(t, site.gateway, 'GET', 4), ...stalled(t, site.gateway, 'PUT', 4)];
    await until(site.gateway, 6, 2);
    const { alice } = site;
    assert.deepEqual([await alice.put('note', 'x'), await alice.copy('note', 'copy')], [201, 201]);
    assert.equal(await alice.text('note'), 'x');
    assert.equal((await alice.list('')).length, 4);
    assert.equal(await alice.status('GET', 'film', { range: 'bytes=0-99' }), 206);
    for (const path of ['/v1/list/?sort=name', '/v1/search/?name=x']) {
      assert.equal(await alice.status('GET', path, { authorization: 'Bearer alice-token' }), 200);
    }
    assert.equal(await site.as('bob').put('large', LARGE), 201);
    assert.equal(await site.as('bob').status('GET', 'large'), 200);
    const waiting = [
      alice.status('GET', 'large'),
      alice.status('GET', '/v1/archive/?path=note', { authorization: 'Bearer alice-token' }),
      alice.put('second', LARGE),
    ];
    await until(site.gateway, 6, 5);
    for (const request of slow) request.destroy();
    assert.deepEqual(await Promise.all(waiting), [200, 200, 201]);
    await until(site.gateway, 0, 0);
  });

  it('forgets a request whose client goes away, and closes its file', async (t) => {
    await writeFilm();
    const slow = [...stalled(t, site.gateway, 'GET', 3), ...stalled(t, site.gateway, 'PUT', 3)];
    await until(site.gateway, 6, 0);
    const leaving = [...stalled(t, site.gateway, 'GET', 2), ...stalled(t, site.gateway, 'PUT', 2)];
    await until(site.gateway, 6, 4);
    for (const request of leaving) request.destroy();
    await until(site.gateway, 6, 0);
    for (const request of slow) request.destroy();
    while (site.gateway.own.vfs.stats().handles > 0) await settle();
  });

  it('sends nothing for a token that was revoked during the wait', async (t) => {
    await writeFilm();
    const slow = stalled(t, site.gateway, 'GET', 3);
    await until(site.gateway, 3, 0);
    const waiting = site.alice.status('GET', 'film');
    await until(site.gateway, 3, 1);
    site.revoke('alice');
    for (const request of slow) request.destroy();
    assert.equal(await waiting, 401);
  });
});

it('S3 waits for a place too', async (t) => {
  const fixture = await S3Fixture.start();
  t.after(() => fixture.close());
  const s3 = fixture.client('all');
  await s3.createBucket({ Bucket: 'docs' });
  const { context } = fixture.http.gateway;
  const held = await Promise.all([1, 2, 3].map(() => context.place('uploads', undefined)));
  const upload = s3.putObject({ Bucket: 'docs', Key: 'a', Body: Buffer.alloc(300 * KIB) });
  await until(fixture.http, 3, 1);
  for (const slot of held) slot[Symbol.dispose]();
  assert.equal((await upload).$metadata.attempts, 1);
});
