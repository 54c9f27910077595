import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { passwordIn } from '../../../src/daemon/gateway/redis-listener.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { formatClientKey, issueClientKey } from '../../../src/io/tls/client-key.ts';
import { ClusterKey, formatClusterKey } from '../../../src/io/tls/cluster-key.ts';
import { formatContentKey, parseContentKey } from '../../../src/io/tls/content-key.ts';
import { KeyRing } from '../../../src/io/tls/key-ring.ts';
import { savedForms } from '../../support/cli/saved-forms.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-secrets-'));
after(() => rmSync(folder, { recursive: true }));

function saved(content: string | Buffer): string {
  const file = path.join(folder, 'secret');
  writeFileSync(file, content, { mode: 0o600 });
  return file;
}

describe('a key file', () => {
  const [key, older] = [1, 2].map((byte) => formatClusterKey(Buffer.alloc(32, byte))) as [string, string];
  const content = formatContentKey(Buffer.alloc(32, 3));
  const cluster = ClusterKey.parse(key);
  const client = formatClientKey(issueClientKey(cluster, 'laptop', Date.now()));
  const open = (text: string | Buffer): KeyRing =>
    new KeyRing(new SystemTimers(), saved(text), { role: 'admin', name: 'admin', keyId: '' });

  it('gives the same keys in each way to save it, with comments and blanks', () => {
    const texts = [
      ['admin', `# für alle\n\n  ${key}  # new\n${older}\n${content}`],
      ['admin', `${content}\n${key}\n`],
      ['laptop', `Key of the laptop\n${client.replaceAll(/^/gm, '  ')}${content}\n${older}\n`],
    ] as const;
    for (const [name, text] of texts) {
      for (const [form, bytes] of [...savedForms(text), ['Latin-1', Buffer.from(text, 'latin1')] as const]) {
        const { principal, fingerprint, contentKey } = open(bytes);
        const expected = [name, cluster.fingerprint, parseContentKey(content)];
        assert.deepEqual([principal.name, fingerprint, contentKey], expected, form);
      }
    }
  });

  it('is refused with the cause, and without the secret', () => {
    const cases: readonly (readonly [string, RegExp])[] = [
      ['# nothing\n', /is empty/],
      [`"${key}"\n`, /without quotes/],
      [`# a\n${key.slice(0, -1)}\n`, /line 2 .* 47 characters, and a key has 48/],
      [`Our key:\n${key}\n`, /line 1 .* a comment begins with #/],
      [content, /only the content key/],
      [cluster.tokenOf({ role: 'client', name: 'a', keyId: '0'.repeat(32) }), /a token for gateways/],
      [client.slice(0, 200), /cut off/],
      [client.slice(client.indexOf('-----BEGIN CERT')), /no private key/],
      [`{\\rtf1 ${key}}`, /text before 'rfs1/],
      [key.slice(5), /begins with 'rfs1\.'/],
    ];
    for (const [text, cause] of cases) {
      assert.throws(() => open(text), cause);
      assert.throws(
        () => open(text),
        ({ message }: Error) => !message.includes(key.slice(5, 15)),
      );
    }
  });
});

describe('a password file', () => {
  it('gives the same password in each way to save it', () => {
    for (const [name, bytes] of savedForms('# süß 1\nnotes\n')) {
      assert.equal(passwordIn(saved(bytes)), '# süß 1', name);
    }
  });

  it('keeps blanks with a warning, and refuses bytes that are no text', (t) => {
    const write = t.mock.method(process.stderr, 'write', () => true);
    assert.equal(passwordIn(saved('secret \n')), 'secret ');
    assert.match(String(write.mock.calls[0]?.arguments[0]), /blank/);
    assert.throws(() => passwordIn(saved(Buffer.from('süß\n', 'latin1'))), /not UTF-8/);
    assert.throws(() => passwordIn(saved('sec\0ret\n')), /NUL/);
  });

  it('gives no password that others can guess', () => {
    assert.deepEqual(passwordIn(saved(Buffer.from('\ufeff上secret\n', 'utf16le'))), '上secret');
    assert.throws(() => passwordIn(saved('{\\rtf1\\ansi\nsecret}')), /rich text/);
    assert.throws(() => passwordIn(saved('\ufeff\nsecret')), /no password in its first line/);
  });
});
