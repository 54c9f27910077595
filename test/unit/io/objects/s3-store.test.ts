import assert from 'node:assert/strict';
import type { RequestListener } from 'node:http';
import { describe } from 'node:test';
import { SystemTimers } from '../../../../src/io/os/system-timers.ts';
import { reply, ScriptedStore } from '../../../support/objects/scripted-store.ts';
import { s3Error } from '../../../support/objects/store-proxy.ts';

const key = (name: string): string => `<Contents><Key>p/${name}</Key></Contents>`;
const page = (xml: string): RequestListener => reply(`<ListBucketResult>${xml}</ListBucketResult>`);
const LAST = '<IsTruncated>false</IsTruncated>';
const more = (token: string): string =>
  `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`;
const breaksOff: RequestListener = (_, outgoing) =>
  void outgoing.writeHead(200, { 'content-length': 9 }).write('x', () => outgoing.destroy());

describe('the client of a bucket', () => {
  ScriptedStore.it('gives a whole listing, or fails', async (store, t) => {
    t.mock.method(SystemTimers.prototype, 'sleep', async () => undefined);
    const client = store.client();
    const listed = async (...answers: RequestListener[]): Promise<string[]> => {
      const names = [];
      store.answers = answers;
      for await (const name of client.list('')) names.push(name);
      return names;
    };
    assert.deepEqual(
      await listed(page(key('a') + more('1')), reply(''), page(more('2')), page(key('b') + LAST)),
      ['a', 'b'],
    );
    for (const [name, answer] of Object.entries({
      'no body': reply(''),
      'the page of a proxy': reply('<html><body>Sign in</body></html>'),
      'half of the XML': reply(`<ListBucketResult>${LAST}${key('a')}`),
      'half of the body': breaksOff,
      'no token': page(`${key('a')}<IsTruncated>true</IsTruncated>`),
      'a token that repeats': page(key('a') + more('1')),
      'too few names': page(`<KeyCount>2</KeyCount>${key('a')}${LAST}`),
    })) {
      await assert.rejects(listed(answer), { name: 'ObjectStoreError' }, name);
    }
  });

  ScriptedStore.it('waits for a store that has answered, and only once in vain', async (store, t) => {
    let nowMs = 0;
    t.mock.method(SystemTimers.prototype, 'nowMs', () => nowMs);
    t.mock.method(SystemTimers.prototype, 'sleep', async () => {
      nowMs += 10_000;
    });
    const client = store.client({ patienceMs: 60_000 });
    const hangsUp: RequestListener = (incoming) => void incoming.destroy();
    const busy = s3Error(503, 'ServiceUnavailable');
    for (const [answers, result, waitedMs] of [
      [[hangsUp], /does not answer/, 0],
      [[breaksOff, busy, busy, reply('whole')], /^whole$/, 30_000],
      [[hangsUp, breaksOff, breaksOff, breaksOff, reply('whole')], /^whole$/, 40_000],
      [[s3Error(403, 'AccessDenied')], /s3:ListBucket/, 0],
      [[s3Error(403, 'InvalidObjectState')], /is archived/, 0],
      [[s3Error(403, 'storage_cap_exceeded')], /cap or quota/, 0],
      [[busy], /status 503/, 60_000],
      [[busy], /status 503/, 0],
    ] as const) {
      [store.answers, nowMs] = [[...answers], 0];
      assert.match(await client.get('x').then(String, String), result);
      assert.equal(nowMs, waitedMs, `${result}`);
    }
  });

  ScriptedStore.it('moves to the region that the store names', async (store) => {
    const client = store.client();
    store.answers = [
      reply('<Error><Code>PermanentRedirect</Code></Error>', 301, { 'x-amz-bucket-region': 'eu-west-1' }),
      reply(''),
      reply('<Error><Code>AuthorizationHeaderMalformed</Code><Region>garage</Region></Error>', 400),
      reply(''),
      s3Error(301, 'PermanentRedirect'),
    ];
    await client.get('x');
    await client.get('x');
    assert.deepEqual(store.takeSigners(), [
      'filed us-east-1',
      'filed eu-west-1',
      'filed eu-west-1',
      'filed garage',
    ]);
    await assert.rejects(client.get('x'), /another region; add --region/);
  });

  ScriptedStore.it('writes with a condition, a storage class and encryption', async (store) => {
    const client = store.client({ storageClass: 'STANDARD_IA', sse: 'AES256' });
    store.answers = [s3Error(412, 'PreconditionFailed'), s3Error(501, 'NotImplemented'), reply('')];
    await client.put('taken', Uint8Array.of(1), { ifAbsent: true });
    await client.put('unconditional', Uint8Array.of(1), { ifAbsent: true });
    await client.put('large', new Uint8Array(200_000));
    const names = ['if-none-match', 'x-amz-storage-class', 'x-amz-server-side-encryption'];
    assert.deepEqual(
      store.requests.map(({ headers }) => names.map((name) => headers[name]).join()),
      ['*,,AES256', '*,,AES256', ',,AES256', ',STANDARD_IA,AES256'],
    );
  });

  ScriptedStore.it('warns of the settings that concern its prefix', async (store) => {
    const client = store.client();
    const rule = (xml: string): RequestListener =>
      reply(`<LifecycleConfiguration><Rule>${xml}</Rule></LifecycleConfiguration>`);
    const expires = (filter: string): RequestListener =>
      rule(`<Status>Enabled</Status><Filter>${filter}</Filter><Expiration><Days>1</Days></Expiration>`);
    const moves = (to: string): RequestListener =>
      rule(`<Status>Enabled</Status><Transition><StorageClass>${to}</StorageClass></Transition>`);
    for (const [answer, expected] of [
      [expires(''), /lifecycle/],
      [expires('<Prefix>p/data/</Prefix>'), /lifecycle/],
      [expires('<Prefix>photos/</Prefix>'), /^$/],
      [expires('<Tag><Key>a</Key><Value>b</Value></Tag>'), /^$/],
      [moves('GLACIER'), /lifecycle/],
      [moves('STANDARD_IA'), /^$/],
      [rule('<Action><Delete/></Action><Condition><Age>1</Age></Condition>'), /lifecycle/],
      [reply('<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>'), /versions/],
      [s3Error(403, 'AccessDenied'), /s3:GetBucketVersioning.*s3:GetLifecycleConfiguration/],
      [s3Error(501, 'NotImplemented'), /^$/],
    ] as const) {
      store.answers = [answer];
      assert.match((await client.warnings()).join(), expected);
    }
  });
});
