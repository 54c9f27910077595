import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { describe, it } from 'node:test';
import { send } from '../../../../src/daemon/alerts/channels.ts';
import { settingsProblem } from '../../../../src/daemon/alerts/check-settings.ts';
import { newsMessage, testMessage } from '../../../../src/daemon/alerts/messages.ts';
import { ClusterKey, formatClusterKey } from '../../../../src/io/tls/cluster-key.ts';
import { serveMail, serveWebhook } from '../../../support/net/recipients.ts';

const SENDER = { cluster: 'lab', server: 's1' };
const TEST = testMessage(SENDER);
const mailAt = (server: string, password = '') => ({
  server,
  password,
  from: 'a@example.org',
  to: ['it@example.org'],
});

describe('an alert', () => {
  it('keeps a name as text, in a mail and in a chat', async (t) => {
    const [mail, hook] = [await serveMail(t), await serveWebhook(t)];
    const what = 'x\r\nBcc: b@example.org\r\n.\r\n``` <!channel> \x1b[2J';
    const message = newsMessage(
      SENDER,
      { begun: [{ topic: 't', what, advice: 'look' }], lasting: [], ended: [] },
      '',
    );
    const settings = { mail: mailAt(`smtp://${mail.address}`), webhook: hook.url };
    assert.deepEqual(
      [await send(settings, 'mail', message), await send(settings, 'webhook', message)],
      [undefined, undefined],
    );
    assert.deepEqual(
      mail.received.map(({ to }) => to),
      [['it@example.org']],
    );
    assert.doesNotMatch(mail.received[0]!.raw, /^Bcc|=1B/m);
    assert.match(mail.received[0]!.raw, /To do: look/);
    assert.match(hook.received[0]!.body.text, /^```\n[^`<>]*\n```$/);
  });

  it('logs in with a user that is a mail address, and hides a refused password', async (t) => {
    const mail = await serveMail(t, { user: 'me@example.org', password: 'p#ss word' });
    const server = `smtp://me@example.org@${mail.address}`;
    assert.equal(await send({ mail: mailAt(server, 'p#ss word') }, 'mail', TEST), undefined);
    assert.match((await send({ mail: mailAt(server, 'wrong-one') }, 'mail', TEST))!, /\*\*\* is wrong/);
    assert.equal(mail.received.length, 1);
  });

  it('names the slip of smtps:// for a port with STARTTLS', async (t) => {
    const mail = await serveMail(t, { user: 'me', password: 'secret' });
    assert.match(
      (await send({ mail: mailAt(`smtps://me@${mail.address}`, 'secret') }, 'mail', TEST))!,
      /write smtp:/,
    );
  });

  it('sends no password to a server with an unknown certificate', async (t) => {
    const mail = await serveMail(t, { user: 'me', password: 'secret', secure: true });
    assert.match(
      (await send({ mail: mailAt(`smtps://me@${mail.address}`, 'secret') }, 'mail', TEST))!,
      /certificate/,
    );
    assert.equal(mail.logins.length, 0);
  });

  it('fails if one recipient is refused', async (t) => {
    const mail = await serveMail(t);
    const settings = {
      mail: { ...mailAt(`smtp://${mail.address}`), to: ['it@example.org', 'gone@example.org'] },
    };
    assert.match((await send(settings, 'mail', TEST))!, /refused gone@example.org/);
  });

  it('sends the login of a URL as a header, follows no redirection, and names no secret', async (t) => {
    const hook = await serveWebhook(t, 302);
    const reason = await send({ webhook: hook.url.replace('//', '//me:p%40ss@') }, 'webhook', TEST);
    assert.match(reason!, /^127.0.0.1:\d+ has answered with the status 302$/);
    assert.deepEqual(
      hook.received.map(({ authorization }) => authorization),
      [`Basic ${btoa('me:p@ss')}`],
    );
  });

  it('refuses wrong settings without repeating a secret', () => {
    for (const [settings, expected] of [
      [{ webhook: 'chat.example.org/SECRET' }, /--webhook needs a URL/],
      [{ heartbeat: 'file:///SECRET' }, /--heartbeat needs a URL/],
      [{ webhook: `https://a/${'SECRET'.repeat(400)}` }, /2048/],
      [{ mail: mailAt('mail.example.org:25') }, /--smtp needs/],
      [{ mail: mailAt('smtp://mail?pass=SECRET') }, /--smtp needs/],
      [{ mail: mailAt('smtp://me:SECRET@mail') }, /--password-file/],
      [{ mail: mailAt('smtp://mail', 'SECRET') }, /needs a user/],
      [{ mail: mailAt('smtp://me@mail') }, /needs a user/],
      [{ mail: { ...mailAt('smtp://mail'), to: ['a@b c@d'] } }, /no mail address/],
    ] as const) {
      assert.match(settingsProblem(settings as never)!, expected);
      assert.doesNotMatch(settingsProblem(settings as never)!, /SECRET/);
    }
  });

  it('has settings that open during a change of the key, and with no other key', () => {
    const [old, next] = [0, 1].map(() => formatClusterKey(randomBytes(32)));
    const wrapOf = (...lines: unknown[]) => ClusterKey.parse(lines.join('\n')).settingsWrap;
    const sealed = wrapOf(old).seal(Buffer.from('secret'));
    assert.deepEqual(wrapOf(next, old).open(sealed), { plain: Buffer.from('secret'), hasOldKey: true });
    assert.equal(wrapOf(next).open(sealed), undefined);
    assert.equal(wrapOf(next).open(wrapOf(next, old).seal(Buffer.from('secret')))?.hasOldKey, false);
  });
});
