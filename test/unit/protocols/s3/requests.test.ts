import assert from 'node:assert/strict';
import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import { after, before, test } from 'node:test';
import { Sha256 } from '@aws-sdk/checksums/sha';
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  ListBucketsCommand,
  ListObjectVersionsCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { SignatureV4 } from '@smithy/signature-v4';
import { defined } from '../../../../src/base/assert.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { type Answer, answerOf } from '../../../support/mount/gateway-fixture.ts';
import { HOMES, S3Fixture, SECRET } from '../../../support/mount/s3-fixture.ts';

let fixture: S3Fixture;

before(async () => {
  fixture = await S3Fixture.start();
  await fixture.client().send(new CreateBucketCommand({ Bucket: 'open' }));
  await fixture.client().send(new CreateBucketCommand({ Bucket: 'secret' }));
});
after(() => fixture.close());

const signer = new SignatureV4({
  credentials: { accessKeyId: 'all', secretAccessKey: SECRET },
  region: 'anywhere',
  service: 's3',
  sha256: Sha256,
  uriEscapePath: false,
});

interface Raw {
  readonly method?: string;
  readonly path: string;
  readonly query?: Record<string, string>;
  readonly headers?: Record<string, string>;
  readonly body?: string;
}

const described = ({ method = 'GET', path, query = {}, headers = {} }: Raw) => ({
  method,
  path,
  query,
  protocol: 'http:',
  hostname: '127.0.0.1',
  port: fixture.port,
  headers: { host: `127.0.0.1:${fixture.port}`, ...headers },
});

async function send(raw: Raw): Promise<Answer> {
  const { method, path, query = {}, headers, body } = raw;
  const search = new URLSearchParams(query).toString().replaceAll('+', '%20');
  const target = search === '' ? path : `${path}?${search}`;
  const sent = httpRequest({
    host: '127.0.0.1',
    port: fixture.port,
    path: target,
    method,
    headers,
    agent: false,
  });
  const answer = answerOf(sent);
  sent.end(body);
  return await answer;
}

/** Signs a request without its body, and sends it. */
async function signed(raw: Raw, signingDate = new Date()): Promise<Answer> {
  const headers = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD', ...raw.headers };
  const { headers: all } = await signer.sign(described({ ...raw, headers }), { signingDate });
  return await send({ ...raw, headers: all });
}

const codeOf = ({ status, body }: Answer): string =>
  `${status} ${/<Code>(.*)<\/Code>/.exec(body.toString())?.[1] ?? ''}`;

test('a request needs the signature of a known key, made now', async () => {
  assert.equal(codeOf(await send({ path: '/' })), '403 AccessDenied');
  assert.equal(codeOf(await signed({ path: '/' })), '200 ');
  const list = new ListBucketsCommand();
  await assert.rejects(fixture.client('all', 'wrong').send(list), { name: 'SignatureDoesNotMatch' });
  await assert.rejects(fixture.client('nobody').send(list), { name: 'InvalidAccessKeyId' });
  for (const minutes of [-16, 16]) {
    const date = new Date(Date.now() + minutes * 60_000);
    assert.equal(codeOf(await signed({ path: '/' }, date)), '403 RequestTimeTooSkewed');
  }
  const old = await send({ path: '/', headers: { authorization: 'AWS all:c2lnbmF0dXJl' } });
  assert.equal(codeOf(old), '400 AuthorizationHeaderMalformed');
});

test('a key sees and changes only its buckets', async () => {
  const put = (client: string, Bucket: string): Promise<unknown> =>
    fixture.client(client).send(new PutObjectCommand({ Bucket, Key: 'x', Body: 'x' }));
  await put('open', 'open');
  await put('all', 'secret');
  await assert.rejects(put('open', 'secret'), { name: 'AccessDenied' });
  await assert.rejects(put('reader', 'open'), { name: 'AccessDenied' });
  await fixture.client('reader').send(new GetObjectCommand({ Bucket: 'secret', Key: 'x' }));
  const { Buckets } = await fixture.client('open').send(new ListBucketsCommand());
  assert.deepEqual(
    Buckets?.map(({ Name }) => Name),
    ['open'],
  );
  const steal = new CopyObjectCommand({ Bucket: 'open', Key: 'stolen', CopySource: 'secret/x' });
  await assert.rejects(fixture.client('open').send(steal), { name: 'AccessDenied' });
});

