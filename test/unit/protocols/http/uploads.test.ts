import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, describe, it } from 'node:test';
import type { Ino } from '../../../../src/base/ids.ts';
import { removeIdle } from '../../../../src/protocols/http/routes/uploads.ts';
import { type Answer, answerOf, errorOf, GatewayFixture } from '../../../support/mount/gateway-fixture.ts';
import { ROOT } from '../../../support/mount/vfs-fixture.ts';

const newId = (): string => randomBytes(16).toString('hex');

describe('an upload in parts', () => {
  let fixture: GatewayFixture;
  before(async () => {
    fixture = await GatewayFixture.start();
  });
  after(() => fixture.close());

  const send = (id: string, offset: number, body: string): Promise<Answer> =>
    fixture.ask(`/v1/uploads/${id}/${offset}`, { method: 'PUT', body });
  const partsOf = async (id: string): Promise<{ offset: number; size: number }[]> =>
    (await fixture.json<{ parts: { offset: number; size: number }[] }>(`/v1/uploads/${id}`)).parts;
  const finish = (path: string, id: string, size: number, headers = {}): Promise<Answer> =>
    fixture.ask(`/v1/files/${path}?upload=${id}&size=${size}`, { method: 'PUT', headers });

  it('becomes a file when all parts are there, and leaves nothing else', async () => {
    const id = newId();
    assert.deepEqual(await partsOf(id), []);
    assert.equal((await send(id, 10, 'world')).status, 204);
    assert.equal((await send(id, 0, 'hello, old')).status, 204);
    assert.equal((await send(id, 0, 'hello, new')).status, 204);
    assert.deepEqual(await partsOf(id), [
      { offset: 0, size: 10 },
      { offset: 10, size: 5 },
    ]);
    assert.deepEqual(await fixture.names(), ['.uploads']);
    assert.equal((await finish('film', id, 15)).status, 201);
    assert.equal(await fixture.otherReads('film'), 'hello, newworld');
    assert.deepEqual(await fixture.names(), ['film']);
  });

  it('is refused while bytes are missing', async () => {
    const id = newId();
    await send(id, 4, 'tail');
    assert.deepEqual(errorOf(await finish('gap', id, 8)).code, 'INCOMPLETE');
    await send(id, 0, 'head');
    assert.equal(errorOf(await finish('gap', id, 9)).code, 'INCOMPLETE');
    assert.equal((await fixture.ask('/v1/stat/gap')).status, 404);
    assert.equal((await finish('gap', id, 8)).status, 201);
    assert.equal(await fixture.otherReads('gap'), 'headtail');
  });

  it('is refused with a chunked body, unless that is empty', async () => {
    const id = newId();
    await send(id, 0, 'part');
    const headers = { 'transfer-encoding': 'chunked' };
    const url = `/v1/files/chunked?upload=${id}&size=4`;
    const refused = await fixture.ask(url, { method: 'PUT', headers, body: 'a longer body' });
    assert.equal(refused.status, 400);
    assert.equal((await finish('chunked', id, 4, headers)).status, 201);
    assert.equal(await fixture.otherReads('chunked'), 'part');
  });

  it('never empties a file if the size is left out', async () => {
    await fixture.put('kept', 'old');
    const id = newId();
    const withoutSize = (): Promise<Answer> => fixture.ask(`/v1/files/kept?upload=${id}`, { method: 'PUT' });
    assert.equal((await withoutSize()).status, 400);
    await send(id, 4, 'tail');
    assert.equal((await withoutSize()).status, 400);
    assert.equal(await fixture.otherReads('kept'), 'old');
    await fixture.ask(`/v1/uploads/${id}`, { method: 'DELETE' });
    await send(id, 0, '');
    assert.equal((await withoutSize()).status, 204);
  });

  it('keeps nothing of a part whose connection breaks', async () => {
    const id = newId();
    await send(id, 0, 'head');
    const broken = fixture.open(`/v1/uploads/${id}/4`, {
      method: 'PUT',
      headers: { 'content-length': '100' },
    });
    const failed = assert.rejects(answerOf(broken));
    await new Promise((resolve) => broken.write('ta', resolve));
    broken.destroy();
    await failed;
    assert.deepEqual(await partsOf(id), [{ offset: 0, size: 4 }]);
    assert.equal((await fixture.ask(`/v1/uploads/${id}`, { method: 'DELETE' })).status, 204);
    assert.deepEqual(await partsOf(id), []);
    assert.ok(!(await fixture.names()).includes('.uploads'));
  });

  it('begins while the end of another one removes their directory', async (t) => {
    const [ending, id] = [newId(), newId()];
    await send(ending, 0, 'x');
    const { vfs } = fixture.own;
    const mkdir = vfs.mkdir.bind(vfs);
    t.mock.method(vfs, 'mkdir').mock.mockImplementationOnce(async (...args) => {
      await fixture.ask(`/v1/uploads/${ending}`, { method: 'DELETE' });
      return await mkdir(...args);
    });
    const sent = await send(id, 0, 'head');
    assert.equal(sent.status, 204, String(sent.body));
    assert.equal((await finish('raced', id, 4)).status, 201);
  });

  it('checks the conditions of the request at its end', async () => {
    await fixture.put('taken', 'old');
    const id = newId();
    await send(id, 0, 'new');
    const refused = await finish('taken', id, 3, { 'if-none-match': '*' });
    assert.equal(errorOf(refused).code, 'PRECONDITION_FAILED');
    assert.equal((await finish('taken', id, 3)).status, 204);
    assert.equal(await fixture.otherReads('taken'), 'new');
  });

  it('is removed after a week without a new part', async () => {
    const [old, recent] = [newId(), newId()];
    await send(old, 0, 'x');
    await send(recent, 0, 'x');
    const { meta, vfs } = fixture.other;
    const all = await meta.lookup(1 as Ino, Buffer.from('.uploads'));
    const upload = await meta.lookup(all!.ino as Ino, Buffer.from(old));
    const mtime = { sec: meta.now().sec - 8 * 24 * 3600, nsec: 0 };
    await vfs.setattr(ROOT, upload!.ino as Ino, { mtime });
    assert.equal(await removeIdle(fixture.gateway.context, new AbortController().signal), 1);
    assert.deepEqual([(await partsOf(old)).length, (await partsOf(recent)).length], [0, 1]);
  });

  it('is not confused with an old directory of a user', async () => {
    await fixture.put('.uploads/2019/photo?parents', 'mine');
    const { ino } = await fixture.json<{ ino: Ino }>('/v1/stat/.uploads/2019');
    await fixture.other.vfs.setattr(ROOT, ino, { mtime: { sec: 1, nsec: 0 } });
    assert.equal(await removeIdle(fixture.gateway.context, new AbortController().signal), 0);
    assert.equal(await fixture.otherReads('.uploads/2019/photo'), 'mine');
  });

  it('needs a proper id and offset', async () => {
    assert.equal((await send('../../etc', 0, '')).status, 400);
    assert.equal((await send(newId(), -1, '')).status, 400);
    assert.equal((await finish('x', 'short', 1)).status, 400);
    const body = { method: 'PUT', body: 'more' };
    assert.equal((await fixture.ask(`/v1/files/x?upload=${newId()}&size=4`, body)).status, 400);
  });
});

describe('PUT of a file', () => {
  it('sets the time that the client gives', async () => {
    const fixture = await GatewayFixture.start();
    const modified = Date.UTC(2001, 1, 3, 4, 5, 6, 789);
    await fixture.ask(`/v1/files/old?modified=${modified}`, { method: 'PUT', body: 'x' });
    const { mtime } = await fixture.json<{ mtime: string }>('/v1/stat/old');
    assert.equal(mtime, new Date(modified).toISOString());
    await fixture.close();
  });
});
