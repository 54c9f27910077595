import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S_IFDIR } from '../../../src/base/posix.ts';
import { MetaCache } from '../../../src/client/meta/cache/meta-cache.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { bytes } from '../../support/namespace/namespace-ops.ts';

const directory = (ino: number, version: number) =>
  ({ ino, mode: S_IFDIR, version, dataVersion: version }) as Attr;

for (const [listed, expected] of [
  [1, undefined],
  [2, null],
] as const) {
  test(`a listing of version ${listed} answers ${expected} when the attributes of version 2 are displaced`, () => {
    const cache = new MetaCache(() => true, { attrsMax: 1 });
    const token = cache.token();
    cache.putAttr(token, { attr: directory(2, 2), leased: true });
    cache.putPage(token, 2, bytes(''), { attr: directory(2, listed), entries: [], end: true, leased: true });
    cache.putAttr(token, { attr: directory(3, 1), leased: true });
    assert.equal(cache.lookup(2, bytes('new')), expected);
  });
}
