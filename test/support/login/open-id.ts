import { createPrivateKey, generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import Provider from 'oidc-provider';
import { Agent, fetch } from 'undici';
import { issueWebCertificate, newWebAuthority } from '../../../src/io/tls/web-certificate.ts';

export const CLIENT_SECRET = 'secret of the client: +%';
/** For a browser, this is another site than the gateway at 127.0.0.1. */
const HOST = '127.0.0.2';
const HOUR = 3_600;

const signingKey = (): object => ({
  ...generateKeyPairSync('rsa', { modulusLength: 2_048 }).privateKey.export({ format: 'jwk' }),
  kid: 'key',
});

/** oidc-provider on loopback, with HTTPS. It replaces each refresh token at its use. */
export class OpenId {
  /** The claims of each subject. A subject that is not here is disabled. */
  readonly accounts: Map<string, Record<string, unknown>> = new Map();
  /** Each refresh token that it has given out. */
  readonly refreshTokens: string[] = [];
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'provider-'));
  readonly #authority = newWebAuthority(Date.now());
  readonly #agent = new Agent({ connect: { ca: this.#authority.cert } });
  readonly #server: Server = createServer(issueWebCertificate(this.#authority, [HOST], Date.now()));
  #provider: Provider | undefined;
  issuer = '';
  /** The requests that wait while it hangs. */
  #held: (() => void)[] | undefined;
  /** Changes the next ID token that answers a code. */
  spoil: ((claims: Record<string, unknown>) => { readonly isForeign: boolean }) | undefined;

  /** Runs before the answer to a refresh is sent, when the old token is already used up. */
  beforeRenewal: ((sub: string, response: ServerResponse) => Promise<void> | void) | undefined;

  static async start(gateways: readonly string[]): Promise<OpenId> {
    const provider = new OpenId();
    await provider.#start(gateways);
    return provider;
  }

  async #start(gateways: readonly string[]): Promise<void> {
    await once(this.#server.listen(0, HOST), 'listening');
    this.issuer = `https://${HOST}:${(this.#server.address() as AddressInfo).port}`;
    writeFileSync(path.join(this.#folder, 'ca.pem'), this.#authority.cert);
    writeFileSync(path.join(this.#folder, 'secret'), CLIENT_SECRET, { mode: 0o600 });
    const [own, foreign] = [signingKey(), signingKey()];
    const provider = new Provider(this.issuer, {
      clients: [
        {
          ...{
            client_id: 'ringfs',
            client_secret: CLIENT_SECRET,
            token_endpoint_auth_method: 'client_secret_post',
          },
          grant_types: ['authorization_code', 'refresh_token'],
          redirect_uris: gateways.map((origin) => `${origin}/v1/login/oidc`),
        },
      ],
      claims: {
        profile: ['preferred_username', 'uidNumber', 'gidNumber', 'gidNumbers'],
        email: ['email', 'email_verified'],
        groups: ['groups'],
      },
      findAccount: (_context, sub) =>
        this.accounts.has(sub)
          ? { accountId: sub, claims: () => ({ ...this.accounts.get(sub), sub }) }
          : undefined,
      ...{ jwks: { keys: [own] }, cookies: { keys: ['test'] }, pkce: { required: () => true } },
      ...{ features: { devInteractions: { enabled: false } }, rotateRefreshToken: true },
      ttl: {
        AccessToken: HOUR,
        Grant: HOUR,
        IdToken: HOUR,
        Interaction: HOUR,
        RefreshToken: HOUR,
        Session: HOUR,
      },
    });
    provider.on('refresh_token.saved', ({ jti }) => this.refreshTokens.push(jti));
    provider.use(async (context, next) => {
      await next();
      if (context['oidc']?.params?.['refresh_token'] !== undefined && context.status === 200) {
        await this.beforeRenewal?.(context['oidc'].account.accountId, context.res);
      }
      const answer = context.body as { id_token?: string } | undefined;
      if (this.spoil === undefined || context['oidc']?.params?.['code'] === undefined || !answer?.id_token) {
        return;
      }
      const [header, payload] = answer.id_token.split('.');
      const claims = JSON.parse(Buffer.from(payload!, 'base64url').toString());
      const key = createPrivateKey({
        key: (this.spoil(claims).isForeign ? foreign : own) as never,
        format: 'jwk',
      });
      const text = `${header}.${Buffer.from(JSON.stringify(claims)).toString('base64url')}`;
      answer.id_token = `${text}.${sign('sha256', Buffer.from(text), key).toString('base64url')}`;
    });
    this.#provider = provider;
    const callback = provider.callback();
    this.#server.on('request', (request, response) => {
      // Below this path, the provider names an issuer that differs from its address.
      request.url = request.url!.replace(/^\/alias/, '');
      const serve = (): void =>
        void (request.url?.startsWith('/interaction/')
          ? this.#interact(request, response)
          : callback(request, response));
      if (this.#held === undefined) serve();
      else this.#held.push(() => response.destroy());
    });
  }

  /** A page with one link for each account. The consent needs no page. */
  async #interact(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const provider = this.#provider!;
    const { params, session } = await provider.interactionDetails(request, response);
    const accountId = session?.accountId ?? new URL(request.url!, this.issuer).searchParams.get('as');
    if (accountId === null) {
      const links = [...this.accounts.keys()].map((sub) => `<p><a href="?as=${sub}">${sub}</a></p>`);
      return void response.setHeader('content-type', 'text/html').end(links.join(''));
    }
    if (accountId === '') {
      return await provider.interactionFinished(request, response, { error: 'access_denied' });
    }
    const grant = new provider.Grant({ accountId, clientId: 'ringfs' });
    grant.addOIDCScope(String(params['scope']));
    await provider.interactionFinished(request, response, {
      login: { accountId },
      consent: { grantId: await grant.save() },
    });
  }

  /** The arguments of `ringfs login oidc`. */
  flags(): string[] {
    const [ca, secret] = [path.join(this.#folder, 'ca.pem'), path.join(this.#folder, 'secret')];
    return [this.issuer, '--client-id', 'ringfs', '--client-secret-file', secret, '--ca-file', ca];
  }

  /** Acts as a new browser, until the provider sends it away. An empty `sub` declines. */
  async visit(start: string, sub: string): Promise<URL> {
    const cookies = new Map<string, string>();
    let url = new URL(start);
    while (url.origin === this.issuer) {
      if (url.pathname.startsWith('/interaction/')) url.searchParams.set('as', sub);
      const headers = { cookie: [...cookies.values()].join('; ') };
      const reply = await fetch(url, { redirect: 'manual', headers, dispatcher: this.#agent });
      const text = await reply.text();
      for (const line of reply.headers.getSetCookie()) cookies.set(line.split('=')[0]!, line.split(';')[0]!);
      if (!reply.headers.has('location')) throw new Error(`the provider answers ${reply.status}: ${text}`);
      url = new URL(reply.headers.get('location')!, url);
    }
    return url;
  }

  /** No request gets an answer during `work`. */
  async whileHung(work: () => Promise<void>): Promise<void> {
    this.#held = [];
    await work().finally(() => {
      for (const end of this.#held!) end();
      this.#held = undefined;
    });
  }

  async close(): Promise<void> {
    await this.#agent.close();
    this.#server.closeAllConnections();
    await once(this.#server.close(), 'close');
  }
}
