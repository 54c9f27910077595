import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { identityOf } from '../../../../src/core/access/person.ts';
import type { Principal } from '../../../../src/core/rules/access.ts';
import { ClientTokens } from '../../../../src/daemon/gateway/client-tokens.ts';
import { TOKEN_CLIENTS_AGE_MS, TOKEN_CLIENTS_AGE_MS_MAX } from '../../../../src/daemon/limits.ts';
import type { ClientList } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { ClusterKey, formatClusterKey } from '../../../../src/io/tls/cluster-key.ts';
import { SteppedTimers } from '../../../support/clock/stepped-timers.ts';

const secret = (seed: number): string => formatClusterKey(new Uint8Array(32).fill(seed));
const OLD = ClusterKey.parse(secret(1));
const BOTH = ClusterKey.parse(`${secret(2)}\n${secret(1)}`);
const NEW = ClusterKey.parse(secret(2));
const ALICE: Principal = { role: 'client', name: 'alice.x', keyId: 'a'.repeat(32) };

describe('the token of a client', () => {
  it('is proved by the key that made it, also while that key is replaced', () => {
    const token = OLD.tokenOf(ALICE);
    assert.deepEqual(OLD.principalOfToken(token), ALICE);
    assert.deepEqual(BOTH.principalOfToken(token), ALICE);
    assert.equal(NEW.principalOfToken(token), undefined);
    assert.deepEqual(NEW.principalOfToken(BOTH.tokenOf(ALICE)), ALICE);
  });

  it('is worth nothing when a character has changed', () => {
    const token = OLD.tokenOf(ALICE);
    // The last character has two bits that are not part of the MAC.
    for (let i = 0; i < token.length - 1; i++) {
      const changed = `${token.slice(0, i)}${token[i] === 'b' ? 'c' : 'b'}${token.slice(i + 1)}`;
      assert.equal(OLD.principalOfToken(changed), undefined, changed);
    }
    assert.equal(OLD.principalOfToken(''), undefined);
  });

  it('has the rights that the leader knows, and ends soon after the client is revoked', async () => {
    const timers = new SteppedTimers();
    const rights = { ...ALICE, readOnly: true, squash: { uid: 7, gid: 8 }, added: undefined };
    let clients = [rights];
    let answers = true;
    let asked = 0;
    const list = async (): Promise<ClientList> => {
      asked++;
      if (!answers) throw new Error('no answer');
      return { clients, version: 0 };
    };
    const tokens = new ClientTokens({
      keys: { clusterKey: OLD },
      timers,
      list,
      accountsOf: async () => new Map(),
    });
    const token = OLD.tokenOf(ALICE);
    const ofName = {
      name: 'alice.x',
      readOnly: true,
      owner: { uid: 7, gid: 8 },
      identity: identityOf(7, 8),
      root: undefined,
    };
    const found = { ...ofName, keyId: ALICE.keyId, label: 'first' };
    assert.equal(await tokens.find('wrong'), undefined);
    assert.equal(asked, 0);
    assert.deepEqual(await Promise.all([tokens.find(token), tokens.find(token)]), [found, found]);
    assert.equal(asked, 1);
    assert.deepEqual(await tokens.named('alice.x'), { tokens: [token], rights: ofName });
    assert.equal(await tokens.named('bob'), undefined);
    clients = [];
    assert.deepEqual(await tokens.find(token), found);
    answers = false;
    timers.advance(TOKEN_CLIENTS_AGE_MS + 1);
    assert.deepEqual(await tokens.find(token), found);
    timers.advance(TOKEN_CLIENTS_AGE_MS_MAX);
    await assert.rejects(tokens.find(token), { code: 'EAGAIN' });
    answers = true;
    assert.equal(await tokens.find(token), undefined);
  });

  it('of the old key works until the leader ends that key, whatever the file of the gateway has', async () => {
    const timers = new SteppedTimers();
    let onlyKey: string | undefined;
    const list = async () => ({
      clients: [{ ...ALICE, readOnly: false, added: undefined }],
      version: 0,
      onlyKey,
    });
    const tokens = new ClientTokens({
      keys: { clusterKey: BOTH },
      timers,
      list,
      accountsOf: async () => new Map(),
    });
    const [old, fresh] = [OLD.tokenOf(ALICE), NEW.tokenOf(ALICE)];
    assert.equal((await tokens.find(old))?.name, ALICE.name);
    assert.deepEqual((await tokens.named(ALICE.name))?.tokens, [fresh, old]);
    onlyKey = NEW.fingerprint;
    timers.advance(TOKEN_CLIENTS_AGE_MS + 1);
    assert.equal(await tokens.find(old), undefined);
    assert.deepEqual((await tokens.named(ALICE.name))?.tokens, [fresh]);
  });
});