test('a link works without other credentials, until it expires or is changed', async () => {
  await fixture.client().send(new PutObjectCommand({ Bucket: 'open', Key: 'a b', Body: 'linked' }));
  const link = async (age: number, more: Record<string, string> = {}): Promise<Answer> => {
    const raw = { path: '/open/a%20b', query: { 'response-content-type': 'a/b' } };
    const options = { expiresIn: 60, signingDate: new Date(Date.now() - age * 1000) };
    const headers = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
    const { query } = await signer.presign(described({ ...raw, headers }), options);
    return await send({ ...raw, query: { ...(query as Record<string, string>), ...more } });
  };
  const good = await link(0);
  assert.deepEqual([good.body.toString(), good.headers['content-type']], ['linked', 'a/b']);
  assert.equal(codeOf(await link(61)), '403 AccessDenied');
  assert.equal(codeOf(await link(0, { 'X-Amz-Expires': '6000' })), '403 SignatureDoesNotMatch');
  assert.equal(codeOf(await link(0, { 'response-content-type': 'text/html' })), '403 SignatureDoesNotMatch');
});

test('keys that are no path in the tree are refused', async () => {
  for (const key of ['../secret/x', 'a/../../secret/x', 'a//b', '/a', './a', 'a%00b', 'a'.repeat(256)]) {
    const answer = await signed({
      method: 'PUT',
      path: `/open/${key}`,
      body: 'x',
      headers: { 'content-length': '1' },
    });
    assert.match(codeOf(answer), /^400 (InvalidArgument|KeyTooLongError)$/, key);
  }
  assert.match(codeOf(await signed({ path: '/../x' })), /^400 InvalidBucketName$/);
  assert.match(codeOf(await signed({ path: '/.s3-uploads/x' })), /^400 InvalidBucketName$/);
});

test('an operation that does not exist is not taken for another', async () => {
  const put = { method: 'PUT', path: '/open/x', query: { retention: '' }, body: '<Retention/>' };
  assert.equal(codeOf(await signed(put)), '501 NotImplemented');
  assert.equal(codeOf(await signed({ path: '/open', query: { policy: '' } })), '501 NotImplemented');
  const got = await fixture.client().send(new GetObjectCommand({ Bucket: 'open', Key: 'x' }));
  assert.equal(await got.Body!.transformToString(), 'x');
});

test('a demand that cannot be met is refused, and nothing is stored or deleted', async () => {
  const path = '/open/demanding';
  const demands = {
    'x-amz-object-lock-mode': 'COMPLIANCE',
    'x-amz-server-side-encryption': 'AES256',
    'x-amz-server-side-encryption-customer-algorithm': 'AES256',
    'x-amz-checksum-blake3': 'AAAA',
    'x-amz-write-offset-bytes': '3',
  };
  for (const [name, value] of Object.entries(demands)) {
    const refused = await signed({ method: 'PUT', path, headers: { [name]: value }, body: 'x' });
    assert.equal(codeOf(refused), '501 NotImplemented', name);
  }
  assert.equal(codeOf(await signed({ path })), '404 NoSuchKey');
  const locked = { 'x-amz-bucket-object-lock-enabled': 'true' };
  assert.equal(
    codeOf(await signed({ method: 'PUT', path: '/locked', headers: locked })),
    '501 NotImplemented',
  );
  assert.equal((await signed({ method: 'PUT', path, body: 'x' })).status, 200);
  const sized = await signed({ method: 'DELETE', path, headers: { 'x-amz-if-match-size': '7' } });
  assert.equal(codeOf(sized), '501 NotImplemented');
  assert.equal((await signed({ path })).status, 200);
});

test('buckets are listed in pages, by prefix and by region', async () => {
  const s3 = fixture.client();
  const names = async (more: object): Promise<(string | undefined)[]> =>
    ((await s3.send(new ListBucketsCommand(more))).Buckets ?? []).map(({ Name }) => Name);
  const all = await names({});
  const first = await s3.send(new ListBucketsCommand({ MaxBuckets: 1 }));
  const rest = await names({ ContinuationToken: first.ContinuationToken });
  assert.deepEqual([first.Buckets?.[0]?.Name, ...rest], all);
  assert.ok(rest.length > 0);
  assert.deepEqual(await names({ Prefix: 'sec' }), ['secret']);
  assert.deepEqual(await names({ BucketRegion: 'eu-west-1' }), []);
});

