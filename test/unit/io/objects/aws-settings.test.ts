import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { describe } from 'node:test';
import { issueCertificate } from '../../../../src/io/tls/certificate.ts';
import { bucketOf } from '../../../../src/text/bucket-url.ts';
import { reply, ScriptedStore } from '../../../support/objects/scripted-store.ts';

const EXPIRATION = '2099-01-01T00:00:00Z';
/** Older versions of Node.js connect directly. */
const KNOWS_PROXIES = process.allowedNodeEnvironmentFlags.has('--use-env-proxy');

describe('the settings of the AWS tools', () => {
  ScriptedStore.it(
    'give the region and the endpoint: flags, then variables, then the profile',
    async (store) => {
      const at = (port: number): string => `http://127.0.0.1:${port}`;
      store.write(
        'config',
        `[default]\r\nregion = one # a comment\r\nendpoint_url=${at(1)}/\r\n[profile b]\nservices = own\n[services own]\ns3 =\n  endpoint_url = ${at(2)}\n`,
      );
      for (const [variables, flags, expected] of [
        [{ AWS_ENDPOINT_URL: '' }, {}, ['one', at(1)]],
        [{}, { profile: 'b' }, ['us-east-1', at(2)]],
        [{ AWS_PROFILE: 'b', AWS_DEFAULT_REGION: 'two' }, {}, ['two', at(2)]],
        [{ AWS_REGION: 'three', AWS_ENDPOINT_URL: at(3) }, {}, ['three', at(3)]],
        [{ AWS_ENDPOINT_URL_S3: at(4) }, {}, ['three', at(4)]],
        [{}, { region: 'five', endpoint: at(5) }, ['five', at(5)]],
        [{ AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'true' }, {}, ['three', '']],
      ] as const) {
        Object.assign(process.env, variables);
        const { region, endpoint } = bucketOf('s3://bucket', flags);
        assert.deepEqual([region, endpoint], expected);
      }
      Object.assign(process.env, { AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: '', AWS_ENDPOINT_URL_S3: 'no URL' });
      assert.throws(() => bucketOf('s3://bucket', {}), /AWS_ENDPOINT_URL.* is wrong/);
      assert.throws(() => bucketOf('s3://a--usw2-az1--x-s3', {}), /directory bucket/);
    },
  );

  ScriptedStore.it(
    'give the role of a container, but not in place of a profile that fails',
    async (store) => {
      store.write(
        'config',
        '[profile fails]\ncredential_process = false\n[profile bare]\nregion = eu-west-1\n',
      );
      await assert.rejects(store.client().get('x'), /there is no key: set AWS_ACCESS_KEY_ID/);
      process.env['AWS_CONTAINER_CREDENTIALS_FULL_URI'] = `${store.endpoint}/role`;
      store.answers = [
        reply(
          JSON.stringify({ AccessKeyId: 'role', SecretAccessKey: 's', Token: 't', Expiration: EXPIRATION }),
        ),
      ];
      await store.client().get('x');
      await store.client({ profile: 'bare' }).get('x');
      await assert.rejects(
        store.client({ profile: 'fails' }).get('x'),
        /the profile fails gives no key \(.*false/,
      );
      await assert.rejects(store.client({ profile: 'misspelt' }).get('x'), /write the profile misspelt/);
      Object.assign(process.env, {
        AWS_PROFILE: 'fails',
        AWS_ACCESS_KEY_ID: 'set',
        AWS_SECRET_ACCESS_KEY: 's',
      });
      await store.client().get('x');
      assert.deepEqual(store.takeSigners(), ['role us-east-1', 'role eu-west-1', 'set us-east-1']);
    },
  );

  ScriptedStore.it('give the roles of STS, in the region of the bucket', async (store) => {
    const arn = 'arn:aws:iam::123456789012:role/a';
    const key = `<AccessKeyId>role</AccessKeyId><SecretAccessKey>s</SecretAccessKey><Expiration>${EXPIRATION}</Expiration>`;
    const grant = (call: string) =>
      reply(
        `<${call}Response><${call}Result><Credentials>${key}</Credentials></${call}Result></${call}Response>`,
      );
    store.write(
      'config',
      `[profile a]\nrole_arn = ${arn}\nsource_profile = b\n[profile b]\naws_access_key_id = user\naws_secret_access_key = s\n`,
    );
    store.answers = [grant('AssumeRole'), reply(''), grant('AssumeRoleWithWebIdentity'), reply('')];
    await store.client({ profile: 'a', region: 'eu-west-1' }).get('x');
    Object.assign(process.env, {
      AWS_ROLE_ARN: arn,
      AWS_WEB_IDENTITY_TOKEN_FILE: store.write('token', 'pod'),
    });
    await store.client().get('x');
    assert.deepEqual(store.takeSigners(), ['user eu-west-1', 'role eu-west-1', 'role us-east-1']);
  });

  ScriptedStore.it('give a private CA and a proxy', async (proxy, t) => {
    const { publicKey, privateKey } = generateKeyPairSync('ed25519');
    const valid = { notBefore: new Date(0), notAfter: new Date(EXPIRATION) };
    const authority = { name: 'private', key: privateKey };
    const ca = issueCertificate(authority, { subject: 'private', publicKey, ...valid });
    const own = generateKeyPairSync('ed25519');
    const cert = issueCertificate(authority, {
      subject: 'localhost',
      publicKey: own.publicKey,
      uri: 'a:b',
      ...valid,
    });
    const server = createServer(
      { cert, key: own.privateKey.export({ format: 'pem', type: 'pkcs8' }) },
      reply('secure'),
    );
    t.after(() => server.close().closeAllConnections());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    let tunnels = 0;
    proxy.server.on('connect', (_, socket) => {
      const onward = connect(port, '127.0.0.1');
      tunnels++;
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      for (const each of [socket, onward]) each.on('error', () => each.destroy());
      socket.pipe(onward).pipe(socket);
    });
    for (const [variables, result, isProxied] of [
      [{}, /name its CA in AWS_CA_BUNDLE/, false],
      [{ AWS_CA_BUNDLE: '/no/such/file' }, /AWS_CA_BUNDLE or ca_bundle cannot be read/, false],
      [{ AWS_CA_BUNDLE: proxy.write('ca.pem', ca) }, /^secure$/, false],
      [{ HTTPS_PROXY: new URL(proxy.endpoint).host }, /^secure$/, KNOWS_PROXIES],
      [{ no_proxy: 'localhost' }, /^secure$/, false],
    ] as const) {
      Object.assign(process.env, variables);
      tunnels = 0;
      assert.match(
        await proxy
          .client({ endpoint: `https://localhost:${port}` })
          .get('x')
          .then(String, String),
        result,
      );
      assert.equal(tunnels, Number(isProxied));
    }
  });
});
