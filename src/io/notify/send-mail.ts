import { createTransport } from 'nodemailer';
import { isLoopback } from '../../base/address.ts';
import type { MailSettings } from '../../gen/ringfs/v1/alerts.ts';

const PORTS = { smtp: 25, login: 587, smtps: 465 } as const;

/**
 * Sends plain text. A password leaves this machine only over TLS with a trusted certificate.
 * Without one, STARTTLS is opportunistic, as between mail servers (RFC 7435). Throws Error, also if
 * only some recipients were refused.
 */
export async function sendMail(
  { server, password, from, to }: MailSettings,
  { subject, text }: { readonly subject: string; readonly text: string },
  timeoutMs: number,
): Promise<void> {
  const { protocol, hostname, port, username } = new URL(server);
  const [secure, hasLogin] = [protocol === 'smtps:', username !== ''];
  const isChecked = secure || (hasLogin && !isLoopback(`${hostname}:${PORTS.smtp}`));
  const transport = createTransport({
    host: hostname.replace(/^\[(.*)\]$/, '$1'),
    port: Number(port) || PORTS[secure ? 'smtps' : hasLogin ? 'login' : 'smtp'],
    secure,
    requireTLS: isChecked,
    tls: { rejectUnauthorized: isChecked },
    ...(hasLogin && { auth: { user: decodeURIComponent(username), pass: password } }),
    dnsTimeout: timeoutMs,
    connectionTimeout: timeoutMs,
    greetingTimeout: timeoutMs,
    socketTimeout: timeoutMs,
  });
  // The header keeps out-of-office replies away (RFC 3834).
  const headers = { 'Auto-Submitted': 'auto-generated' };
  const { rejected } = await transport
    .sendMail({ from, to, subject, text, headers })
    .catch((error: Error) => {
      // These are the words of OpenSSL for an answer in plain text.
      if (!secure || !error.message.includes('wrong version number')) throw error;
      throw new Error('this port does not begin with TLS; write smtp:// in place of smtps://');
    });
  if (rejected.length > 0) throw new Error(`the mail server has refused ${rejected.join(', ')}`);
}
