import assert from 'node:assert/strict';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { connect } from 'node:tls';
import { HttpCertificate } from '../../../../src/daemon/gateway/http-certificate.ts';
import { HTTP_CERTIFICATE_CHECK_MS } from '../../../../src/daemon/limits.ts';
import { type Certificate, HttpServer } from '../../../../src/io/http/http-server.ts';
import { SystemTimers } from '../../../../src/io/os/system-timers.ts';
import type { HttpService } from '../../../../src/ports/http.ts';
import { savedForms } from '../../../support/cli/saved-forms.ts';
import { SteppedTimers } from '../../../support/clock/stepped-timers.ts';
import { certificateFor } from '../../../support/net/test-certificate.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const service: HttpService = {
  routes: [],
  admit: () => undefined,
  failure: () => ({ status: 500 }),
  notFound: () => ({ status: 404 }),
};

describe('the certificate of HTTPS', () => {
  let dir = '';
  const files = () => ({ cert: path.join(dir, 'cert.pem'), key: path.join(dir, 'key.pem') });
  const write = ({ cert, key }: Partial<Certificate>): void => {
    if (cert !== undefined) writeFileSync(files().cert, cert);
    if (key !== undefined) writeFileSync(files().key, key);
  };
  before(() => {
    dir = mkdtempSync(path.join(tmpdir(), 'ringfs-https-'));
  });
  after(() => rmSync(dir, { recursive: true }));

  it('is read again when both files have changed, and new connections see it', async () => {
    const [timers, logger] = [new SteppedTimers(), new RecordingLogger()];
    write(certificateFor('first'));
    const certificate = new HttpCertificate(files());
    const server = new HttpServer({ logger, timers: new SystemTimers() }, service, certificate.current);
    certificate.watch(timers, logger, (next) => server.setCertificate(next));
    const port = await server.listen('127.0.0.1:0');
    const shown = async (): Promise<unknown> => {
      const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
      await once(socket, 'secureConnect');
      const { CN } = socket.getPeerCertificate().subject;
      socket.destroy();
      return CN;
    };
    assert.equal(await shown(), 'first');
    const { cert, key } = certificateFor('second');
    write({ cert });
    timers.advance(3 * HTTP_CERTIFICATE_CHECK_MS);
    assert.equal(await shown(), 'first');
    assert.equal(logger.lines.filter(({ level }) => level === 'warn').length, 1);
    write({ key });
    timers.advance(HTTP_CERTIFICATE_CHECK_MS);
    assert.equal(await shown(), 'second');
    certificate.close();
    assert.equal(timers.pending, 0);
    await server.close();
  });

  it('is refused at the start if the files do not belong together', () => {
    write({ ...certificateFor('one'), key: certificateFor('other').key });
    assert.throws(() => new HttpCertificate(files()), /no usable certificate in .*cert\.pem/);
  });

  it('is the same in each way to save its files', () => {
    const { cert, key } = certificateFor('saved');
    const keys = new Map(savedForms(key));
    for (const [name, bytes] of savedForms(cert.replaceAll(/^(?=.)/gm, '  '))) {
      writeFileSync(files().cert, bytes);
      writeFileSync(files().key, keys.get(name)!);
      assert.deepEqual(new HttpCertificate(files()).current, { cert, key }, name);
    }
  });

  it('is refused with the cause', () => {
    const { cert, key } = certificateFor('refused');
    const locked = createPrivateKey(key).export({
      format: 'pem',
      type: 'pkcs8',
      cipher: 'aes-128-cbc',
      passphrase: 'p',
    });
    write({ cert, key: locked.toString() });
    assert.throws(() => new HttpCertificate(files()), /key\.pem has a passphrase/);
    write({ cert: key, key: cert });
    assert.throws(() => new HttpCertificate(files()), /cert\.pem has no certificate/);
    writeFileSync(files().cert, new X509Certificate(cert).raw);
    assert.throws(() => new HttpCertificate(files()), /cert\.pem is binary/);
  });
});
