/** A mail server and a webhook on loopback, which keep what they get. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { SMTPServer } from 'smtp-server';
import type { Message } from '../../../src/daemon/alerts/messages.ts';
import { certificateFor } from './test-certificate.ts';

/** It offers STARTTLS with a certificate that nobody trusts, and refuses the recipient `gone`. */
export async function serveMail(
  t: TestContext,
  login?: { user: string; password: string; secure?: boolean },
) {
  const received: { to: string[]; subject: string; raw: string }[] = [];
  const logins: unknown[] = [];
  const server = new SMTPServer({
    ...certificateFor('mail'),
    secure: login?.secure,
    authOptional: login === undefined,
    disableReverseLookup: true,
    closeTimeout: 1,
    onAuth({ username, password }, _session, done) {
      logins.push(username);
      if (username === login?.user && password === login?.password) done(null, { user: username });
      else done(new Error(`${password} is wrong`));
    },
    onRcptTo: ({ address }, _session, done) =>
      done(address.startsWith('gone@') ? new Error('unknown') : null),
    onData(stream, { envelope }, done) {
      void text(stream).then((raw) => {
        const subject = /^Subject: (.*)/m.exec(raw.replaceAll('\r\n ', ' '))?.[1] ?? '';
        received.push({ to: envelope.rcptTo.map(({ address }) => address), subject, raw });
        done();
      });
    },
  });
  server.on('error', () => {});
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => new Promise<void>((resolve) => server.close(resolve)));
  return { address: `127.0.0.1:${(server.server.address() as AddressInfo).port}`, received, logins };
}

export async function serveWebhook(t: TestContext, status = 200) {
  const received: { method: string | undefined; authorization: string | undefined; body: Message }[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const { method, headers } = request;
      received.push({ method, authorization: headers.authorization, body: JSON.parse(body || 'null') });
      response.writeHead(status, { location: '/elsewhere', connection: 'close' }).end();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/hooks/URL-SECRET`, received };
}
