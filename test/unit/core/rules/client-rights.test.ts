import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Principal } from '../../../../src/core/rules/access.ts';
import { blockRefusal, changesRefusal } from '../../../../src/core/rules/client-rights.ts';
import { ClientTable } from '../../../../src/core/rules/client-table.ts';
import { PutBlock } from '../../../../src/gen/ringfs/v1/block.ts';
import type { ClientRights, Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { mkfile } from '../../../support/namespace/namespace-ops.ts';

const KEY_ID = '0'.repeat(32);
const rights = (some: Partial<ClientRights>): ClientRights => ({
  name: 'alice',
  keyId: KEY_ID,
  readOnly: false,
  squash: undefined,
  added: undefined,
  ...some,
});
const alice: Principal = { role: 'client', name: 'alice', keyId: KEY_ID };

const codeOf = (some: Partial<ClientRights>, ...ops: Op[]): string | undefined =>
  changesRefusal(rights(some), ops)?.code;

const chown = (uid: number | undefined): Op => ({
  body: { $case: 'setAttr', value: { ino: 2, uid, clearSuidSgid: false } },
});
const unlock: Op = { body: { $case: 'cancelLock', value: { ino: 2, ticket: 1 } } };

describe('the rights of a client', () => {
  it('to read only let it lock files, and change none', () => {
    assert.equal(codeOf({ readOnly: true }, unlock), undefined);
    assert.equal(codeOf({ readOnly: true }, unlock, chown(undefined)), 'EROFS');
    assert.equal(codeOf({ readOnly: true }, mkfile(1, 'a')), 'EROFS');
    assert.equal(codeOf({}, mkfile(1, 'a')), undefined);
  });

  it('with an owner let it neither make nor give files to others', () => {
    const squash = { uid: 1000, gid: 1000 };
    assert.equal(codeOf({ squash }, chown(undefined)), undefined);
    assert.equal(codeOf({ squash }, chown(1000)), undefined);
    assert.equal(codeOf({ squash }, chown(0)), 'EPERM');
    assert.equal(codeOf({ squash }, mkfile(1, 'a')), 'EPERM');
  });

  it('hold at block nodes, also before these know the list of clients', () => {
    const put = { $case: 'put' as const, value: { ...PutBlock.decode(new Uint8Array()), replicate: true } };
    const table = (some: Partial<ClientRights>): ClientTable =>
      new ClientTable({ clients: [rights(some)], version: 1 });
    assert.equal(blockRefusal(put, alice, table({})), undefined);
    assert.match(blockRefusal(put, alice, table({ readOnly: true })) ?? '', /may only read/);
    assert.match(blockRefusal(put, alice, table({ keyId: 'f'.repeat(32) })) ?? '', /revoked/);
    assert.match(blockRefusal(put, alice, undefined) ?? '', /unknown/);
    assert.equal(blockRefusal(put, undefined, undefined), undefined);
  });
});