test('malformed XML is refused', async () => {
  const post = async (body: string): Promise<string> =>
    codeOf(await signed({ method: 'POST', path: '/open', query: { delete: '' }, body }));
  for (const body of [
    '',
    '<Delete>',
    '<Delete><Object/></Delete>',
    '<Delete><__proto__><Object><Key>k</Key></Object></__proto__></Delete>',
    '<Delete><Object><Key>k</Key><Key>l</Key></Object></Delete>',
    `<Delete><Object><Key>k</Key></Object>${'<a/>'.repeat(200_000)}</Delete>`,
    `${'<a>'.repeat(1000)}${'</a>'.repeat(1000)}`,
    '<!DOCTYPE x [<!ENTITY y "z">]><Delete><Object><Key>&y;</Key></Object></Delete>',
    `<Delete>${'<Object><Key>k</Key></Object>'.repeat(1001)}</Delete>`,
  ]) {
    assert.equal(await post(body), '400 MalformedXML', body.slice(0, 50));
  }
  assert.equal(await post(`<Delete>${' '.repeat(2 ** 22)}</Delete>`), '400 EntityTooLarge');
});

test('each way to write a key in XML deletes that key and no other', async () => {
  const s3 = fixture.client();
  const Bucket = 'escapes';
  await s3.createBucket({ Bucket });
  const written = {
    "it's": 'it&#39;s',
    '"a"': '&#x22;a&quot;',
    'Icon\r': 'Icon&#xD;',
    'a\nb\x01': 'a&#10;b&#1;',
    '😀\u0085': '&#x1F600;&#133;',
    'raw\x01\x7f\u0085\u2028': 'raw\x01\x7f\u0085\u2028',
    'section\x01\u0085<': '<![CDATA[section\x01\u0085<]]>',
    '&lt;': '&amp;lt;',
    '&#34;': '&#38;#34;',
    '<&amp;': '<![CDATA[<&amp;]]>',
    ' 007 ': ' 007 ',
  };
  const kept = ['"', '&nbsp;', '7', '<', 'Icon\n', 'cr\r', 'it&#39;s'];
  for (const Key of [...Object.keys(written), ...kept]) await s3.putObject({ Bucket, Key, Body: 'x' });
  const remove = (keys: readonly string[]): Promise<Answer> => {
    const body = `<Delete>${keys.map((key) => `<Object><Key>${key}</Key></Object>`).join('')}</Delete>`;
    return signed({ method: 'POST', path: `/${Bucket}`, query: { delete: '' }, body });
  };
  for (const wrong of ['&nbsp;', '7&#0;', '7&#xD800;', '7&#x110000;', '7&']) {
    assert.equal(codeOf(await remove([wrong])), '400 MalformedXML', wrong);
  }
  assert.equal((await remove(Object.values(written))).status, 200);
  // XML 1.1 would read both as `Icon\n`.
  assert.equal((await remove(['Icon\u0085', 'Icon\u2028'])).status, 200);
  const left = (await s3.listObjectsV2({ Bucket })).Contents?.map(({ Key }) => Key);
  assert.deepEqual(left, kept);
  assert.match((await signed({ path: `/${Bucket}` })).body.toString(), /<Key>cr&#13;</);
});

/** Sends a request as a presigned link, which has its `x-amz-*` headers in the query. */
async function linked(raw: Raw): Promise<Answer> {
  const headers = { 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD', ...raw.headers };
  const { query } = await signer.presign(described({ ...raw, headers }), { expiresIn: 60 });
  return await send({ ...raw, headers: {}, query: query as Record<string, string> });
}

test('the parameters of a link count as its headers', async () => {
  const s3 = fixture.client();
  const put = (headers: Record<string, string>, body = ''): Promise<Answer> =>
    linked({ method: 'PUT', path: '/open/linked', headers, body });
  // The first checksum is that of no content, which the SDK adds to every link.
  await put({ 'x-amz-meta-color': 'red', 'x-amz-tagging': 'a=b', 'x-amz-checksum-crc32': 'AAAAAA==' }, 'old');
  const head = await s3.headObject({ Bucket: 'open', Key: 'linked' });
  assert.deepEqual([head.Metadata, head.TagCount], [{ color: 'red' }, 1]);
  assert.equal(codeOf(await put({ 'x-amz-checksum-crc32': 'AAAAAQ==' }, 'new')), '400 BadDigest');
  assert.equal(codeOf(await put({ 'x-amz-object-lock-mode': 'COMPLIANCE' })), '501 NotImplemented');
  await s3.putObject({ Bucket: 'open', Key: 'a source', Body: 'copied' });
  assert.equal((await put({ 'x-amz-copy-source': 'open/a%20source' })).status, 200);
  assert.equal((await signed({ path: '/open/linked' })).body.toString(), 'copied');
});

test('headers beyond ASCII come back with the bytes that were sent', async () => {
  const value = 'attachment; filename="ü 日本.txt"';
  await linked({ method: 'PUT', path: '/open/named', headers: { 'x-amz-meta-name': value }, body: 'x' });
  for (const method of ['GET', 'HEAD']) {
    const { headers } = await linked({
      method,
      path: '/open/named',
      query: { 'response-content-disposition': value },
    });
    for (const name of ['x-amz-meta-name', 'content-disposition']) {
      assert.equal(Buffer.from(String(headers[name]), 'latin1').toString(), value, `${method} ${name}`);
    }
  }
});

test('a link with Signature Version 2 does what was signed, and nothing else', async () => {
  const link = (Expires: number, more: object = {}, path = '/open/legacy'): Promise<Answer> => {
    const text = `PUT\n\n\n${Expires}\nx-amz-meta-a:b\n/open/legacy`;
    const Signature = createHmac('sha1', SECRET).update(text).digest('base64');
    const query = { AWSAccessKeyId: 'all', Expires: `${Expires}`, Signature, 'x-amz-meta-a': 'b', ...more };
    return send({ method: 'PUT', path, query, body: 'x' });
  };
  const soon = Math.floor(Date.now() / 1000) + 3600;
  assert.equal(codeOf(await link(soon - 7200)), '403 AccessDenied');
  for (const more of [{ Expires: `${soon + 1}` }, { 'x-amz-copy-source': 'secret/x' }, { tagging: '' }]) {
    assert.equal(codeOf(await link(soon, more)), '403 SignatureDoesNotMatch');
  }
  assert.equal(codeOf(await link(soon, {}, '/open/other')), '403 SignatureDoesNotMatch');
  assert.equal(codeOf(await link(soon, { AWSAccessKeyId: 'reader' })), '403 AccessDenied');
  assert.equal((await link(soon)).status, 200);
  assert.equal((await signed({ path: '/open/legacy' })).headers['x-amz-meta-a'], 'b');
});

test('a trailer may have a line feed behind its checksum, but must have the checksum', async () => {
  const headers = {
    'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
    'x-amz-decoded-content-length': '5',
    'x-amz-trailer': 'x-amz-checksum-crc32',
  };
  const put = async (trailer: string): Promise<string> =>
    codeOf(await signed({ method: 'PUT', path: '/open/t', headers, body: `5\r\nhello\r\n0\r\n${trailer}` }));
  for (const end of ['\r\n\r\n', '\n\r\n\r\n']) {
    assert.equal(await put(`x-amz-checksum-crc32:NhCmhg==${end}`), '200 ');
    assert.equal(await put(`x-amz-checksum-crc32:AAAAAA==${end}`), '400 BadDigest');
  }
  assert.equal(await put(''), '400 BadDigest');
  assert.equal(await put('\r\n'.repeat(100)), '400 InvalidRequest');
});

test('a client is asked for its body only if the request is admitted', async () => {
  const ask = async (path: string): Promise<[boolean, Answer]> => {
    const own = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD', 'content-length': '1', expect: '100-continue' };
    const { headers } = await signer.sign(described({ method: 'PUT', path, headers: own }));
    const sent = httpRequest({
      host: '127.0.0.1',
      port: fixture.port,
      path,
      method: 'PUT',
      headers,
      agent: false,
    });
    const answer = answerOf(sent);
    const asked = await Promise.race([once(sent, 'continue').then(() => true), answer.then(() => false)]);
    sent.end('x');
    return [asked, await answer];
  };
  const [asked, refusal] = await ask('/absent/x');
  assert.deepEqual([asked, codeOf(refusal)], [false, '404 NoSuchBucket']);
  assert.ok(refusal.body.includes(`<RequestId>${refusal.headers['x-amz-request-id']}</RequestId>`));
  const [askedNow, stored] = await ask('/open/expected');
  assert.deepEqual([askedNow, stored.status], [true, 200]);
});

/** A body in signed chunks, as older SDKs send it. */
async function chunked(
  chunks: readonly string[],
  change: (body: string) => string = (body) => body,
): Promise<Answer> {
  const headers = {
    'x-amz-content-sha256': 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD',
    'x-amz-decoded-content-length': String(chunks.join('').length),
    'content-encoding': 'aws-chunked',
  };
  const raw = { method: 'PUT', path: '/open/chunked', headers };
  const signingDate = new Date();
  const request = await signer.sign(described(raw), { signingDate });
  const date = request.headers['x-amz-date'] ?? '';
  const hash = (text: string): string => createHash('sha256').update(text).digest('hex');
  let signature = /Signature=(\w+)/.exec(request.headers['authorization'] ?? '')?.[1] ?? '';
  let body = '';
  for (const chunk of [...chunks, '']) {
    const scope = `${date.slice(0, 8)}/anywhere/s3/aws4_request`;
    const text = ['AWS4-HMAC-SHA256-PAYLOAD', date, scope, signature, hash(''), hash(chunk)].join('\n');
    signature = await signer.sign(text, { signingDate });
    body += `${chunk.length.toString(16)};chunk-signature=${signature}\r\n${chunk}\r\n`;
  }
  return await send({ ...raw, headers: request.headers, body: change(body) });
}

test('signed chunks are checked one by one', async () => {
  const read = async (): Promise<string> => {
    const got = await fixture.client().send(new GetObjectCommand({ Bucket: 'open', Key: 'chunked' }));
    assert.equal(got.ContentEncoding, undefined);
    return await got.Body!.transformToString();
  };
  assert.equal(codeOf(await chunked(['one ', 'two'])), '200 ');
  assert.equal(await read(), 'one two');
  assert.equal(
    codeOf(await chunked(['one ', 'two'], (body) => body.replace('two', 'TWO'))),
    '403 SignatureDoesNotMatch',
  );
  assert.equal(
    codeOf(await chunked(['one'], (body) => body.slice(0, body.indexOf('0;')))),
    '400 IncompleteBody',
  );
  assert.equal(codeOf(await chunked(['one'], () => `${'f'.repeat(5000)}\r\n`)), '400 InvalidArgument');
  assert.equal(codeOf(await chunked(['one'], (body) => `${body}more`)), '400 InvalidArgument');
  assert.equal(await read(), 'one two');
});

test('errors have no namespace, because botocore finds no code in one', async () => {
  const { body } = await send({ path: '/open/absent' });
  assert.match(body.toString(), /^<\?xml[^>]*>\n<Error><Code>/);
});

test('a new bucket needs a name as in DNS', async () => {
  const client = fixture.client();
  for (const Bucket of ['a..b', 'a.-b', 'a-.b', '192.168.5.123', 'Upper', 'ab']) {
    await assert.rejects(
      client.send(new CreateBucketCommand({ Bucket })),
      { name: 'InvalidBucketName' },
      Bucket,
    );
  }
  await client.send(new CreateBucketCommand({ Bucket: 'a.b-c.1' }));
});

test('every object has one version, and only that can be deleted', async () => {
  const client = fixture.client();
  const object = { Bucket: 'open', Key: 'versioned' };
  await client.send(new PutObjectCommand({ ...object, Body: 'x' }));
  const { Versions = [] } = await client.send(
    new ListObjectVersionsCommand({ Bucket: 'open', Prefix: 'versioned' }),
  );
  assert.deepEqual(
    Versions.map(({ Key, VersionId, IsLatest }) => [Key, VersionId, IsLatest]),
    [['versioned', 'null', true]],
  );
  const remove = async (VersionId: string): Promise<string | undefined> => {
    const Delete = { Objects: [{ Key: 'versioned', VersionId }] };
    return (await client.send(new DeleteObjectsCommand({ Bucket: 'open', Delete }))).Errors?.[0]?.Code;
  };
  assert.equal(await remove('older'), 'NoSuchVersion');
  await client.send(new GetObjectCommand(object));
  assert.equal(await remove('null'), undefined);
  await assert.rejects(client.send(new GetObjectCommand(object)), { name: 'NoSuchKey' });
});

test('a client with a directory of its own has its buckets there, and sees no others', async () => {
  await fixture.client().send(new PutObjectCommand({ Bucket: 'secret', Key: 'seen', Body: 'text' }));
  const found = await fixture.http.other.meta.lookup(ROOT_INO, Buffer.from('open'));
  HOMES.set('home', defined(found, 'the bucket').ino as Ino);
  const client = fixture.client('home');
  await client.send(new CreateBucketCommand({ Bucket: 'inner' }));
  const { Buckets = [] } = await client.send(new ListBucketsCommand({}));
  assert.deepEqual(
    Buckets.map(({ Name }) => Name),
    ['inner'],
  );
  await assert.rejects(client.send(new GetObjectCommand({ Bucket: 'secret', Key: 'seen' })), /bucket/);
  const copy = { Bucket: 'inner', Key: 'copy', CopySource: 'secret/seen' };
  await assert.rejects(client.send(new CopyObjectCommand(copy)), /bucket/);
  await client.send(new PutObjectCommand({ Bucket: 'inner', Key: 'mine', Body: 'text' }));
  assert.equal(await fixture.http.otherReads('open/inner/mine'), 'text');
});
